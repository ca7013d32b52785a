#include "recover/commands.h"

#include "base/time_text.h"
#include "base/units.h"
#include "base/url.h"
#include "cli/text.h"
#include "state/default_bump.h"

#include <inttypes.h>
#include <sys/param.h>

#define TEXT(...)  arena_printf(self->arena, __VA_ARGS__)
#define WORD(text) text_shell_word((text), self->arena)

#define STOP  "systemctl stop etcd"
#define START "systemctl start --no-block etcd"
/* A new host has never enabled the service, and a fenced one has disabled it. */
#define ENABLE "systemctl enable --now --no-block etcd"

static const Recoverpb__Host *host_at(const struct commands *self, int index)
{
    return self->facts->hosts[index];
}

const char *commands_labels(const Recoverpb__Facts *facts, host_set set, const char *separator,
                            struct arena *arena)
{
    const char *text = "";
    HOSTS_FOREACH (i, set)
        text = arena_printf(arena, "%s%s%s", text, *text ? separator : "",
                            facts_label(facts->hosts[i]));
    return text;
}

static const char *joined(const struct commands *self, const char *list, char *const *items,
                          size_t count)
{
    for (size_t i = 0; i < count; i++)
        list = TEXT("%s%s%s", list, *list ? "," : "", items[i]);
    return list;
}

/* ── Steps ──────────────────────────────────────────────────────────────────────────────────── */

static Recoverpb__Step *step_new(const struct commands *self, const char *where, const char *host,
                                 const char *command)
{
    Recoverpb__Step *step = RECOVER_NEW(self->arena, Step, step);
    step->where = report_text(self->arena, where);
    step->host = report_text(self->arena, host);
    step->command = report_text(self->arena, command);
    return step;
}

static void add(const struct commands *self, const char *where, const char *host,
                const char *command)
{
    REPORT_ADD(self->arena, self->advice, steps, step_new(self, where, host, command));
}

static void on_host(const struct commands *self, int index, const char *command)
{
    add(self, "host", facts_label(host_at(self, index)), command);
}

/* Other hosts are taken to run the packaged service. */
static const char *settings_flag(const struct commands *self, int index, const char *flag)
{
    const char *settings = self->invocation->settings;
    return *settings && index >= 0 && host_at(self, index)->is_here
               ? TEXT(" %s %s", flag, WORD(settings))
               : "";
}

/* The operator's endpoints may be the only ones that this machine can reach, or may all be lost. */
static void as_client(const struct commands *self, const char *words)
{
    const struct invocation *invocation = self->invocation;
    const char *urls = "";
    bool is_reached = false;
    HOSTS_FOREACH (i, self->plan->side->usable & self->plan->side->voters) {
        const Recoverpb__Host *entry = side_entry(self->plan->side, self->facts, i);
        if (!HOST_IS(host_at(self, i), RUNS))
            continue;
        urls = joined(self, urls, entry->client_urls, MIN(entry->n_client_urls, 1));
        for (size_t at = 0; at < invocation->reached_count; at++)
            is_reached |= invocation->reached_ids[at] == entry->member_id;
    }
    add(self, "client", "",
        is_reached
            ? TEXT("etcdctl%s %s", invocation->connection, words)
            : TEXT("ETCDCTL_ENDPOINTS=%s etcdctl%s %s", WORD(urls), invocation->login, words));
}

/* ── The command itself ─────────────────────────────────────────────────────────────────────── */

static int index_of_here(const struct commands *self)
{
    const Recoverpb__Host *here = facts_here(self->facts);
    return here ? facts_find(self->facts, here) : -1;
}

/* index: -1 for this machine. */
static Recoverpb__Step *recover_on(const struct commands *self, int index,
                                   const Recoverpb__Facts *facts, const char *flags)
{
    const int here = index_of_here(self);
    bool stays = index < 0 || index == here;
    return step_new(
        self, "host", stays ? self->invocation->machine : facts_label(host_at(self, index)),
        TEXT("etcdctl%s recover%s%s --seen %s", stays ? self->invocation->connection : "",
             stays ? settings_flag(self, here, "--config") : "", flags,
             facts_format(facts, self->arena)));
}

Recoverpb__Step *commands_again(const struct commands *self, const char *flags)
{
    return recover_on(self, -1, facts_to_hand_on(self->facts, false, self->arena), flags);
}

static void go_on(const struct commands *self, int index, const Recoverpb__Facts *facts)
{
    REPORT_ADD(self->arena, self->advice, steps, recover_on(self, index, facts, ""));
}

static void go_on_anywhere(const struct commands *self, const char *where)
{
    add(self, where, "",
        TEXT("etcdctl recover --seen %s",
             facts_format(facts_to_hand_on(self->facts, false, self->arena), self->arena)));
}

