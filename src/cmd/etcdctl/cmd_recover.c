/* Gathers the facts, and prints the advice that follows from them. The backups are read first, or a
 * cluster that takes writes would seem to be behind them. */
#include "etcdctl/recover.h"

#include "base/check.h"
#include "base/units.h"
#include "io/path.h"
#include "offline/snapshot_file.h"
#include "recover/advice.h"
#include "recover/programs.h"
#include "wire/binary.h"
#include "wire/json.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

/* Listing a large archive in a bucket takes a while, but the bucket may have been lost too. */
#define BACKUPS_SILENCE_MS 30000

#define O struct recover_options
const struct flag recover_flags[] = {
    FLAG_ROW_(FLAG_STRINGS, struct strings, O, gone, "gone", 0, "",
              "silent hosts that are gone for good, separated by commas"),
    STRING_FLAG(O, keep, "keep", "", "in a split brain: a member with the history to keep"),
    STRING_FLAG(O, time, "time", "",
                "go back to this time, such as 2026-03-01T14:30:00Z or '10m ago'"),
    INT_FLAG(O, revision, "rev", "0", "go back to this revision"),
    INT_FLAG(O, timeline, "timeline", "0", "go back to this timeline of the archive"),
    STRING_FLAG(O, file, "from", "", "go back to this snapshot file"),
    BOOL_FLAG(O, before_restore, "before-restore",
              "go back to the data that the last restore replaced"),
    STRING_FLAG(O, keys, "keys", "", "only the keys with this prefix go back"),
    STRING_FLAG(O, settings, "config", "",
                "file of ETCD_ variables; empty means the settings of etcd.service"),
    STRING_FLAG(O, seen, "seen", "", "what earlier runs have seen; the printed commands carry it"),
    {0},
};
#undef O

struct recovery {
    struct ctl *ctl;
    const struct recover_options *options;
    struct arena *arena;
    Recoverpb__Facts *facts;
    Recoverpb__Facts *backups; /* that this machine has */
    struct invocation invocation;
    Recoverpb__Advice *notes; /* only its remarks count */
    struct program_answer of_backups;
};

#define NOTE(self, ...) \
    REPORT_ADD((self)->arena, (self)->notes, remarks, arena_printf((self)->arena, __VA_ARGS__))

/* ── The operator's answers ─────────────────────────────────────────────────────────────────── */

static int read_file(struct recovery *self, const char *path)
{
    AUTO(snapshot_file_close) struct snapshot_file file = {0};
    Recoverpb__Source *source = RECOVER_NEW(self->arena, Source, source);
    const char *reason = "the snapshot is damaged";
    struct stat info;
    if (snapshot_file_glance(&file, path, self->arena, &reason).code ||
        snapshot_file_revision(&file, &source->revision).code || stat(path, &info) != 0)
        return ctl_fail(CTL_ERROR, "--from %s: %s", path, reason);
    source->place = report_text(self->arena, io_path_absolute(path, self->arena));
    source->revision = MAX(source->revision, 1);
    source->time_ms = (uint64_t)(info.st_mtime * MS_PER_S);
    source->is_wanted = true;
    REPORT_ADD(self->arena, self->backups, sources, source);
    return CTL_OK;
}

/* What was found for another moment does not count. */
static int take_wish(struct recovery *self)
{
    const struct recover_options *options = self->options;
    const struct flag_set *flags = &self->ctl->own_flags;
    Recoverpb__Facts *facts = self->facts;
    const unsigned moments = (unsigned)flag_given(flags, "time") + flag_given(flags, "rev") +
                             flag_given(flags, "from") + options->before_restore;
    if (moments > 1)
        return ctl_fail(CTL_BAD_ARGS,
                        "--time, --rev, --from and --before-restore exclude each other");
    if (options->revision < 0 || options->timeline < 0 ||
        moments !=
            (options->time[0] || options->revision || options->file[0] || options->before_restore))
        return ctl_fail(CTL_BAD_ARGS, "the moment is empty or negative");
    if (moments || options->timeline) {
        const Recoverpb__Wish *earlier = facts->wish;
        facts->wish = RECOVER_NEW(self->arena, Wish, wish);
        if (earlier && !moments)
            *facts->wish = *earlier;
        else
            facts->wish->time = report_text(self->arena, options->time);
        facts->wish->revision = moments ? options->revision : facts->wish->revision;
        facts->wish->timeline = options->timeline;
        facts->wish->is_file = options->file[0] != '\0';
        facts->wish->is_before_restore = options->before_restore;
        facts->n_sources = 0;
        facts->restore_revision = 0;
        for (size_t i = 0; i < facts->n_hosts; i++)
            facts->hosts[i]->is_visited = false;
    }
    if (flag_given(flags, "keys") && !facts->wish)
        return ctl_fail(CTL_BAD_ARGS, "--keys needs --time, --rev, --from or --before-restore");
    if (flag_given(flags, "keys")) {
        facts->wish->has_keys = true;
        facts->wish->keys = field_of_bytes(bytes_str(options->keys));
    }
    if (options->keep[0])
        facts->keep = report_text(self->arena, options->keep);
    return options->file[0] ? read_file(self, options->file) : CTL_OK;
}

