#include "datadir/observation.h"

#include "base/bug.h"
#include "base/crc.h"
#include "base/err_system.h"
#include "datadir/condemned.h"
#include "datadir/discover.h"
#include "datadir/force_learner.h"
#include "datadir/force_mark.h"
#include "datadir/force_new.h"
#include "datadir/forced_out.h"
#include "datadir/join.h"
#include "datadir/lineage.h"
#include "datadir/log_replay.h"
#include "datadir/namesake.h"
#include "datadir/placeholder.h"
#include "datadir/remedy.h"
#include "datadir/repair_record.h"
#include "io/dir.h"
#include "io/marker.h"
#include "raft/codec.h"
#include "state/member_urls.h"

/* A read that fails so often in a row will not recover. Tries are half a second apart, or more. */
#define FAILED_READS_MAX 60
#define FORMAT(...)      arena_printf(&self->boot->arena, __VA_ARGS__)

static void note(struct observation *self, enum start_flag flag, bool holds)
{
    self->facts.flags |= holds ? (unsigned)flag : 0;
}

/* The reason is in self->objection already. */
static void object(struct observation *self, err e)
{
    self->objection.error = e;
    note(self, FACT_OBJECTION, e.code);
}

/* Records a finding about one part, and returns its error. */
static err check(struct observation *self, enum start_part *part, struct boot_finding found)
{
    if (err_ok(found.error))
        return OK;
    bool is_read = found.is_lost_block || err_is(found.error, ERR_IO) ||
                   (err_is_system(found.error) && err_may_pass(found.error));
    bool may_pass = is_read && self->config->failed_reads < FAILED_READS_MAX;
    bool is_damage = !may_pass && (found.is_lost_block || err_is(found.error, ERR_CORRUPT));
    *part = err_is(found.error, ERR_MISMATCH) ? PART_FOREIGN
            : is_damage                       ? PART_DAMAGED
                                              : PART_UNREADABLE;
    note(self, FACT_ERROR_MAY_PASS, may_pass && !self->config->is_tool);
    self->boot->read_failed |= is_read;
    self->cause = found;
    return found.error;
}

/* The same for a call that has left its reason in self->cause. */
static err check_call(struct observation *self, enum start_part *part, err e)
{
    return check(self, part, (struct boot_finding){e, self->cause.reason});
}

/* ── The files ──────────────────────────────────────────────────────────────────────────────── */

static err find_parts(struct observation *self, bool *ret_has_log, const char **ret_reason)
{
    struct boot *boot = self->boot;
    const struct io_fs *fs = self->config->boot.fs;
    const char *data = self->config->config->data_dir;
    err e = io_dir_find(fs, boot->member_dir);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return boot_refuse(boot, ret_reason, e, "cannot access data directory:", data);
    if (e.code && err_ok(io_dir_find(fs, FORMAT("%s.restoring", boot->member_dir)))) {
        *ret_reason = FORMAT(
            "a restore into %s did not finish (%s.restoring is there): restore "
            "again, or remove it for a new, empty member",
            data, boot->member_dir);
        const char *kept = FORMAT("%s/" SET_ASIDE_FOLDER, data);
        if (err_ok(io_dir_find(fs, kept)))
            *ret_reason =
                FORMAT("%s; the member's old data is in the last folder of %s", *ret_reason, kept);
        return ERR_CORRUPT;
    }
    e = wal_log_exists(fs, boot->log_dir, ret_has_log);
    if (e.code)
        return boot_refuse(boot, ret_reason, e, "cannot access the WAL directory", boot->log_dir);
    return boot_find_store(boot, &self->config->boot, ret_reason);
}

