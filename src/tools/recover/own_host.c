#include "recover/own_host.h"

#include "config/cluster_list.h"
#include "datadir/logged_members.h"
#include "datadir/observation.h"
#include "doctor/stand_in.h"
#include "io/dir.h"
#include "io/path.h"
#include "io/read_only.h"
#include "offline/salvage.h"
#include "offline/set_aside.h"
#include "recover/sides.h"

struct look {
    struct host *host;
    struct arena *arena;
    Recoverpb__Facts *found;
    Recoverpb__Host *own;
};

/* ── The settings ───────────────────────────────────────────────────────────────────────────── */

static Recoverpb__Host *host_at(const char *name, const struct url *urls, size_t count,
                                struct arena *arena)
{
    Recoverpb__Host *host = RECOVER_NEW(arena, Host, host);
    host->name = report_text(arena, name);
    for (size_t i = 0; i < count; i++)
        REPORT_ADD(arena, host, peer_urls, report_text(arena, urls[i].text));
    return host;
}

/* They are those of the host's first start, and may have left the cluster long ago. */
static void add_hosts_of_settings(const struct look *self, Recoverpb__Facts *facts)
{
    const struct config *config = &self->host->config;
    struct cluster_list list = {0};
    const char *unused;
    if (config->is_set[CONFIG_initial_cluster])
        (void)cluster_list_parse(self->arena, config->initial_cluster, &list, &unused);
    for (size_t i = 0; i < list.count; i++)
        facts_add_host(facts,
                       host_at(list.members[i].name, list.members[i].peer_urls.items,
                               list.members[i].peer_urls.count, self->arena),
                       self->arena);
    for (size_t i = 0; i < config->join.count; i++)
        facts_add_host(facts, host_at("", &config->join.items[i], 1, self->arena), self->arena);
}

static const char *fault_of_settings(const struct host *host)
{
    for (size_t i = 0; i < host->facts.start.count; i++)
        if (host->facts.start.items[i]->level == FINDING_FAIL &&
            strcmp(host->facts.start.items[i]->rule, "start") == 0)
            return host->facts.start.items[i]->text;
    return NULL;
}

/* ── The stopped data ───────────────────────────────────────────────────────────────────────── */

/* NULL if the folder has no store that can be read. */
static const Recoverpb__Source *add_folder(const struct look *self, Recoverpb__Source__Kind kind,
                                           const char *folder, const char *wal_dir)
{
    const struct salvage_glance glance =
        salvage_glance(&(struct salvage_options){folder, wal_dir}, self->arena);
    if (!glance.revision)
        return NULL;
    Recoverpb__Source *source = RECOVER_NEW(self->arena, Source, source);
    source->kind = kind;
    source->place = report_text(self->arena, io_path_absolute(folder, self->arena));
    source->wal_dir =
        report_text(self->arena, *wal_dir ? io_path_absolute(wal_dir, self->arena) : "");
    source->revision = glance.revision;
    source->cluster_id = glance.cluster_id;
    source->history_id = glance.history_id;
    source->term = glance.term;
    source->index = glance.index;
    REPORT_ADD(self->arena, self->found, sources, source);
    return source;
}

static Recoverpb__State state_of(const struct observation *seen, struct arena *arena)
{
    const enum start_action action = seen->decision.action;
    const char *restoring = arena_printf(arena, "%s.restoring", seen->boot->member_dir);
    if (observation_is_empty(seen))
        return RECOVERPB__STATE__EMPTY;
    if (seen->is_forced_out)
        return RECOVERPB__STATE__FORCED_OUT;
    if (action == START_RUN || action == START_TAKE_OVER || action == START_INSTALL ||
        action == START_JUMP || action == START_REBUILD)
        return RECOVERPB__STATE__STOPPED;
    if (io_dir_find(&io_fs_real, seen->boot->member_dir).code &&
        err_ok(io_dir_find(&io_fs_real, restoring)))
        return RECOVERPB__STATE__DAMAGED;
    bool is_unread = seen->facts.log == PART_UNREADABLE || seen->facts.store == PART_UNREADABLE;
    bool is_foreign = seen->facts.log == PART_FOREIGN || seen->facts.store == PART_FOREIGN;
    return is_unread || is_foreign || (seen->facts.flags & FACT_OBJECTION)
               ? RECOVERPB__STATE__UNCLEAR
               : RECOVERPB__STATE__DAMAGED;
}

