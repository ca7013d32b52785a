#include "etcdctl/undelete.h"

#include "base/number.h"
#include "cli/text.h"
#include "etcdctl/kv.h"

#include <inttypes.h>
#include <stdlib.h>

#define O struct undelete_options
const struct flag undelete_flags[] = {
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    INT_FLAG(O, revision, "rev", "0", "revision of the deletion; 0 means the newest"),
    STRING_FLAG(O, since, "since", "0",
                "take all deletions from this revision on; 0 takes only one"),
    STRING_FLAG(O, until, "until", "0", "last revision that --since takes; 0 means the newest"),
    STRING_FLAG(O, snapshot, "from", "", "snapshot file whose keys to bring back"),
    BOOL_FLAG(O, apply, "apply", "write the keys, instead of only showing them"),
    {0},
};
#undef O

enum undelete_fate {
    UNDELETE_ABSENT,
    UNDELETE_RESTORED,
    UNDELETE_EXISTS,
    UNDELETE_LEASE_ENDED,
    UNDELETE_TOO_LARGE,
};

static enum undelete_fate fate_of(const struct key_edit *key)
{
    if (key->action == KEY_CREATE)
        return key->is_written ? UNDELETE_RESTORED : UNDELETE_ABSENT;
    if (key->action == KEY_LEASE_ENDED)
        return UNDELETE_LEASE_ENDED;
    return key->action == KEY_TOO_LARGE ? UNDELETE_TOO_LARGE : UNDELETE_EXISTS;
}

static const char *keys_text(struct ctl *ctl, uint64_t count)
{
    return arena_printf(&ctl->arena, "%" PRIu64 " key%s", count, count == 1 ? "" : "s");
}

static void print_keys(const struct undelete *self, bool with_revisions)
{
    static const char *const words[] = {
        [UNDELETE_ABSENT] = "absent",       [UNDELETE_RESTORED] = "restored",
        [UNDELETE_EXISTS] = "exists",       [UNDELETE_LEASE_ENDED] = "lease ended",
        [UNDELETE_TOO_LARGE] = "too large",
    };
    for (size_t i = 0; i < self->count; i++) {
        printf("%-12s", words[fate_of(&self->keys[i])]);
        (self->ctl->options.hex ? text_hex : text_quote)(stdout, self->keys[i].key);
        if (with_revisions)
            printf(" (deleted at %" PRId64 ")", self->keys[i].deleted_at);
        putchar('\n');
    }
}

static void print_deletion(struct ctl *ctl, struct undelete_deletion deletion)
{
    printf("  --rev %" PRId64 ": %s\n", deletion.revision, keys_text(ctl, deletion.key_count));
}

/* The newest deletion is often a lease that ended after the mistake. */
static void print_earlier(struct ctl *ctl, const struct undelete_history *history)
{
    if (!history->newest[1].revision)
        return;
    puts("Earlier deletions in this range:");
    for (size_t i = 1; i < UNDELETE_DELETIONS_SHOWN && history->newest[i].revision; i++)
        print_deletion(ctl, history->newest[i]);
    if (history->largest.revision < history->newest[UNDELETE_DELETIONS_SHOWN - 1].revision) {
        puts("The largest:");
        print_deletion(ctl, history->largest);
    }
}

static uint64_t count_of(const struct undelete *self, enum undelete_fate fate)
{
    uint64_t count = 0;
    for (size_t i = 0; i < self->count; i++)
        count += fate_of(&self->keys[i]) == fate;
    return count;
}

/* What the loaded keys are. */
struct choice {
    const char *origin; /* begins the summary */
    const char *pin;    /* flags that choose the same keys in a later run, after more deletions */
    struct undelete_history history;
};

static void print_summary(const struct undelete *self, const struct undelete_options *options,
                          const struct choice *choice)
{
    uint64_t absent = count_of(self, UNDELETE_ABSENT);
    const char *pin = choice->pin;
    printf("%s ", choice->origin);
    printf("%s: %" PRIu64 " %s, %" PRIu64 " existing, %" PRIu64 " with an ended lease.\n",
           keys_text(self->ctl, self->count),
           options->apply ? count_of(self, UNDELETE_RESTORED) : absent,
           options->apply ? "restored" : "absent", count_of(self, UNDELETE_EXISTS),
           count_of(self, UNDELETE_LEASE_ENDED));
    if (!absent)
        return;
    if (options->apply)
        printf("To restore the other %s, run the command again%s%s.\n",
               keys_text(self->ctl, absent), *pin ? " with" : "", pin);
    else
        printf("Nothing was changed. To restore the absent keys, add%s --apply.\n", pin);
}

static int find_newest(struct undelete *self, struct undelete_history *history)
{
    int code = undelete_read_history(self, history);
    if (code || history->newest[0].revision)
        return code;
    if (!history->compacted)
        return ctl_fail(CTL_ERROR, "no key of this range was ever deleted");
    return ctl_fail(CTL_ERROR,
                    "no key of this range was deleted after the compaction at revision %" PRId64
                    "; for older deletions, name a snapshot with --from",
                    history->compacted);
}

static const char *limit_text(const struct undelete_options *options)
{
    return *options->snapshot ? ", as far as the snapshot's history goes" : "";
}