static err read_marker(struct observation *self)
{
    static const enum start_marker markers[] = {MARKER_DOUBTED, MARKER_LOST, MARKER_CLEARED,
                                                MARKER_JOINED};
    const struct startup_config *config = self->config;
    const char *path = FORMAT("%s/" REPLACEMENT_MARK_NAME, self->boot->member_dir);
    err e = replacement_mark_read(config->boot.fs, config->config->data_dir, &self->boot->arena,
                                  &self->mark);
    if (err_is(e, ERR_NOT_FOUND) || config->is_tool || BUG(replace_forgets_mark))
        return OK;
    if (e.code) { /* a damaged marker says nothing about the log, which must stay where it is */
        e = boot_refuse(self->boot, &self->cause.reason, e, "cannot read", path);
        return check_call(self, &self->facts.log, err_is(e, ERR_CORRUPT) ? ERR_MISMATCH : e);
    }
    self->facts.marker = markers[self->mark.step];
    self->cause.reason =
        self->mark.step < REPLACEMENT_CLEARED
            ? FORMAT(
                  "this member cannot trust its log, and must not vote again (%s); put the newest "
                  "directories back, or " REMEDY_REPLACE
                  ". --auto-repair=all replaces it too. If no other member is left, "
                  "--force-new-cluster runs it with the data that it has",
                  path)
            : FORMAT(
                  "this member has begun to replace itself (%s); to finish that, start with "
                  "--auto-repair=all and without --force-new-cluster. Or " REMEDY_REPLACE,
                  path);
    return OK;
}

static struct boot_finding missing_log(struct observation *self)
{
    const struct boot *boot = self->boot;
    const char *inside = FORMAT("%s/wal", boot->member_dir);
    bool is_inside = false;
    (void)wal_log_exists(self->config->boot.fs, inside, &is_inside);
    const char *remedy =
        is_inside ? FORMAT(
                        "a log lies in %s, as after a restore without --wal-dir: move its "
                        "files to %s, or start without --wal-dir",
                        inside, boot->log_dir)
                  : "check --wal-dir and its mount; if the log is lost, " REMEDY_REPLACE;
    return (struct boot_finding){is_inside ? ERR_MISMATCH : ERR_CORRUPT,
                                 FORMAT("%s (in %s); %s",
                                        wal_refusal_text(WAL_REFUSAL_STORE_WITHOUT_LOG),
                                        boot->log_dir, remedy)};
}

static err check_host(struct observation *self, const struct membership *members)
{
    if (self->config->is_tool || self->boot->is_new)
        return OK;
    return check_call(self, &self->facts.log,
                      namesake_check(self->config->config, self->boot->member_id, members->members,
                                     members->count, &self->boot->arena, &self->cause.reason));
}

/* Without a store, the member would rebuild one from the log, whoever has written that. */
static err check_host_in_log(struct observation *self)
{
    struct boot *boot = self->boot;
    struct membership *members;
    err e = log_replay_members(boot->log, &members);
    if (e.code)
        return check_call(
            self, &self->facts.log,
            boot_refuse(boot, &self->cause.reason, e, "cannot read the members in", boot->log_dir));
    if (!self->mark.peers.count) /* the settings of a cluster's first host name no other member */
        self->mark.peers = membership_urls_of_others(members, boot->member_id, &boot->arena);
    e = check_host(self, members);
    membership_free(members);
    return e;
}

/* Beside a running member, the store may have passed the end of the log since that was read. */
static bool log_has_grown(struct observation *self)
{
    const struct wal_log_config config = boot_log_config(self->boot, &self->config->boot);
    struct wal_log *log;
    struct wal_log_recovery now;
    struct wal_fault fault;
    if (!self->config->is_preview || wal_log_open(&config, &log, &now, &fault).code)
        return false;
    wal_log_free(log);
    return now.last_index > self->boot->log_recovery.last_index;
}

static err find_import(struct observation *self)
{
    struct boot *boot = self->boot;
    const char **reason = &self->cause.reason;
    TRY(check_call(self, &self->facts.store,
                   lineage_check_contents(boot, &self->config->boot, reason)));
    self->import = (struct import){.build = boot_build_config(boot, &self->config->boot),
                                   .config = self->config->config,
                                   .snap_dir = FORMAT("%s/snap", boot->member_dir),
                                   .log = boot->log,
                                   .recovery = &boot->log_recovery,
                                   .will_serve = !self->config->is_tool,
                                   .has_store = boot->has_store,
                                   .store_index = boot->store_index,
                                   .frame_index = boot->store.recovery.frame.index,
                                   .arena = &boot->arena};
    /* etcd has continued the same log. A new ID would set earlier copies and backups apart. */
    self->import.build.history = boot->start.history;
    self->import.build.history.is_fenced = false; /* etcd has led, and may have taken writes */
    err e = import_find(&self->import, reason);
    note(self, FACT_ETCD_IS_NEWER, self->import.index);
    if (err_is(e, ERR_CORRUPT) && self->import.index > boot->log_recovery.last_index &&
        log_has_grown(self))
        return OK;
    return check_call(self, &self->facts.store, err_is(e, ERR_CORRUPT) ? ERR_MISMATCH : e);
}

