/* The profile `losses`: members run with --auto-repair=all, lose their disks or parts of them, and
 * no operator helps. Their settings keep saying --initial-cluster-state=new. The process ends at
 * any file call of a replacement; the seed's number chooses the call of the first one.
 *
 *  1. an ID whose log is lost never runs again;
 *  2. at the end every host has a voter, and nobody else is a member;
 *  3. the damaged log is kept;
 *  4. a host repairs itself once an hour, unless it has lost that record too;
 *  5. no claim passes that comes from another host, lacks a certificate that it needs, names a
 *     connected or removed member, or would find no place for its learner;
 *  6. members with damaged logs stop so that a majority stays, also if most logs are damaged;
 *  7. a member whose store does not load gets the leader's, under its own ID. */
#include "losses.h"

#include "base/check.h"
#include "datadir/evidence.h"
#include "datadir/repair_record.h"
#include "member_internal.h"
#include "roster.h"

#include <stdlib.h>

#define DATA        "/data"
#define LOG_DIR     DATA "/member/wal"
#define TICK_US     (100 * MS)
#define SETTLED_US  (3 * SECOND)
#define PATIENCE_US (15 * SECOND)
#define CALLS_MAX   48 /* more than any step of a replacement makes */

enum loss { LOSS_DISK, LOSS_LOG, LOSS_LOG_BIT, LOSS_STORE_BIT, LOSS_SCRUBBED, LOSS_COUNT };
enum lie { LIE_NONE, LIE_ELSEWHERE, LIE_UNCERTIFIED, LIE_CONNECTED, LIE_REMOVED, LIE_COUNT };
enum call_step { CALL_NONE, CALL_BARRIER, CALL_CONFIRMED, CALL_CHECKED, CALL_ANSWERED };

/* A claim at the member that was asked. */
struct call {
    enum call_step step;
    uint64_t serial, begun_us;
    struct node *to;
    uint64_t to_life;
    struct replace_claim claim;
    const char *url;
    enum lie lie;
    const char *wrong; /* why it must be refused; NULL: it need not */
    err error;
};

struct host {
    struct replacement replacement; /* of its process */
    bool waits;                     /* that process lives on, between two tries to start */
    bool is_lost;                   /* until its successor starts */
    bool resyncs;                   /* it has started without a store, and has none yet */
    size_t segments;                /* at least so many of its log are left */
    bool has_record;                /* of a repair, which is less than an hour old */
    bool has_left;                  /* it has stopped to be replaced, and not started since */
    uint64_t damaged_ms;            /* when its scrub found the damage, */
    uint64_t damaged_life;          /* in this life */
    uint64_t former_id;
    struct call call;
};

struct losses {
    struct host hosts[SIM_MEMBERS_MAX];
    struct call strangers;
    uint64_t serial;
    uint64_t unsettled_us; /* when the cluster last had a change to digest */
    unsigned strikes;
};

static struct host *host_of(const struct node *member)
{
    return &member->sim->losses->hosts[member->at];
}

/* In these runs, the scrubs of a majority find damage at once. */
static bool damages_majority(const struct sim *sim)
{
    return sim->options.seed % 5 == 0; /* no factor of CALLS_MAX */
}

void losses_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    sim->slots = plan->members = sim_chance(sim, 400) ? 5 : 3;
    plan->replaces = true;
    plan->change_permille = 0;
    plan->chaos_us = 70 * SECOND;
    plan->calm_us = (damages_majority(sim) ? 128 : 64) * SECOND;
    plan->clients = 2;
    plan->think_us = 250 * MS;
    plan->value_bytes_max = 2000;
    plan->loss_permille /= 4;
    plan->release_log = plan->release_often = true;
    plan->flags_change = false;
    plan->flags.pre_vote = true; /* as in every plan with changes of members */
    plan->flags.log_segment_bytes = 16384;
    plan->flags.snapshot_entries = 20;
    plan->flags.kept_entries = 5;
    plan->strike_permille = plan->relapse_permille = plan->checkpoint_permille = 0;
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    plan->rate_ms[HIT_cut] = 12000;
    plan->rate_ms[HIT_pause] = 25000;
    plan->rate_ms[HIT_crash] = 20000;
    plan->rate_ms[HIT_all] = sim_chance(sim, 200) ? 40000 : 0;
}