/* A name that nobody lists may be that of a member which a forced start has removed. */
static void take_gone(struct recovery *self, const char *label)
{
    Recoverpb__Host *host = RECOVER_NEW(self->arena, Host, host);
    char *text = report_text(self->arena, label);
    if (strstr(label, "://"))
        REPORT_ADD(self->arena, host, peer_urls, text);
    else
        host->name = text;
    host->is_gone = true;
    facts_add_host(self->facts, host, self->arena);
    const int at = facts_find(self->facts, host);
    if (at >= 0 && HOST_IS(self->facts->hosts[at], RUNS))
        NOTE(self, "%s answers, so it is not gone. `etcdctl member remove` takes a member out.",
             label);
}

/* ── The facts ──────────────────────────────────────────────────────────────────────────────── */

/* A time such as "10m ago" would mean a later moment on the next host. */
static void read_backups(struct recovery *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    bool is_found = self->backups->n_sources;
    for (size_t i = 0; wish && !wish->is_before_restore && i < self->facts->n_sources; i++)
        is_found |= self->facts->sources[i]->is_wanted;
    const int silence_ms = flag_given(&self->ctl->flags, "command-timeout")
                               ? (int)MIN(ctl_timeout_ms(self->ctl), INT_MAX)
                               : BACKUPS_SILENCE_MS;
    self->of_backups = programs_ask_backups(is_found ? NULL : wish, silence_ms, self->arena);
    Recoverpb__Facts *found = self->of_backups.facts;
    if (is_found)
        self->backups->highest_revision = found->highest_revision;
    else
        self->backups = found;
}

static void note_failed_link(struct recovery *self, const Doctorpb__Link *link)
{
    if (link->is_given && link->detail[0])
        NOTE(self, "%s: %s", link->url, link->detail);
}

static int ask_endpoints(struct recovery *self)
{
    struct reports reports;
    int code = doctor_examine(self->ctl, &reports);
    uint64_t *ids = ARENA_ARRAY(self->arena, uint64_t, self->ctl->options.endpoints.count);
    self->invocation.reached_ids = ids;
    for (size_t i = 0; !code && i < reports.count; i++) {
        const Doctorpb__Chart *report = reports.items[i];
        facts_add_report(self->facts, report, self->arena);
        for (size_t at = 0; report->kind == DOCTORPB__KIND__CLIENT && at < report->n_links; at++) {
            if (report->links[at]->is_given &&
                report->links[at]->outcome == DOCTORPB__OUTCOME__OPEN)
                ids[self->invocation.reached_count++] = report->links[at]->member_id;
            note_failed_link(self, report->links[at]);
        }
    }
    return code;
}

/* Returns false on a machine that is no member's host. */
static bool read_own_host(struct recovery *self, bool has_endpoints)
{
    const struct program_answer answer = programs_ask_host(
        facts_to_hand_on(self->facts, false, self->arena), self->options->settings, self->arena);
    Recoverpb__Facts *found = answer.facts;
    const Recoverpb__Host *own = facts_here(found);
    for (size_t i = 0; !own && i < answer.n_remarks; i++)
        NOTE(self, "This host's member cannot be examined: %s", answer.remarks[i]);
    if (!own || (own->is_unconfigured && (has_endpoints || self->facts->n_hosts)))
        return false;
    for (size_t i = 0; i < found->n_hosts; i++)
        facts_add_host(self->facts, found->hosts[i], self->arena);
    self->invocation.machine = own->name;
    facts_add_sources(self->facts, found, own->name, self->arena);
    self->facts->folders = found->folders;
    self->facts->n_folders = found->n_folders;
    return true;
}