/* Whether the store reaches the log, and the log the store. */
static err check_fit(struct observation *self, const char *etcd_db)
{
    struct boot *boot = self->boot;
    const struct wal_log_recovery *log = &boot->log_recovery;
    struct start_facts *facts = &self->facts;
    struct wal_start fit = {0};
    struct boot_finding found = {0};
    found.error = boot_fit(boot, &self->config->boot, &fit, &found.reason);
    bool has_record = log->snapshot.index + 1 >= log->first_index;
    note(self, FACT_RECEIVED, fit.action == WAL_START_FINISH_INSTALL);
    note(self, FACT_LOG_SUFFICES, log->first_index == 1);
    if (err_ok(found.error) || (fit.refusal == WAL_REFUSAL_LOG_LOST_ENTRIES && log_has_grown(self)))
        return OK;
    if (!has_record || (fit.refusal != WAL_REFUSAL_LOG_WITHOUT_STORE &&
                        fit.refusal != WAL_REFUSAL_STAGED_STORE_MISSING))
        return check(self, &facts->log, found);
    if (facts->store != PART_DAMAGED)
        self->cause = found;
    if (boot->has_store)
        facts->store = PART_DAMAGED;
    note(self, FACT_LOG_SUFFICES,
         boot->has_store && import_db_index(self->config->boot.fs, etcd_db) >= log->snapshot.index);
    return found.error;
}

static err check_settings(struct observation *self, const char **ret_reason)
{
    const struct config *settings = self->config->config;
    struct boot *boot = self->boot;
    const struct membership *members = state_members(boot->store.state);
    if (membership_is_too_new(members) && !self->config->is_tool) {
        *ret_reason = FORMAT("%s: " REMEDY_TOO_NEW, boot->store_parent);
        return ERR_MISMATCH;
    }
    size_t learners = members->count - membership_voter_count(members);
    if (learners > (size_t)settings->max_learners && !settings->force_new_cluster) {
        *ret_reason = FORMAT(
            "membership: too many learner members in cluster (the store in %s "
            "lists %zu); raise --max-learners",
            boot->store_parent, learners);
        return ERR_MISMATCH;
    }
    if (!settings->force_new_cluster || boot->is_new)
        return OK;
    bool has_others;
    err e = force_new_finds_other_voters(boot, &has_others);
    if (e.code)
        return boot_refuse(boot, ret_reason, e,
                           "--force-new-cluster: cannot read the write-ahead log in",
                           boot->log_dir);
    note(self, FACT_JUMPS, has_others && settings->force_bump != 0);
    if (has_others)
        TRY(force_mark_check(boot, &self->config->boot, ret_reason));
    return self->config->may_ask ? force_learner_check(boot, &self->survey, ret_reason) : OK;
}

/* An operator who forces this member has chosen its data. */
static bool stays_out(struct observation *self)
{
    if (self->config->is_tool || (self->facts.flags & FACT_FORCES))
        return false;
    err e = forced_out_check(self->config->boot.fs, self->boot->member_dir, &self->boot->arena,
                             &self->objection.reason);
    object(self, e);
    self->is_forced_out = err_is(e, ERR_USAGE);
    return e.code;
}

/* 0.3.0 has marked any lone member that a stranger called, and has left out its ID. */
static bool is_emptied_founder(const struct observation *self)
{
    struct state *state = self->boot->store.state;
    return !self->mark.old_id &&
           (!state || (state_members(state)->count <= 1 && !replica_state_has_client_data(state)));
}

