/* The profiles in which members look after themselves.
 *
 * `scrub`: bits flip and sectors go astray in every kind of file of a minority, and no operator
 * helps. The seed's number chooses a step of the first repair, and the file call at which the
 * process ends in it. Every fourth seed has no such end, and one fault at a time: among many, some
 * read finds one, and the repair hides what the scrub has missed. An hour of the wall clock takes
 * HOUR_US. In every third seed the members change meanwhile.
 *  1. in the end, a member that has kept running has sound records and rows, and starts without
 * damage;
 *  2. a member that needs damaged bytes ends only if it leads, or may not ask for a store;
 *  3. a store that was received is installed, whatever has become of the old one;
 *  4. the damaged store is kept;
 *  5. a member begins one repair in an hour;
 *  6. a member whose log is damaged asks for no store;
 *  7. nobody finds damage in sound files, and damage is known once the scrub's interval is over.
 *
 * `quota`: the churn profile with a small quota. No client compacts, and one stalls in its lists.
 *  8. no revision is compacted before the kept time is over, whoever leads;
 *  9. the history is compacted. */
#include "upkeep.h"

#include "base/check.h"
#include "datadir/condemned.h"
#include "member_internal.h"
#include "revlog/verify.h"
#include "roster.h"

#include <stdlib.h>

#define HOUR_US       (10 * SECOND)
#define LATE_US       (3 * SECOND) /* what the slices themselves may take */
#define ROW_FLIPS     40           /* most of a small row file is padding */
#define REVISIONS_MAX 65536
#define DRIFT_PERCENT 3

enum step { STEP_ASK, STEP_STAGE, STEP_INSTALL, STEP_COUNT };
/* More than the step makes. */
static const uint64_t step_calls[STEP_COUNT] = {16, 150, 90};

struct patient {
    unsigned incarnation;
    bool has_log_rot;
    bool must_be_sound;   /* its next start finds no damage */
    bool awaits_install;  /* its log has the record of a store that it asked for */
    uint64_t known_by_us; /* by when it must know of the last rot; 0: that was checked */
    uint64_t asked_us;    /* when it last began a repair while it ran; 0: never */
    uint64_t asked_store; /* the index of the last store that it wanted replaced */
    uint64_t asked_life;
};

struct upkeep {
    uint64_t scrub_interval_ms;
    struct replica_compaction compaction;
    bool rots_log, rots_rows, has_struck;
    bool is_subtle; /* one fault at a time, and few reads that could find it */
    struct patient patients[SIM_MEMBERS_MAX];
    int64_t revision, compacted;     /* the highest that any member has reached */
    uint64_t made_us[REVISIONS_MAX]; /* when a member first had the revision */
};

static struct patient *patient_of(const struct node *member)
{
    struct patient *patient = &member->sim->upkeep->patients[member->at];
    if (patient->incarnation != member->incarnation)
        *patient = (struct patient){.incarnation = member->incarnation};
    return patient;
}

/* ---- the plan -------------------------------------------------------------------------------- */

static void plan_scrub(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    sim->upkeep->is_subtle = sim->options.seed % (STEP_COUNT + 1) == STEP_COUNT;
    sim->upkeep->rots_rows = sim_chance(sim, 300);
    /* A sweep is to meet damaged rows before the scrub does. */
    bool sweeps = sim->upkeep->rots_rows && !sim->upkeep->is_subtle;
    sim->upkeep->scrub_interval_ms = sweeps ? 15000 : 1000 + sim_below(sim, 2000);
    sim->upkeep->rots_log = sim_chance(sim, 200);
    sim->slots = plan->members = plan->members < 3 ? 3 : plan->members;
    plan->chaos_us = 12 * SECOND + sim_below(sim, 12 * SECOND);
    plan->calm_us = 70 * SECOND;
    plan->clients = 1 + (unsigned)sim_below(sim, 2);
    plan->think_us = 60 * MS + sim_below(sim, 100 * MS);
    plan->weight_txn = 40;
    plan->weight_compact = sweeps ? 100 : sim_chance(sim, 500) ? 4 : 0;
    plan->weight_put = 100;
    if (sim->upkeep->is_subtle)
        plan->suspect_reads = plan->weight_past = 0;
    plan->weight_list = plan->weight_auth = 0;
    plan->release_log = true;
    plan->change_permille = plan->relapse_permille = 0;
    if (sim->options.seed % 3 == 0) {
        sim->slots += 2;
        plan->change_permille = 60;
        plan->flags.pre_vote = true; /* as in every plan with changes of members */
        plan->weight_lease += 15;
    }
    plan->piece_bytes = plan->piece_bytes ? 4096 : 0;
    unsigned cut_ms = plan->rate_ms[HIT_cut];
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    plan->rate_ms[HIT_cut] = cut_ms;
    plan->rate_ms[HIT_crash] = sim_chance(sim, 300) ? 6000 : 0;
    plan->rate_ms[HIT_rot] = 1000 + (unsigned)sim_below(sim, 3000);
}