static void take_log(const struct look *self, const struct observation *seen)
{
    Recoverpb__Host *own = self->own;
    struct boot *boot = seen->boot;
    struct membership *members;
    own->member_id = boot->member_id;
    own->cluster_id = boot->cluster_id;
    own->history_id = boot->start.history.id;
    own->term = boot->log_recovery.last_term;
    own->index = boot->log_recovery.last_index;
    own->lacks_only_store = HOST_IS(own, DAMAGED) && seen->facts.marker == MARKER_NONE &&
                            (seen->facts.flags & FACT_MAY_REPAIR);
    if (logged_members_read(boot, &members).code)
        return;
    for (size_t i = 0; i < members->count; i++)
        REPORT_ADD(self->arena, own, members, facts_entry_of(&members->members[i], self->arena));
    membership_free(members);
}

static void observe(const struct look *self)
{
    const struct io_fs fs = io_fs_read_only();
    const struct config *config = &self->host->config;
    struct epoch epoch;
    const struct startup_config startup = {
        .config = config,
        .boot = {.settings = store_settings_of(config), .fs = &fs, .epoch = &epoch},
        .is_preview = true};
    struct boot *boot = ARENA_NEW(self->arena, struct boot);
    struct observation seen;
    epoch_init(&epoch);
    boot_init(boot, &startup.boot);
    observation_make(&seen, boot, &startup, 0);
    self->own->state = state_of(&seen, self->arena);
    self->own->origin_revision = boot_known_origin(boot).revision;
    self->own->origin_digest = boot_known_origin(boot).digest;
    if (HOST_IS(self->own, UNCLEAR) || HOST_IS(self->own, DAMAGED))
        self->own->trouble =
            report_text(self->arena, seen.objection.reason ?: seen.cause.reason ?: "");
    if (seen.facts.log == PART_INTACT)
        take_log(self, &seen);
    observation_done(&seen);
    boot_done(boot);
    epoch_done(&epoch);
    storage_store_free(boot->store.storage);
}

static void read_data(const struct look *self)
{
    const struct config *config = &self->host->config;
    Recoverpb__Host *own = self->own;
    observe(self);
    const Recoverpb__Source *store =
        HOST_IS(own, EMPTY) || HOST_IS(own, UNCLEAR)
            ? NULL
            : add_folder(self, RECOVERPB__SOURCE__KIND__STORE, config->data_dir, config->wal_dir);
    if (!store)
        return;
    own->revision = store->revision;
    if (HOST_IS(own, DAMAGED)) { /* it has only what a salvage gets */
        own->cluster_id = store->cluster_id;
        own->history_id = store->history_id;
        own->term = store->term;
        own->index = store->index;
    }
}

/* Each costs as much as a start. */
static void read_kept_folders(const struct look *self)
{
    const struct host_facts *facts = &self->host->facts;
    for (const struct host_folder *kept = facts->kept; kept < facts->kept + facts->kept_count;
         kept++)
        (void)add_folder(self, RECOVERPB__SOURCE__KIND__FOLDER, kept->path,
                         set_aside_log_copy(kept->path, self->arena));
}

static void list_kept_folders(const struct look *self)
{
    host_find_kept(self->host);
    for (size_t i = 0; i < self->host->facts.kept_count; i++) {
        const struct host_folder *kept = &self->host->facts.kept[i];
        Recoverpb__Folder *folder = RECOVER_NEW(self->arena, Folder, folder);
        folder->path = report_text(self->arena, kept->path);
        folder->bytes = kept->bytes;
        folder->age_seconds = kept->age_s;
        REPORT_ADD(self->arena, self->found, folders, folder);
    }
}

/* ── The others ─────────────────────────────────────────────────────────────────────────────── */

static bool was_asked(const Doctorpb__Chart *asked, const char *url)
{
    for (size_t i = 0; i < asked->n_members; i++)
        if (strcmp(asked->members[i]->peer_urls[0], url) == 0)
            return true;
    return false;
}