static int load_one_deletion(struct undelete *self, const struct undelete_options *options,
                             struct choice *choice)
{
    int code = options->revision ? CTL_OK : find_newest(self, &choice->history);
    if (code)
        return code;
    int64_t revision = options->revision ? options->revision : choice->history.newest[0].revision;
    code = *options->snapshot ? undelete_load_snapshot(self, options->snapshot,
                                                       (struct undelete_span){revision, revision})
                              : undelete_load_revision(self, revision);
    if (!code && !self->count)
        return ctl_fail(CTL_ERROR, "revision %" PRId64 " deleted no key of this range%s", revision,
                        limit_text(options));
    choice->origin = arena_printf(&self->ctl->arena, "Revision %" PRId64 " deleted", revision);
    if (!options->revision)
        choice->pin = arena_printf(&self->ctl->arena, " --rev %" PRId64, revision);
    return code;
}

static int load_deletions(struct undelete *self, const struct undelete_options *options,
                          struct undelete_span asked, struct choice *choice)
{
    struct undelete_span span = asked, found = {INT64_MAX, 0};
    int code = *options->snapshot ? undelete_load_snapshot(self, options->snapshot, span)
                                  : undelete_load_span(self, &span);
    if (!code && !self->count)
        return ctl_fail(CTL_ERROR, "these revisions deleted no key of this range%s",
                        limit_text(options));
    for (size_t i = 0; i < self->count; i++) {
        int64_t revision = self->keys[i].deleted_at;
        found.first = revision < found.first ? revision : found.first;
        found.last = revision > found.last ? revision : found.last;
    }
    choice->origin = arena_printf(
        &self->ctl->arena, "%s %" PRId64 " to %" PRId64 " deleted",
        *options->snapshot ? "As far as the snapshot's history goes, revisions" : "Revisions",
        found.first, found.last);
    if (span.last != asked.last)
        choice->pin = arena_printf(&self->ctl->arena, " --until %" PRId64, found.last);
    return code;
}

static int load(struct undelete *self, const struct undelete_options *options,
                struct undelete_span span, struct choice *choice)
{
    if (span.first)
        return load_deletions(self, options, span, choice);
    if (options->revision || !*options->snapshot)
        return load_one_deletion(self, options, choice);
    choice->origin = "The snapshot holds";
    int code = undelete_load_snapshot(self, options->snapshot, span);
    return code || self->count ? code
                               : ctl_fail(CTL_ERROR, "the snapshot holds no key of this range");
}

static int run(struct undelete *self, const struct undelete_options *options,
               struct undelete_span span)
{
    struct choice choice = {.origin = "", .pin = ""};
    int code = ctl_client(self->ctl);
    if (!code)
        code = load(self, options, span, &choice);
    if (!code)
        code = undelete_decide(self);
    if (code)
        return code;
    if (options->apply)
        code = key_writer_write(&self->writer, self->keys, self->count);
    print_keys(self, span.first != 0);
    print_earlier(self->ctl, &choice.history);
    print_summary(self, options, &choice);
    uint64_t too_large = count_of(self, UNDELETE_TOO_LARGE);
    if (too_large)
        return ctl_fail(CTL_ERROR, "%s did not fit into a transaction; see --max-request-bytes",
                        keys_text(self->ctl, too_large));
    return code;
}

/* The flags are texts, so that a time gets a better answer than that it is no number. */
static int read_span(const struct undelete_options *options, struct undelete_span *span)
{
    if (!err_ok(number_read_signed(options->since, 10, &span->first)) || span->first < 0 ||
        !err_ok(number_read_signed(options->until, 10, &span->last)))
        return ctl_fail(CTL_BAD_ARGS,
                        "--since and --until take revisions, because a cluster records no times; "
                        "`etcd-backup history` finds the revision of a time");
    if (span->first && options->revision)
        return ctl_fail(CTL_BAD_ARGS, "--rev and --since exclude each other");
    if (span->last && (!span->first || span->last < span->first))
        return ctl_fail(CTL_BAD_ARGS, "--until needs a --since that is not later");
    span->last = span->last ? span->last : INT64_MAX;
    return CTL_OK;
}

int command_run_undelete(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct undelete_options *options = opaque;
    struct undelete self = {.ctl = ctl};
    if (args.count == 0 || args.count > 2)
        return ctl_fail(CTL_BAD_ARGS, "undelete needs a key, and perhaps the end of a range");
    if (options->revision < 0)
        return ctl_fail(CTL_BAD_ARGS, "--rev must not be negative");
    if (ctl->format != FORMAT_SIMPLE)
        return ctl_format_unsupported(ctl);
    if (!ctl->options.request_bytes_max) /* the members have taken these values before */
        ctl->options.request_bytes_max = INT32_MAX;
    int code = key_range(ctl, args, options->prefix, options->from_key, &self.key, &self.range_end);
    struct undelete_span span = {0};
    if (!code)
        code = read_span(options, &span);
    key_writer_init(&self.writer, ctl);
    if (!code)
        code = run(&self, options, span);
    key_writer_done(&self.writer);
    free(self.keys);
    return code;
}