static void plan_quota(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    sim->upkeep->compaction =
        (struct replica_compaction){.quota_percent = 80,
                                    .quota_bytes = 30000 + (int64_t)sim_below(sim, 100000),
                                    .keep_ms = 300 + sim_below(sim, 4000)};
    plan->chaos_us = 10 * SECOND + sim_below(sim, 15 * SECOND);
    plan->weight_compact = plan->rate_ms[HIT_clock] = 0;
    plan->rate_ms[HIT_move] = 1000 + (unsigned)sim_below(sim, 4000);
}

void upkeep_plan(struct sim *sim)
{
    sim->upkeep = calloc(1, sizeof(*sim->upkeep));
    CHECK(sim->upkeep);
    if (sim->plan.profile == PROFILE_scrub)
        plan_scrub(sim);
    else
        plan_quota(sim);
}

/* ---- faults ---------------------------------------------------------------------------------- */

static void strike(struct node *member, enum step step)
{
    struct sim *sim = member->sim;
    uint64_t seed = sim->options.seed;
    if (sim->upkeep->has_struck || sim->healed || seed % (STEP_COUNT + 1) != step)
        return;
    sim->upkeep->has_struck = true;
    sim->counts->struck_in_repair++;
    member->end_in = END_IN_ANY;
    member->end_in_calls = 1 + seed / (STEP_COUNT + 1) % step_calls[step];
    member->end_by_power = sim_chance(sim, 700);
}

/* Not the newest segment, where rot looks like a torn write. */
static void rot_log(void *ctx)
{
    struct node *member = ctx;
    const struct io_fs *fs = disk_fs(member->disk);
    struct io_names names AUTO(io_names_done) = {0};
    struct wal_name name;
    int dir;
    CHECK(err_ok(io_open(fs, IO_CWD, member->life->boot.log_dir, IO_READ | IO_DIRECTORY, 0, &dir)));
    CHECK(err_ok(io_list(fs, dir, &names)));
    io_close(fs, dir);
    if (names.count < 2 || !wal_name_parse(names.names[1].text, &name))
        return;
    nemesis_rot(member->sim, member, names.names[0].text, true);
    patient_of(member)->has_log_rot = member->suspect;
}

/* Reads by seq would not do: they find much in memory, and use only a part of a row file. */
static void check_segment(const struct node *member, const struct segment *segment)
{
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&segment->name, "", name);
    for (size_t at = 0, len = 0; at < segment->row_map.len; at += len)
        if (!err_ok(verify_rows_item(segment, at, bytes_skip(segment->row_map, at), &len)))
            sim_fail(member->sim, "m%u has damage left: %s.row at %zu", member->at, name, at);
    struct mvcc_record record;
    for (uint32_t i = 0; i < segment_row_count(segment); i++)
        if (!err_ok(segment_record_read(segment, i, &record)))
            sim_fail(member->sim, "m%u has damage left: %s.seg, record %u", member->at, name, i);
}

static void check_store(void *ctx)
{
    struct node *member = ctx;
    const struct mvcc_view *view = member_view_enter(member)->mvcc;
    const struct segment_table *table = revlog_table(view->log);
    struct revlog_fault fault;
    for (unsigned i = 0; i < table->count; i++)
        check_segment(member, table->segments[i]);
    if (revlog_is_damaged(view->log, &fault))
        sim_fail(member->sim, "m%u has damage left: %s at %llu", member->at, fault.file,
                 (unsigned long long)fault.offset);
    member_view_leave(member);
}