/* ---- claims ---------------------------------------------------------------------------------- */

static void call_begin(struct call *call, struct node *to, const struct node *about,
                       struct replace_claim claim, enum lie lie)
{
    struct sim *sim = to->sim;
    *call = (struct call){.step = CALL_BARRIER,
                          .serial = ++sim->losses->serial,
                          .begun_us = sim->now_us,
                          .to = to,
                          .to_life = to->life_number,
                          .claim = claim,
                          .url = about->url,
                          .lie = lie};
    call->claim.peer_urls = (struct text_list){&call->url, 1};
    call->claim.is_certified = lie != LIE_UNCERTIFIED;
    call->claim.is_called_back = lie != LIE_ELSEWHERE;
    member_serve_claim(to, call->serial, NULL);
}

/* By what the asked member knows when it checks. */
static const char *wrong_with(const struct call *call, const struct replica_view *view)
{
    struct sim *sim = call->to->sim;
    const struct member *old = membership_find(view->members, call->claim.old_id);
    const struct node *node = network_member(sim, call->claim.old_id);
    if (call->lie == LIE_ELSEWHERE)
        return "comes from another host";
    if (call->lie == LIE_UNCERTIFIED && view->auth.enabled)
        return "has no certificate";
    if (!old)
        return call->claim.new_id ? NULL : "names a removed member";
    if (call->lie == LIE_CONNECTED && node && member_runs(node) &&
        sim->linked[call->to->at][node->at])
        return "names a connected member";
    bool has_place = old->learner || membership_voter_count(view->members) == view->members->count;
    return has_place || call->claim.new_id == old->id ? NULL : "finds no place for a learner";
}

static void call_run(struct call *call)
{
    if (call->step == CALL_NONE)
        return;
    struct node *to = call->to;
    if (to->state != MEMBER_UP || to->life_number != call->to_life ||
        to->sim->now_us > call->begun_us + PATIENCE_US) {
        call->step = CALL_NONE;
    } else if (call->step == CALL_CONFIRMED && member_runs(to)) {
        call->wrong = wrong_with(call, member_view_enter(to));
        member_view_leave(to);
        call->step = CALL_CHECKED;
        member_serve_claim(to, call->serial, &call->claim);
    }
}

static void call_replied(struct call *call, uint64_t serial, err error)
{
    if (call->serial != serial || call->step == CALL_NONE)
        return;
    if (call->step == CALL_CHECKED && err_ok(error) && call->wrong)
        sim_fail(call->to->sim, "m%u accepts a claim that %s", call->to->at, call->wrong);
    call->step = call->step == CALL_BARRIER && err_ok(error) ? CALL_CONFIRMED : CALL_ANSWERED;
    call->error = error;
}

void losses_replied(struct sim *sim, uint64_t serial, err error)
{
    call_replied(&sim->losses->strangers, serial, error);
    for (unsigned i = 0; i < sim->slots; i++)
        call_replied(&sim->losses->hosts[i].call, serial, error);
}

/* The next file calls are those of one step of the replacement. */
static void strike(struct node *member)
{
    struct sim *sim = member->sim;
    bool is_first = !sim->losses->strikes++;
    if (sim->healed || (!is_first && !sim_chance(sim, 400)))
        return;
    member->end_in = END_IN_ANY;
    member->end_in_calls =
        1 + (is_first ? sim->options.seed % CALLS_MAX : sim_below(sim, CALLS_MAX));
    member->end_by_power = sim_chance(sim, 700);
    sim->counts->struck_in_repair++;
}