static void expect(const struct look *self, const Recoverpb__Facts *facts, Doctorpb__Chart *asked)
{
    for (size_t i = 0; i < facts->n_hosts; i++) {
        const Recoverpb__Host *host = facts->hosts[i];
        if (!host->n_peer_urls || was_asked(asked, host->peer_urls[0]) ||
            asked->n_members == MEMBERS_MAX)
            continue;
        Doctorpb__Member *member = REPORT_NEW(self->arena, Member, member);
        member->peer_urls = host->peer_urls;
        member->n_peer_urls = host->n_peer_urls;
        REPORT_ADD(self->arena, asked, members, member);
        REPORT_ADD(self->arena, self->host->expected, members, member);
    }
}

/* The answers name more members, which are asked in a second round. */
static void ask_members(const struct look *self, const Recoverpb__Facts *known,
                        const Recoverpb__Facts *of_settings)
{
    Doctorpb__Chart *asked = REPORT_NEW(self->arena, Chart, chart);
    struct stand_in *stand_in;
    if (stand_in_new(self->host, &stand_in).code)
        return;
    for (unsigned round = 0; round < 2; round++) {
        struct reports reports = {0};
        self->host->expected->n_members = 0;
        expect(self, self->found, asked);
        expect(self, known, asked);
        expect(self, of_settings, asked);
        stand_in_ask(stand_in, &reports);
        for (size_t i = 0; i < reports.count; i++)
            facts_add_report(self->found, reports.items[i], self->arena);
    }
    stand_in_free(stand_in);
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static bool has_member(const Recoverpb__Facts *facts)
{
    return hosts_in_state(facts, RECOVERPB__STATE__RUNS) |
           hosts_in_state(facts, RECOVERPB__STATE__STOPPED);
}

/* Another host of a forced cluster has old data, and this host may have set newer data aside. */
static bool may_hold_lost_writes(const struct look *self, const Recoverpb__Facts *known)
{
    bool is_forced = false, has_old_data = self->own->revision;
    for (size_t i = 0; i < self->found->n_hosts; i++)
        is_forced |= self->found->hosts[i]->shared_revision != 0;
    for (size_t i = 0; i < known->n_hosts; i++)
        has_old_data |= known->hosts[i]->revision != 0;
    return is_forced && has_old_data;
}

Recoverpb__Facts *own_host_look(struct host *host, const Recoverpb__Facts *known)
{
    struct arena *arena = &host->arena;
    const struct url_list *urls = &host->config.advertise_peer_urls;
    const struct look self = {host, arena, RECOVER_NEW(arena, Facts, facts),
                              host->has_config
                                  ? host_at(host->facts.name, urls->items, urls->count, arena)
                                  : host_at(host->facts.name, NULL, 0, arena)};
    Recoverpb__Host *own = self.own;
    if (!host->has_settings)
        return self.found;
    own->is_here = own->is_visited = true;
    if (fault_of_settings(host) || !host->may_dial) {
        own->state = RECOVERPB__STATE__UNCLEAR;
        own->trouble = report_text(arena, fault_of_settings(host) ?: "TLS cannot be set up");
        facts_add_host(self.found, own, arena);
        return self.found;
    }
    own->is_read_replica = config_learner_role(&host->config) == LEARNER_REPLICA;
    own->settings_file = report_text(
        arena, host->settings_file && !host->config.from_file ? host->settings_file : "");
    own->state = RECOVERPB__STATE__STARTING;
    list_kept_folders(&self);
    if (!host->facts.is_log_locked)
        read_data(&self);
    facts_add_host(self.found, own, arena);
    Recoverpb__Facts *of_settings = RECOVER_NEW(arena, Facts, facts);
    add_hosts_of_settings(&self, of_settings);
    ask_members(&self, known, of_settings);
    bool is_all_lost = !has_member(self.found) && !has_member(known);
    if (is_all_lost)
        add_hosts_of_settings(&self, self.found);
    if (is_all_lost || (known->wish && known->wish->is_before_restore) ||
        may_hold_lost_writes(&self, known))
        read_kept_folders(&self);
    own->is_unconfigured = HOST_IS(own, EMPTY) && of_settings->n_hosts <= 1 &&
                           host->config.join.count == 0 &&
                           !report_urls_leave_host(own->peer_urls, own->n_peer_urls);
    return self.found;
}