static void expect_scrubbed(struct node *member)
{
    struct sim *sim = member->sim;
    patient_of(member)->known_by_us = sim->now_us + sim->upkeep->scrub_interval_ms * MS + LATE_US;
}

/* The scrub waits for a disk that stalls, and then leaves it alone for as long again. */
static void check_scrubbed(struct node *member)
{
    struct patient *patient = patient_of(member);
    uint64_t now_us = member->sim->now_us;
    if (patient->known_by_us && now_us < member->rested_us)
        expect_scrubbed(member);
    if (!member_runs(member) || !patient->known_by_us || now_us < patient->known_by_us)
        return;
    patient->known_by_us = 0;
    if (!revlog_is_damaged(member->life->boot.store.recovery.log, NULL))
        (void)member_inside(member, check_store, member);
}

void upkeep_rot(struct sim *sim)
{
    static const char *const suffixes[] = {".seg", ".seg", ".seg", ".row", ".checkpoint", ".dead"};
    struct node *member = sim->members[sim_below(sim, (sim->plan.members - 1) / 2)];
    if (member->state != MEMBER_UP || member->installs || !changes_may_break(sim, member) ||
        (sim->upkeep->is_subtle && patient_of(member)->known_by_us))
        return;
    if (sim->upkeep->is_subtle)
        nemesis_rot(sim, member, sim->upkeep->rots_rows ? ".row" : ".seg", true);
    else if (sim->upkeep->rots_log)
        (void)member_inside(member, rot_log, member);
    else if (sim->upkeep->rots_rows)
        for (unsigned i = 0; i < ROW_FLIPS; i++)
            nemesis_rot(sim, member, ".row", true);
    else {
        bool flip = sim_chance(sim, 800);
        nemesis_rot(sim, member, suffixes[sim_below(sim, 6)], flip);
    }
    expect_scrubbed(member);
}

void upkeep_probe(struct sim *sim)
{
    for (unsigned a = 0; a < sim->slots; a++) {
        check_scrubbed(sim->members[a]);
        for (unsigned b = 0; b < sim->slots; b++) {
            struct node *from = sim->members[a], *to = sim->members[b];
            if (!sim->linked[a][b] || !member_runs(from) || !member_runs(to))
                continue;
            enum files_state files = replica_view_get(member_replica(to))->files;
            const struct probe_report report = {PROBE_FILES, .files = files};
            replica_peer_probed(member_replica(from), to->id, &report, member_ms(from));
            if (files == FILES_WANT_STORE && to->installs)
                strike(to, STEP_STAGE);
        }
    }
}

/* ---- starts ---------------------------------------------------------------------------------- */

void upkeep_opened(struct node *member, err outcome, const char *reason)
{
    struct patient *patient = patient_of(member);
    struct boot *boot = &member->life->boot;
    struct sim *sim = member->sim;
    if (outcome.code && patient->awaits_install)
        sim_fail(sim, "m%u does not install the store that it asked for: %s", member->at, reason);
    if (outcome.code)
        return;
    if (patient->must_be_sound && boot->store.recovery.damaged[0])
        sim_fail(sim, "m%u has left %s damaged", member->at, boot->store.recovery.damaged);
    bool is_kept = true;
    if (patient->awaits_install)
        CHECK(
            err_ok(storage_store_there(disk_fs(member->disk), boot->store_parent,
                                       patient->asked_store, CONDEMNED_EVIDENCE_SUFFIX, &is_kept)));
    if (!is_kept)
        sim_fail(sim, "m%u has not kept its damaged store", member->at);
    sim->counts->stores_renewed += patient->awaits_install;
    patient->awaits_install = false;
    if (patient->known_by_us) /* the scrub begins anew */
        expect_scrubbed(member);
}

void upkeep_configure(const struct node *member, struct life_settings *settings)
{
    settings->replica.auto_repair = true;
    settings->replica.compaction = member->sim->upkeep->compaction;
    settings->scrub_interval_ms = member->sim->upkeep->scrub_interval_ms;
}

uint64_t upkeep_now_s(const struct sim *sim)
{
    return UINT64_C(1700000000) + sim->now_us * 3600 / HOUR_US;
}