/* Stops at the first finding that makes the later ones meaningless. */
static err read_parts(struct observation *self, const char *etcd_db)
{
    struct boot *boot = self->boot;
    struct start_facts *facts = &self->facts;
    struct boot_finding log, store;
    boot_load(boot, &self->config->boot, &log, &store);
    (void)check(self, &facts->store, store);
    TRY(check(self, &facts->log, log));
    if (stays_out(self))
        return OK;
    if (facts->marker == MARKER_DOUBTED && is_emptied_founder(self))
        facts->marker = MARKER_LOST;
    if (facts->marker == MARKER_CLEARED && boot->member_id != self->mark.new_id)
        facts->log = PART_FOREIGN;
    if (facts->marker == MARKER_CLEARED || facts->store == PART_FOREIGN ||
        facts->store == PART_UNREADABLE ||
        (facts->marker == MARKER_LOST && !(facts->flags & FACT_FORCES)))
        return OK;
    if (facts->store != PART_DAMAGED)
        TRY(find_import(self));
    if (boot->store.state)
        TRY(check_host(self, state_members(boot->store.state)));
    if (self->import.index)
        return OK;
    if (!boot->store.state)
        TRY(check_host_in_log(self));
    TRY(check_fit(self, etcd_db));
    if (boot->store.state && !(facts->flags & FACT_RECEIVED))
        object(self, check_settings(self, &self->objection.reason));
    return OK;
}

static void observe_files(struct observation *self)
{
    struct boot *boot = self->boot;
    const struct io_fs *fs = self->config->boot.fs;
    struct start_facts *facts = &self->facts;
    bool has_log = false;
    err e = find_parts(self, &has_log, &self->cause.reason);
    facts->log = e.code ? PART_UNREADABLE : has_log ? PART_INTACT : PART_ABSENT;
    facts->store = boot->has_store ? PART_INTACT : PART_ABSENT;
    self->cause.error = e.code ? e : ERR_CORRUPT;
    if (e.code || read_marker(self).code)
        return;
    const char *db = FORMAT("%s/snap/db", boot->member_dir);
    bool is_etcds = !boot->has_store && facts->marker != MARKER_LOST &&
                    facts->marker != MARKER_DOUBTED &&
                    !err_is(marker_find(fs, boot->member_dir, "snap/db"), ERR_NOT_FOUND) &&
                    !placeholder_is_at(fs, db);
    if (has_log) {
        e = read_parts(self, db);
    } else if (boot->has_store || is_etcds) {
        self->cause = missing_log(self);
        e = self->cause.error;
        is_etcds |= err_is(e, ERR_MISMATCH);
    }
    if (facts->marker == MARKER_DOUBTED && facts->log != PART_INTACT)
        facts->marker = MARKER_LOST;
    /* A directory of etcd that cannot be taken over is left to its owner. */
    if (e.code && is_etcds && !(facts->flags & FACT_ERROR_MAY_PASS))
        facts->store = PART_FOREIGN;
}

/* ── The peers ──────────────────────────────────────────────────────────────────────────────── */

bool observation_is_empty(const struct observation *self)
{
    const struct start_facts *facts = &self->facts;
    return facts->log == PART_ABSENT && facts->store == PART_ABSENT && facts->marker == MARKER_NONE;
}

/* A discovery service is not asked here, because it would register this member. */
static err read_list(struct observation *self, const char **ret_reason)
{
    struct survey *survey = &self->survey;
    struct arena *arena = survey->arena;
    if (survey->config->join.count || (self->facts.flags & FACT_DISCOVERS))
        return OK;
    err e = discover_cluster(survey->config, arena, &survey->config, ret_reason);
    self->has_failed_discovery = e.code && observation_is_empty(self);
    TRY(e);
    TRY(cluster_list_parse(arena, survey->config->initial_cluster, &survey->list, ret_reason));
    if (!observation_is_empty(self))
        return OK;
    if (!(self->facts.flags & FACT_BOOTSTRAPS))
        return cluster_list_check(arena, &survey->list, survey->config, false, ret_reason);
    cluster_list_await_own_names(&survey->list, survey->config);
    return founding_of(survey->config, arena, &self->founding, ret_reason);
}

/* For a founder that no member has seen run. A silent one may be the last with the data. */
static enum start_peers hear_founders(struct observation *self)
{
    const struct survey *survey = &self->survey;
    for (size_t i = 0; i < survey->count; i++) {
        const struct peer_fetch_result *result = &survey->answers[i].result;
        if (result->cluster_id == survey->cluster_id &&
            origins_differ(result->origin, origin_empty()))
            return PEERS_OTHER_HISTORY;
    }
    const char *name = survey_silent_founder(survey);
    if (!name || !survey->count || BUG(replace_founds))
        return survey->count ? PEERS_NEW : PEERS_NOBODY;
    self->cause.reason = FORMAT(
        "the data directory is empty, and %s does not say whether the cluster has run before; "
        "start %s, or bootstrap the cluster without --auto-repair=all",
        name, name);
    return PEERS_SILENT;
}