/* An undo that was interrupted has restored some hosts again, so the first host's number stays. */
static void note_restore(Recoverpb__Facts *facts)
{
    int64_t revision = 0;
    for (size_t i = 0; i < facts->n_hosts; i++)
        revision = MAX(revision, facts->hosts[i]->origin_revision);
    if (facts->wish && facts->wish->is_before_restore && !facts->restore_revision)
        facts->restore_revision = revision;
}

static int compare_names(const void *a, const void *b)
{
    return strverscmp((*(Recoverpb__Host *const *)a)->name, (*(Recoverpb__Host *const *)b)->name);
}

static int gather(struct recovery *self)
{
    struct ctl *ctl = self->ctl;
    struct utsname names = {0};
    bool has_endpoints = flag_given(&ctl->flags, "endpoints") || ctl->options.discovery_srv[0];
    (void)uname(&names);
    self->invocation.machine = report_text(self->arena, names.nodename);
    read_backups(self);
    int code = has_endpoints ? ask_endpoints(self) : CTL_OK;
    if (!code && !read_own_host(self, has_endpoints) && !has_endpoints)
        code = ask_endpoints(self);
    facts_add_sources(self->facts, self->backups, self->invocation.machine, self->arena);
    for (unsigned i = 0; i < self->options->gone.count; i++)
        take_gone(self, self->options->gone.items[i]);
    note_restore(self->facts);
    if (self->facts->n_hosts)
        qsort(self->facts->hosts, self->facts->n_hosts, sizeof(Recoverpb__Host *), compare_names);
    return code;
}

/* ── The advice ─────────────────────────────────────────────────────────────────────────────── */

static Recoverpb__Advice *advise(struct recovery *self)
{
    Recoverpb__Advice *advice = advice_make(self->facts, &self->invocation, self->arena);
    bool is_about_backups = strcmp(advice->situation, "cannot-tell") == 0 || self->options->time[0];
    for (size_t i = 0; is_about_backups && i < self->of_backups.n_remarks; i++)
        REPORT_ADD(self->arena, advice, remarks, self->of_backups.remarks[i]);
    for (size_t i = 0; i < self->notes->n_remarks; i++)
        REPORT_ADD(self->arena, advice, remarks, self->notes->remarks[i]);
    return advice;
}

static void describe_call(struct recovery *self)
{
    struct ctl *ctl = self->ctl;
    const uint64_t from_environment = ctl->from_environment;
    const char *settings = self->options->settings;
    self->invocation.settings = settings[0] ? io_path_absolute(settings, self->arena) : "";
    self->invocation.connection = ctl_connection_flags(ctl);
    for (unsigned i = 0; i < ctl->flags.count; i++)
        if (strcmp(ctl_flags[i].name, "endpoints") == 0)
            ctl->from_environment |= UINT64_C(1) << i;
    self->invocation.login = ctl_connection_flags(ctl);
    ctl->from_environment = from_environment;
}

int command_run_recover(struct ctl *ctl, const void *options, struct strings args)
{
    struct recovery self = {.ctl = ctl,
                            .options = options,
                            .arena = &ctl->arena,
                            .backups = RECOVER_NEW(&ctl->arena, Facts, facts),
                            .notes = RECOVER_NEW(&ctl->arena, Advice, advice)};
    AUTO(buf_done) struct buf out = {0};
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_JSON)
        return ctl_format_unsupported(ctl);
    if (facts_parse(self.options->seen, time(NULL), self.arena, &self.facts).code)
        return ctl_fail(CTL_BAD_ARGS,
                        "--seen is damaged; copy the whole line, or leave the flag out");
    int code = take_wish(&self);
    if (!code)
        code = gather(&self);
    if (code)
        return code;
    describe_call(&self);
    const Recoverpb__Advice *advice = advise(&self);
    if (ctl->format == FORMAT_JSON)
        CHECK(err_ok(wire_json_write(&advice->base, WIRE_JSON_GO, &out)) &&
              err_ok(buf_printf(&out, "\n")));
    else
        CHECK(err_ok(advice_put_text(advice, self.arena, &out)));
    (void)fwrite(out.data, 1, out.len, stdout);
    return strcmp(advice->situation, ADVICE_HEALTHY) == 0 ? CTL_OK : CTL_ERROR;
}