/* A start cannot wait here. It is refused, and finds the answer in a later round. */
static err claim(struct node *member, struct node *to)
{
    struct call *call = &host_of(member)->call;
    const struct replace_claim *asked = &host_of(member)->replacement.facts.claim;
    bool is_same = call->claim.old_id == asked->old_id && call->claim.new_id == asked->new_id;
    if (call->step == CALL_ANSWERED && call->to == to && is_same) {
        call->step = CALL_NONE;
        if (err_ok(call->error) && host_of(member)->is_lost)
            strike(member);
        return call->error;
    }
    if (call->step == CALL_NONE || !is_same)
        call_begin(call, to, member, *asked, LIE_NONE);
    return ERR_UNHEALTHY;
}

static err wire_ask(void *ctx, enum peer_fetch_what what, struct text_list urls,
                    uint64_t timeout_ms, struct peer_fetch_result *ret_result,
                    struct membership **ret_members)
{
    struct node *member = ctx;
    struct sim *sim = member->sim;
    for (unsigned i = 0; i < sim->slots; i++) {
        struct node *to = sim->members[i];
        if (strcmp(to->url, urls.items[0]) != 0 || !network_joins(member, to))
            continue;
        if (host_of(to)->waits)
            return host_of(to)->replacement.facts.is_empty ? ERR_NOT_FOUND : ERR_MISMATCH;
        if (what == PEER_FETCH_CLAIM && member_runs(to))
            TRY(claim(member, to));
    }
    return member_join_ask(member, what == PEER_FETCH_CLAIM ? PEER_FETCH_MEMBERS : what, urls,
                           timeout_ms, ret_result, ret_members);
}

/* Its claims only check, so one that is rightly accepted changes nothing. */
static void stranger_claims(struct sim *sim)
{
    struct call *call = &sim->losses->strangers;
    struct node *to = sim_member_any(sim), *about = sim_member_any(sim);
    enum lie lie = 1 + (enum lie)sim_below(sim, LIE_COUNT - 1);
    uint64_t id = lie == LIE_REMOVED ? host_of(about)->former_id : about->id;
    if ((call->step != CALL_NONE && call->step != CALL_ANSWERED) || !member_runs(to) || !id)
        return;
    const struct replace_claim claim = {.cluster_id = to->life->boot.cluster_id, .old_id = id};
    call_begin(call, to, about, claim, lie);
}

/* ---- starts ---------------------------------------------------------------------------------- */

static uint64_t wall_s(const struct sim *sim)
{
    return UINT64_C(1700000000) + sim->now_us / SECOND;
}

static size_t count_segments(const struct node *member, const char *path)
{
    const struct io_fs *fs = disk_fs(member->disk);
    AUTO(io_names_done) struct io_names names = {0};
    struct wal_name unused;
    size_t count = 0;
    int dir;
    if (io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return 0;
    CHECK(err_ok(io_list(fs, dir, &names)));
    io_close(fs, dir);
    for (size_t i = 0; i < names.count; i++)
        count += wal_name_parse(names.names[i].text, &unused);
    return count;
}

/* The others have seen its connections end, however short its last life was. */
static void report_down(struct node *member)
{
    struct sim *sim = member->sim;
    for (unsigned i = 0; i < sim->slots && member->id; i++)
        if (member_runs(sim->members[i]) && member_reaches(sim->members[i], member->id))
            member_report(sim->members[i], member->id, false);
}

static void check_successor(struct node *member, struct boot *boot)
{
    const struct host *host = host_of(member);
    const char *kept = evidence_path(&boot->arena, DATA, member->id);
    if (count_segments(member, arena_printf(&boot->arena, "%s/wal", kept)) < host->segments)
        sim_fail(member->sim, "m%u has not kept its damaged log", member->at);
    if (host->has_record)
        sim_fail(member->sim, "m%u is replaced twice within an hour", member->at);
}

static void opened(struct node *member, struct boot *boot)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    host->has_left = false;
    if (host->is_lost && boot->member_id == member->id && (boot->is_new || !host->segments))
        sim_fail(sim, "m%u has lost its log, and runs under its old ID", member->at);
    if (boot->start.lacks_store) {
        host->resyncs = true;
        host->is_lost = false;
        host->has_record = repair_record_wait_s(disk_fs(member->disk), DATA, wall_s(sim));
    }
    if (!host->is_lost || boot->member_id == member->id)
        return;
    check_successor(member, boot);
    sim_say(sim, "m%u is its own successor", member->at);
    sim->counts->self_replaced++;
    host->is_lost = false;
    host->has_record = true;
    host->former_id = member->id;
    member->id = boot->member_id;
    member->suspect = false;
    member->applied_max = member->term_max = 0;
    oracle_renew(sim->oracle, member->at);
}