/* A member reads this clock just before it marks its store. */
uint64_t upkeep_wall_s(void *ctx)
{
    struct node *member = ctx;
    strike(member, STEP_ASK);
    return upkeep_now_s(member->sim);
}

/* ---- checks ---------------------------------------------------------------------------------- */

static void look_at_files(struct node *member, enum files_state files)
{
    struct patient *patient = patient_of(member);
    struct sim *sim = member->sim;
    uint64_t store = member->life->boot.store_index;
    if (files != FILES_SOUND && !member->suspect)
        sim_fail(sim, "m%u finds damage in sound files", member->at);
    if (files == FILES_SOUND) /* cleaning may remove a damaged file before the store comes */
        patient->asked_life = 0;
    if (files != FILES_WANT_STORE || patient->asked_life == member->life_number)
        return;
    if (patient->has_log_rot)
        sim_fail(sim, "m%u asks for a store, although only its log is damaged", member->at);
    if (patient->asked_us && patient->asked_store != store &&
        sim->now_us + HOUR_US / 3600 < patient->asked_us + HOUR_US)
        sim_fail(sim, "m%u begins a second repair within the hour", member->at);
    sim_say(sim, "m%u asks for a store", member->at);
    /* A start may only resume a repair: an old one, or one that a crash has left unrecorded. */
    if (!member_lacks_store(member))
        patient->asked_us = sim->now_us;
    patient->asked_store = store;
    patient->asked_life = member->life_number;
}

static void look_at_history(struct node *member, int64_t compacted)
{
    struct sim *sim = member->sim;
    struct upkeep *self = sim->upkeep;
    int64_t revision = mvcc_store_revision(member->life->boot.store.mvcc);
    CHECK(revision < REVISIONS_MAX);
    while (self->revision < revision)
        self->made_us[++self->revision] = sim->now_us;
    if (compacted <= self->compacted)
        return;
    self->compacted = compacted;
    sim->counts->quota_compactions++;
    uint64_t age_ms = (sim->now_us - self->made_us[compacted]) / MS;
    if (compacted > 1 && age_ms < self->compaction.keep_ms * (100 - DRIFT_PERCENT) / 100)
        sim_fail(sim, "revision %lld is compacted after %llu ms, and %llu ms are to be kept",
                 (long long)compacted, (unsigned long long)age_ms,
                 (unsigned long long)self->compaction.keep_ms);
}

void upkeep_look(struct node *member)
{
    const struct replica_view *view = replica_view_get(member_replica(member));
    look_at_files(member, view->files);
    if (member->sim->plan.profile == PROFILE_quota)
        look_at_history(member, view->mvcc->compact_revision);
}

void upkeep_installs(struct node *member)
{
    struct patient *patient = patient_of(member);
    if (patient->asked_life != member->life_number)
        return;
    patient->awaits_install = true;
    strike(member, STEP_INSTALL);
}

void upkeep_ends(struct node *member)
{
    const struct replica_view *view = replica_view_get(member_replica(member));
    if (view->files != FILES_DAMAGED && view->leader_id != member->id)
        sim_fail(member->sim, "m%u ends, although it could wait for a store", member->at);
}

static void check_compacted(struct sim *sim, struct node *member)
{
    const struct upkeep *self = sim->upkeep;
    const struct replica_view *view = replica_view_get(member_replica(member));
    if (!self->compacted && view->leader_id == member->id &&
        view->size_in_use_bytes > 2 * self->compaction.quota_bytes)
        sim_fail(sim, "m%u leads with twice its quota in use, and nothing was compacted",
                 member->at);
}

void upkeep_check_healed(struct sim *sim)
{
    for (unsigned i = 0; i < sim->slots; i++) {
        struct node *member = sim->members[i];
        if (member->state == MEMBER_UP && sim->plan.profile == PROFILE_quota)
            check_compacted(sim, member);
        if (member->state != MEMBER_UP || !member->suspect)
            continue;
        if (member_lacks_store(member) &&
            roster_was_removed(oracle_roster(sim->oracle), member->id))
            continue; /* nobody owes it a store */
        (void)member_inside(member, check_store, member);
        member->suspect = false; /* all checks hold for it again */
        patient_of(member)->must_be_sound = true;
        sim->counts->members_healed++;
        member_end(member, false);
    }
}