static Recoverpb__Facts *facts_after_step(const struct commands *self)
{
    Recoverpb__Facts *facts = facts_to_hand_on(self->facts, true, self->arena);
    facts->wanted_voters = self->plan->wanted_voters;
    return facts;
}

const char *commands_wish_for(const Recoverpb__Source *source, struct arena *arena)
{
    const char *flags = arena_printf(arena, " --rev %" PRId64, source->revision);
    return source->timeline ? arena_printf(arena, "%s --timeline %" PRIu32, flags, source->timeline)
                            : flags;
}

/* ── Snapshot files ─────────────────────────────────────────────────────────────────────────── */

/* -1 if the source lies on a machine that is no member's host. */
static int holder_of(const struct commands *self, const Recoverpb__Source *source)
{
    return facts_find(self->facts, &(Recoverpb__Host){.name = source->host});
}

/* In root's home folder, because a snapshot holds all values and password hashes. The steps delete
 * it, so it must not be the source, which may be left from an earlier attempt. */
static const char *file_name(const struct commands *self, const Recoverpb__Source *source)
{
    const char *name = TEXT("etcd-recover-%" PRId64 ".db", source->revision);
    return strstr(source->place, name) ? TEXT("etcd-recover-%" PRId64 "-2.db", source->revision)
                                       : name;
}

static const char *login_at(const struct commands *self, int index)
{
    const Recoverpb__Host *host = host_at(self, index);
    struct url url = {.host = host->name};
    const char *unused;
    if (host->n_peer_urls)
        (void)url_parse(self->arena, bytes_str(host->peer_urls[0]), &url, &unused);
    return strchr(url.host, ':') ? TEXT("root@[%s]", url.host) : TEXT("root@%s", url.host);
}

static void make_file(const struct commands *self, const Recoverpb__Source *source)
{
    const char *file = TEXT("~/%s", file_name(self, source)), *place = WORD(source->place);
    const char *config = source->config[0] ? TEXT(" --config %s", WORD(source->config)) : "";
    const char *command = TEXT("install -m 600 %s %s", place, file);
    /* The archive may have grown since an earlier run saw it. */
    bool wants_newest = self->plan->kind == PLAN_RESTORE && !self->facts->wish;
    char until[TIME_TEXT_BYTES];
    (void)time_text_format(source->until_ms * NS_PER_MS, until);
    if (source->until_ms)
        command = TEXT("etcd-backup snapshot%s %s %s --time %s --timeline %" PRIu32, config, place,
                       file, until, source->timeline);
    else if (SOURCE_IS(source, ARCHIVE) && wants_newest)
        command = TEXT("etcd-backup snapshot%s %s %s --timeline %" PRIu32, config, place, file,
                       source->timeline);
    else if (SOURCE_IS(source, ARCHIVE))
        command = TEXT("etcd-backup snapshot%s %s %s%s", config, place, file,
                       commands_wish_for(source, self->arena));
    else if (SOURCE_IS(source, COPY))
        command = TEXT("etcd-backup download%s %s %s", config, place, file);
    else if (!SOURCE_IS(source, FILE))
        command = TEXT("rm -f %s && etcdutl snapshot salvage %s --data-dir %s%s", file, file, place,
                       source->wal_dir[0] ? TEXT(" --wal-dir %s", WORD(source->wal_dir)) : "");
    add(self, "host", source->host, command);
}

/* A machine that holds the backups, and no member, is taken for the one with root's login. */
static const char *bring_to_client(const struct commands *self, const Recoverpb__Source *source)
{
    const int holder = holder_of(self, source);
    const char *name = file_name(self, source);
    make_file(self, source);
    if (holder < 0)
        return TEXT("~/%s", name);
    const char *copy = TEXT("~/%s.copy", name);
    add(self, "client", "",
        TEXT("scp %s %s", WORD(TEXT("%s:%s", login_at(self, holder), name)), copy));
    on_host(self, holder, TEXT("rm ~/%s", name));
    return copy;
}

/* A key that clients have written since this advice stays as it is. */
static void add_lost_writes(const struct commands *self, Recoverpb__Facts *after)
{
    if (SOURCE_IS(self->plan->source, STORE)) /* systemd may go on trying to start it */
        add(self, "host", self->plan->source->host, STOP);
    const char *file = bring_to_client(self, self->plan->source);
    as_client(self,
              TEXT("revert '' --prefix --from %s --shared %" PRId64 " --seen %" PRId64 " --apply",
                   file, self->plan->shared_revision, self->plan->side->revision));
    add(self, "client", "", TEXT("rm %s", file));
    after->recovered_revision = self->plan->source->revision;
    go_on(self, -1, after);
}

/* ── The plans ──────────────────────────────────────────────────────────────────────────────── */