/* Model: replacement.pml. */
static enum start_peers ask_as_empty(struct observation *self)
{
    struct survey *survey = &self->survey;
    bool bootstraps = self->facts.flags & FACT_BOOTSTRAPS;
    survey->cluster_id = self->founding.cluster_id;
    survey->member_id = self->founding.member_id;
    survey->token_digest = bootstraps ? founding_token_digest(survey->config) : 0;
    survey->needs_quorum = !bootstraps;
    if (self->config->may_ask)
        survey_run(survey, (struct text_list){0});
    const struct membership *members = survey->newest ? survey->newest->members : NULL;
    const struct member *own = members ? survey_find_own(survey, members) : NULL;
    bool is_founder = own && own->id == survey->member_id;
    bool is_other =
        bootstraps && members && !is_founder && !survey_is_own_cluster(survey, survey->newest);
    /* A restore gives other IDs than the settings would, so this member would bootstrap beside it.
     * One that may replace itself joins instead. */
    if (is_other && own && !(self->facts.flags & FACT_MAY_REPLACE) &&
        origins_differ(survey->newest->result.origin, origin_empty()) &&
        survey->newest->result.token_digest == survey->token_digest)
        return PEERS_OTHER_HISTORY;
    note(self, FACT_OTHER_CLUSTER, is_other);
    self->listed_id = own ? own->id : 0;
    /* A learner whose settings would bootstrap is a successor that has lost its disk again. */
    if (member_has_run(own) || (own && own->learner && bootstraps)) {
        if (!is_other)
            object(self, join_refuse_known(survey, own->id, &self->objection.reason));
        return PEERS_KNOWN;
    }
    /* A founder that is applying its first entries lists only some of the others. */
    if (bootstraps && !own && members && membership_started_count(members))
        return PEERS_UNLISTED;
    if (bootstraps && (!own || is_founder))
        return hear_founders(self);
    if (err_ok(self->objection.error) && (!is_other || (self->facts.flags & FACT_MAY_REPLACE)))
        object(self, join_check(survey, &self->joins, &self->listed_id, &self->objection.reason));
    return members ? PEERS_ADDED : survey->count ? PEERS_SILENT : PEERS_NOBODY;
}

/* Until a member answers, the log says whether there are others. */
static bool peers_suffice(const struct observation *self, const struct survey_answer *newest)
{
    struct raft_conf_state conf = {0};
    if (newest)
        conf = conf_state_of_members(newest->members);
    else
        (void)raft_codec_conf_state_decode(self->boot->log_recovery.snapshot.conf_state, &conf)
            .code;
    bool has_others = conf.voters.count > raft_id_set_has(&conf.voters, self->boot->member_id);
    return newest ? has_others && newest->result.applied_index /* which etcd does not tell */
                  : has_others || self->mark.peers.count;
}