err losses_open(struct node *member, struct startup_config *startup, const char **ret_reason)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    const struct join_wire wire = {.ask = wire_ask, .ctx = member};
    bool lives_on = host->waits && (sim->healed || !sim_chance(sim, 30));
    host->waits = false;
    if (lives_on) {
        report_down(member);
    } else {
        replacement_done(&host->replacement);
        replacement_init(&host->replacement, prng_next(&sim->prng));
        host->call.step = CALL_NONE;
    }
    startup->now_s = wall_s(sim);
    startup->replacement = &host->replacement;
    startup->join_wire = &wire;
    startup->may_ask = true;
    err e = startup_open(&member->life->boot, startup, ret_reason);
    startup->join_wire = NULL;
    host->waits = err_is(e, ERR_AGAIN);
    if (err_ok(e))
        opened(member, &member->life->boot);
    return e;
}

bool losses_excuse(const struct node *member, err e)
{
    if (!member->sim->losses)
        return member->suspect && err_is(e, ERR_AGAIN);
    /* The lists that it got may all have been older than its own addition. */
    return err_is(e, ERR_AGAIN) || (err_is(e, ERR_MEMBER_NOT_FOUND) && host_of(member)->is_lost);
}

void losses_end_process(const struct node *member)
{
    host_of(member)->waits = false;
}

bool losses_wants_vote(const struct node *member)
{
    return member->sim->losses && replacement_wants_vote(&host_of(member)->replacement);
}

uint64_t losses_replaced_id(const struct node *member)
{
    return host_of(member)->replacement.mark.old_id;
}

void losses_look(struct node *member)
{
    if (!member->sim->losses)
        return;
    if (host_of(member)->resyncs && !member_lacks_store(member)) {
        host_of(member)->resyncs = member->suspect = false;
        member->sim->counts->stores_renewed++;
    }
    /* The view is the core's own, and the file call may end the process. */
    replacement_finish(&host_of(member)->replacement, disk_fs(member->disk), DATA,
                       member_replica(member));
}

/* ---- losses ---------------------------------------------------------------------------------- */

static void flip_in_oldest_segment(struct node *member, const struct io_fs *fs, int dir,
                                   const char *name)
{
    struct sim *sim = member->sim;
    /* In the newest segment, rot behind the head may look like a torn write. */
    uint64_t offset = sim_below(sim, count_segments(member, LOG_DIR) > 1 ? 4096 : 40);
    uint8_t byte = 0;
    size_t len;
    int file;
    CHECK(err_ok(io_open(fs, dir, name, IO_READ | IO_WRITE, 0, &file)));
    CHECK(err_ok(io_read(fs, file, &byte, 1, offset, &len)));
    byte ^= (uint8_t)(1u << sim_below(sim, 8));
    CHECK(err_ok(io_write_bytes(fs, file, bytes_of(&byte, 1), offset)) &&
          err_ok(io_sync(fs, file)));
    io_close(fs, file);
    sim->counts->bit_flipped++;
}