static void add_start(const struct commands *self)
{
    const struct plan *plan = self->plan;
    on_host(self, plan->subject, START);
    HOSTS_FOREACH (i, plan->hosts & ~HOST_BIT(plan->subject))
        on_host(self, i, START);
    go_on(self, index_of_here(self) < 0 ? plan->subject : -1, facts_after_step(self));
}

static void set_aside(const struct commands *self, int index)
{
    on_host(self, index,
            TEXT(STOP " && etcdctl set-aside%s", settings_flag(self, index, "--config")));
}

static void end_replica_role(const struct commands *self, int index)
{
    const Recoverpb__Host *host = host_at(self, index);
    if (host->is_read_replica && host->settings_file[0])
        on_host(self, index, TEXT("sed -i '/^ETCD_LEARNER_ROLE=/d' %s", WORD(host->settings_file)));
}

static void add_force(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const char *without = "";
    HOSTS_FOREACH (i, plan->hosts) {
        const Recoverpb__Host *entry = side_entry(plan->side, self->facts, i);
        without = TEXT("%s%s%s", without, *without ? "," : "",
                       entry->name[0] ? entry->name : TEXT("%" PRIx64, entry->member_id));
    }
    /* Afterwards, such data would look like writes that the forcing has lost. */
    for (unsigned at = 0; self->facts->keep[0] && at < self->sides->count; at++)
        HOSTS_FOREACH (i, self->sides->items[at].hosts & ~plan->side->hosts)
            set_aside(self, i);
    HOSTS_FOREACH (i, plan->stops)
        on_host(self, i, STOP);
    const char *force = TEXT("etcd force%s --without %s",
                             settings_flag(self, plan->subject, "--settings"), WORD(without));
    on_host(self, plan->subject,
            TEXT("%s --check && " STOP " && %s && systemctl start etcd", force, force));
    end_replica_role(self, plan->subject);
    Recoverpb__Facts *after = facts_after_step(self);
    after->wanted_voters =
        MAX(plan->wanted_voters, (unsigned)__builtin_popcountll(plan->side->voters));
    after->recovered_revision = 0;
    go_on(self, plan->subject, after);
}

static void add_member(const struct commands *self, int index, bool votes)
{
    const Recoverpb__Host *host = host_at(self, index);
    const Recoverpb__Host *entry = side_entry(self->plan->side, self->facts, index);
    const char *who = TEXT("%s --peer-urls %s", WORD(host->name),
                           WORD(joined(self, "", host->peer_urls, host->n_peer_urls)));
    if (entry && entry->name[0] && !HOST_IS(host, RUNS))
        as_client(self,
                  TEXT("member replace %s",
                       strcmp(entry->name, host->name) == 0 ? who : TEXT("%s", WORD(entry->name))));
    else if (votes || !entry)
        as_client(self, TEXT("member add %s %s", who, votes ? "--promote" : "--learner"));
}

static void add_rejoin(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const Recoverpb__Host *own = host_at(self, plan->subject);
    bool lacks_voters = (unsigned)__builtin_popcountll(plan->side->voters) < plan->wanted_voters;
    Recoverpb__Facts *after = facts_after_step(self);
    const char *peers = "";
    HOSTS_FOREACH (i, plan->side->usable & hosts_in_state(self->facts, RECOVERPB__STATE__RUNS))
        peers = joined(self, peers, host_at(self, i)->peer_urls, host_at(self, i)->n_peer_urls);
    if (HOST_IS(own, EMPTY))
        on_host(self, plan->subject, STOP);
    else
        set_aside(self, plan->subject);
    if (lacks_voters)
        end_replica_role(self, plan->subject);
    if (own->settings_file[0]) /* the file may lack its last line end */
        on_host(self, plan->subject,
                TEXT("printf '\\n%%s\\n' %s >>%s", WORD(TEXT("ETCD_JOIN=\"%s\"", peers)),
                     WORD(own->settings_file)));
    else
        REPORT_ADD(self->arena, self->advice, remarks,
                   TEXT("Before you start %s, give it the setting --join=%s.", own->name, peers));
    on_host(self, plan->subject, ENABLE);
    if (plan->hosts && !side_entry(plan->side, self->facts, plan->subject))
        as_client(
            self,
            TEXT("member remove %" PRIx64,
                 side_entry(plan->side, self->facts, __builtin_ctzll(plan->hosts))->member_id));
    add_member(self, plan->subject, !own->is_read_replica || lacks_voters);
    go_on(self, -1, after);
}

static const char *initial_cluster(const struct commands *self)
{
    const char *list = "";
    HOSTS_FOREACH (i, self->plan->hosts)
        for (size_t at = 0; at < host_at(self, i)->n_peer_urls; at++)
            list = TEXT("%s%s%s=%s", list, *list ? "," : "", host_at(self, i)->name,
                        host_at(self, i)->peer_urls[at]);
    return list;
}