static enum start_peers ask_as_member(struct observation *self)
{
    struct survey *survey = &self->survey;
    struct boot *boot = self->boot;
    const struct replacement_mark *mark = &self->mark;
    const struct membership *stored = boot->store.state ? state_members(boot->store.state) : NULL;
    /* The IDs in a damaged log may be the damage, unless the store has the same. */
    bool has_ids = (stored || boot->log_recovery.metadata.len) && self->facts.marker != MARKER_LOST;
    survey->cluster_id = has_ids ? boot->cluster_id : mark->cluster_id;
    survey->member_id = has_ids ? boot->member_id : mark->new_id ?: mark->old_id;
    (void)read_list(self, &self->objection.reason);
    if (self->config->may_ask)
        survey_run(survey, stored && stored->count > 1
                               ? membership_urls_of_others(stored, boot->member_id, &boot->arena)
                               : mark->peers);
    const struct survey_answer *newest = survey->newest;
    if (newest && survey->cluster_id && newest->result.cluster_id != survey->cluster_id)
        newest = NULL;
    note(self, FACT_PEERS_SUFFICE, peers_suffice(self, newest));
    if (!newest)
        return survey->count ? PEERS_SILENT : PEERS_NOBODY;
    if (self->facts.marker == MARKER_NONE &&
        origins_differ(boot_known_origin(boot), newest->result.origin))
        return PEERS_OTHER_HISTORY;
    const struct member *own = survey_find_own(survey, newest->members);
    if (!own || (survey->member_id && own->id != survey->member_id) ||
        (has_ids && check_host(self, newest->members).code))
        return PEERS_UNLISTED;
    self->listed_id = own->id;
    return PEERS_KNOWN;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static void observe_settings(struct observation *self)
{
    const struct config *config = self->config->config;
    enum auto_repair repair = self->config->is_tool ? AUTO_REPAIR_OFF : config_auto_repair(config);
    bool has_seeds = config->join.count;
    note(self, FACT_MAY_REPAIR, repair != AUTO_REPAIR_OFF);
    note(self, FACT_MAY_REPLACE,
         repair == AUTO_REPAIR_ALL && (self->config->replacement || self->config->is_preview));
    note(self, FACT_FORCES, config->force_new_cluster);
    note(self, FACT_BOOTSTRAPS,
         !has_seeds && strcmp(config->initial_cluster_state, "existing") != 0);
    note(self, FACT_DISCOVERS, !has_seeds && config->discovery_endpoints.count);
}

/* A repair that has begun goes on. A missing store shows no failing disk. */
static bool repaired_lately(struct observation *self)
{
    struct boot *boot = self->boot;
    const struct startup_config *config = self->config;
    bool goes_on =
        boot->has_store
            ? condemned_is_marked(config->boot.fs, boot_store_dir(boot, boot->store_index))
            : self->facts.log == PART_INTACT && self->facts.marker != MARKER_LOST;
    return !goes_on && !BUG(replace_unpaced) &&
           repair_record_wait_s(config->boot.fs, config->config->data_dir, config->now_s);
}

void observation_make(struct observation *self, struct boot *boot,
                      const struct startup_config *config, uint64_t claimed)
{
    *self = (struct observation){
        .boot = boot,
        .config = config,
        .cause.reason = "the data directory is empty",
        .survey = {config->join_wire, config->fetch, &boot->arena, config->config}};
    observe_settings(self);
    observe_files(self);
    if (observation_is_empty(self))
        object(self, read_list(self, &self->objection.reason));
    self->fingerprint = (boot->store_mark.log_id ^ crc32c(0, bytes_str(self->cause.reason))) ?: 1;
    note(self, FACT_CLAIM_ACCEPTED, claimed == self->fingerprint);
    self->decision = start_decide(self->facts);
    if (self->decision.action != START_SURVEY)
        return;
    note(self, FACT_REPAIRED_LATELY, repaired_lately(self));
    self->facts.peers = observation_is_empty(self) ? ask_as_empty(self) : ask_as_member(self);
    self->decision = start_decide(self->facts);
}

void observation_done(struct observation *self)
{
    survey_done(&self->survey);
    membership_free(self->founding.members);
}

err observation_explain(const struct observation *self, const char **ret_reason)
{
    const char *why = self->decision.why;
    *ret_reason = why ?: self->cause.reason;
    if (self->decision.action == START_WAIT)
        return ERR_AGAIN;
    *ret_reason = self->objection.reason;
    TRY(self->objection.error);
    *ret_reason = why ? FORMAT("%s; %s", self->cause.reason, why) : self->cause.reason;
    /* Such a log may be intact, and a salvage would lack its newest writes. */
    bool is_only_barred = err_is(self->cause.error, ERR_LOCKED) ||
                          err_is(self->cause.error, ERR_READ_ONLY) ||
                          err_is(self->cause.error, ERR_ACCESS);
    if (self->facts.store == PART_INTACT && self->facts.log != PART_FOREIGN && !is_only_barred)
        *ret_reason = FORMAT(
            "%s. To save the keys, run etcdutl snapshot "
            "salvage FILE --data-dir %s",
            *ret_reason, self->config->config->data_dir);
    return self->facts.peers == PEERS_UNLISTED ? ERR_MEMBER_NOT_FOUND : self->cause.error;
}