static void damage_log(struct node *member, enum loss loss)
{
    const struct io_fs *fs = disk_fs(member->disk);
    AUTO(io_names_done) struct io_names names = {0};
    struct wal_name unused;
    int dir;
    CHECK(err_ok(io_open(fs, IO_CWD, LOG_DIR, IO_READ | IO_DIRECTORY, 0, &dir)));
    CHECK(err_ok(io_list(fs, dir, &names)));
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i].text;
        if (!wal_name_parse(name, &unused))
            continue;
        if (loss == LOSS_LOG_BIT) {
            flip_in_oldest_segment(member, fs, dir, name);
            break;
        }
        CHECK(err_ok(io_unlink(fs, dir, name)));
    }
    CHECK(err_ok(io_sync_dir(fs, dir)));
    io_close(fs, dir);
}

static void lose(struct node *member, enum loss loss)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    sim_say(sim, "m%u suffers loss %d", member->at, (int)loss);
    if (loss != LOSS_SCRUBBED)
        member_end(member, true);
    if (loss == LOSS_DISK) {
        disk_free(member->disk);
        member_disk_new(member);
        host->has_record = false;
        sim->counts->disk_lost++;
    } else if (loss == LOSS_STORE_BIT) {
        nemesis_rot(sim, member, ".seg", true);
    } else if (loss != LOSS_SCRUBBED) {
        damage_log(member, loss);
    }
    member->suspect = host->is_lost = true;
    host->segments = loss == LOSS_DISK || loss == LOSS_LOG ? 0 : 1;
}

void losses_write_doubt(struct node *member, enum replacement_step step, struct bytes caller_urls)
{
    CHECK(err_ok(replacement_doubt(&host_of(member)->replacement, step, disk_fs(member->disk), DATA,
                                   replica_view_get(member_replica(member)), caller_urls)));
}

static void write_doubt(void *member)
{
    losses_write_doubt(member, REPLACEMENT_LOST, BYTES_NONE);
}

static void check_majority_stays(const struct node *leaving)
{
    struct sim *sim = leaving->sim;
    const struct raft_id_set *voters = &roster_now(oracle_roster(sim->oracle))->voters;
    unsigned staying = 0;
    for (unsigned i = 0; i < sim->slots; i++)
        staying += raft_id_set_has(voters, sim->members[i]->id) && !sim->losses->hosts[i].has_left;
    if (staying <= voters->count / 2)
        sim_fail(sim, "m%u stops to be replaced, and no majority stays", leaving->at);
}

/* As the server, once its scrub has found what the start has not. */
static void scrub_finds(struct node *member)
{
    struct host *host = host_of(member);
    struct replica *replica = member_replica(member);
    if (host->damaged_life != member->life_number) {
        host->damaged_life = member->life_number;
        host->damaged_ms = member_ms(member);
        replica_set_files(replica, FILES_DAMAGED);
        member_wake(member);
    }
    if (host->has_record || replica_check_replaceable(replica).code ||
        !replica_may_stop_for_repair(replica, host->damaged_ms))
        return;
    host->has_left = true;
    check_majority_stays(member);
    if (member_inside(member, write_doubt, member))
        member_end(member, false);
}

/* As an operator who has checked the disk. */
static void delete_record(struct node *member)
{
    const struct io_fs *fs = disk_fs(member->disk);
    int dir;
    host_of(member)->has_record = false;
    CHECK(err_ok(io_open(fs, IO_CWD, DATA "/member", IO_READ | IO_DIRECTORY, 0, &dir)));
    CHECK(err_ok(io_unlink(fs, dir, REPAIR_RECORD_NAME)) && err_ok(io_sync_dir(fs, dir)));
    io_close(fs, dir);
}