/* The restore begins above all that was seen, so its token is a new one, which locks old hosts out.
 */
static void add_restore(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const Recoverpb__Source *source = plan->source;
    const int holder = holder_of(self, source);
    const uint64_t bump = plan->highest_revision - source->revision < BUMP_JUMP_MIN
                              ? DEFAULT_BUMP
                              : default_bump_passing(source->revision, plan->highest_revision);
    const char *file = TEXT("~/%s", file_name(self, source));
    const char *flags = TEXT(
        "--set-aside --backup-dir %s --initial-cluster %s --initial-cluster-token restored-%" PRIu64
        " --bump-revision %" PRIu64,
        file, WORD(initial_cluster(self)), (uint64_t)source->revision + bump, bump);
    make_file(self, source);
    HOSTS_FOREACH (i, plan->hosts & ~(holder < 0 ? 0 : HOST_BIT(holder)))
        add(self, "host", source->host,
            TEXT("scp %s %s", file, WORD(TEXT("%s:", login_at(self, i)))));
    if (holder < 0 || !(plan->hosts & HOST_BIT(holder)))
        add(self, "host", source->host, TEXT("rm %s", file));
    HOSTS_FOREACH (i, plan->hosts)
        on_host(self, i,
                TEXT("etcdctl restore%s --check %s", settings_flag(self, i, "--config"), flags));
    HOSTS_FOREACH (i, plan->stops | (plan->strays & ~plan->hosts))
        on_host(self, i, STOP);
    HOSTS_FOREACH (i, plan->hosts)
        on_host(self, i,
                TEXT(STOP " && etcdctl restore%s %s && rm %s", settings_flag(self, i, "--config"),
                     flags, file));
    HOSTS_FOREACH (i, plan->hosts)
        on_host(self, i, HOST_IS(host_at(self, i), RUNS) ? START : ENABLE);
    Recoverpb__Facts *after = facts_after_step(self);
    after->n_sources = 0;
    after->keep = report_text(self->arena, "");
    if (plan->side)
        after->wanted_voters =
            MAX(plan->wanted_voters, (unsigned)__builtin_popcountll(plan->side->voters));
    go_on(self, __builtin_ctzll(plan->hosts), after);
}

/* A compaction would end the history that the revert and its undo need. */
static void add_revert(const struct commands *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    const char *keys = WORD(arena_copy_str(self->arena, bytes_of(wish->keys.data, wish->keys.len)));
    as_client(self, TEXT("snapshot save ~/etcd-before-revert-%" PRId64 ".db",
                         self->plan->side->revision));
    const char *file = self->plan->source ? bring_to_client(self, self->plan->source) : NULL;
    const char *source = file ? TEXT("--from %s", file) : TEXT("--rev %" PRId64, wish->revision);
    REPORT_ADD(self->arena, self->advice, remarks,
               TEXT("Delete the snapshots in your home folder once you are sure."));
    as_client(self, TEXT("revert --prefix %s -- %s", source, keys));
}

void commands_add(const struct commands *self)
{
    const struct plan *plan = self->plan;
    Recoverpb__Facts *after = facts_after_step(self);
    bool is_led = plan->side && plan->side->has_leader && !self->facts->wish;
    bool stops_strays =
        plan->kind == PLAN_FORCE ? !self->facts->keep[0] : plan->kind == PLAN_START || is_led;
    HOSTS_FOREACH (i, stops_strays ? plan->strays : 0)
        on_host(self, i, STOP);
    switch (plan->kind) {
    case PLAN_WAIT:
        go_on(self, -1, facts_to_hand_on(self->facts, false, self->arena));
        break;
    case PLAN_VISIT:
        go_on(self, plan->subject, facts_to_hand_on(self->facts, false, self->arena));
        break;
    case PLAN_NOBODY:
        go_on_anywhere(self, "member");
        break;
    case PLAN_GROW:
        go_on_anywhere(self, "new-host");
        break;
    case PLAN_START:
        add_start(self);
        break;
    case PLAN_FORCE:
        add_force(self);
        break;
    case PLAN_LOST_WRITES:
        add_lost_writes(self, after);
        break;
    case PLAN_REJOIN:
        add_rejoin(self);
        break;
    case PLAN_PROMOTE:
        add_member(self, plan->subject, true);
        go_on(self, -1, after);
        break;
    case PLAN_RESTORE:
        add_restore(self);
        break;
    case PLAN_REVERT:
        add_revert(self);
        break;
    case PLAN_HEALTHY:
    case PLAN_UNWELL:
    case PLAN_BEHIND_BACKUP:
    case PLAN_SPLIT:
    case PLAN_CANNOT_TELL:
        break;
    }
}