/* Whether it is a voter that knows for good who the others are, and that all of them have run. */
static bool is_settled(struct node *member, const struct roster_config *config)
{
    if (member->state != MEMBER_UP || host_of(member)->resyncs ||
        member->durable.commit < config->index || !raft_id_set_has(&config->voters, member->id))
        return false;
    const struct membership *members = member_view_enter(member)->members;
    bool knows_all = membership_started_count(members) == config->voters.count;
    member_view_leave(member);
    return knows_all;
}

/* Never so many at once that the others are no majority, unless they all keep running. */
static void lose_some(struct sim *sim)
{
    const struct roster_config *config = roster_now(oracle_roster(sim->oracle));
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->losses->hosts[i].is_lost || !is_settled(sim->members[i], config))
            sim->losses->unsettled_us = sim->now_us;
    if (sim->now_us < sim->losses->unsettled_us + SETTLED_US || !sim_chance(sim, 100))
        return;
    if (damages_majority(sim)) {
        uint64_t first = sim_below(sim, sim->slots);
        for (unsigned i = 0; i <= sim->slots / 2; i++)
            lose(sim->members[(first + i) % sim->slots], LOSS_SCRUBBED);
        return;
    }
    for (unsigned i = 0; i < (sim->slots - 1) / 2; i++) {
        struct node *member = sim_member_any(sim);
        if (!host_of(member)->is_lost)
            lose(member, (enum loss)sim_below(sim, LOSS_COUNT));
    }
}

/* ---- the whole ------------------------------------------------------------------------------- */

void losses_run_claims(struct sim *sim)
{
    call_run(&sim->losses->strangers);
    for (unsigned i = 0; i < sim->slots; i++)
        call_run(&sim->losses->hosts[i].call);
}

void losses_event(struct sim *sim)
{
    losses_run_claims(sim);
    for (unsigned i = 0; i < sim->slots; i++) {
        struct host *host = &sim->losses->hosts[i];
        if (host->is_lost && host->has_record && sim->healed)
            delete_record(sim->members[i]);
        if (host->is_lost && member_runs(sim->members[i]))
            scrub_finds(sim->members[i]);
    }
    if (!sim->healed) {
        lose_some(sim);
        stranger_claims(sim);
    }
    sim_at(sim, sim->now_us + TICK_US, EVENT_OPERATOR, 0, 0, NULL);
}

void losses_probe(struct sim *sim)
{
    for (unsigned a = 0; a < sim->slots; a++) {
        for (unsigned b = 0; b < sim->slots; b++) {
            struct node *from = sim->members[a], *to = sim->members[b];
            if (!sim->linked[a][b] || !member_runs(from) || !member_runs(to))
                continue;
            const struct probe_report report = {
                PROBE_FILES, .files = replica_view_get(member_replica(to))->files};
            replica_peer_probed(member_replica(from), to->id, &report, member_ms(from));
        }
    }
}

void losses_check_last(struct sim *sim)
{
    const struct roster_config *config = roster_now(oracle_roster(sim->oracle));
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->losses->hosts[i].is_lost || sim->losses->hosts[i].resyncs ||
            !raft_id_set_has(&config->voters, sim->members[i]->id))
            sim_fail(sim, "m%u has not healed", i);
    if (config->voters.count != sim->slots || config->learners.count)
        sim_fail(sim, "the repairs have left a member behind that no host runs");
}

void losses_start(struct sim *sim)
{
    sim->losses = calloc(1, sizeof(*sim->losses));
    CHECK(sim->losses);
    for (unsigned i = 0; i < SIM_MEMBERS_MAX; i++)
        replacement_init(&sim->losses->hosts[i].replacement, 0);
    if (sim->plan.profile == PROFILE_losses)
        sim_at(sim, TICK_US, EVENT_OPERATOR, 0, 0, NULL);
}

void losses_free(struct sim *sim)
{
    for (unsigned i = 0; sim->losses && i < SIM_MEMBERS_MAX; i++)
        replacement_done(&sim->losses->hosts[i].replacement);
    free(sim->losses);
}
