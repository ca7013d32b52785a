/* An operator writes to a cluster with default settings, or in every third seed with
 * --auto-repair=all. Now and then any members lose their disks or get older copies of them, often
 * while the others are down. So they found the cluster again, or go on from an earlier point.
 * Whoever exits is started again, without end. Some clusters have grown from one member. Crashes,
 * cuts and pauses go on throughout. No member is told what has happened to its disk. This can lose
 * acknowledged writes, so the usual clients and checkers do not run.
 *
 * Each write has a value of its own and nothing is compacted, so two members hold one history if
 * their hashes agree at the lower revision. No check relies on what members say of their histories.
 *
 *  1. no verdict falls before a disk was touched;
 *  2. a member that has recorded the loss of its cluster never runs again with that disk and ID;
 *  3. a member that has met another history keeps its own, and a successor keeps the old store;
 *  4. in the end, any two members that hold different histories refuse each other. */
#include "histories.h"

#include "base/check.h"
#include "datadir/evidence.h"
#include "io/dir.h"
#include "losses.h"
#include "member_internal.h"

#include <stdlib.h>

#define STEP_US (100 * MS)

struct host {
    struct disk *copy;
    const char *url;            /* the list that a change of members borrows */
    const char *caller_url;     /* of the member that has proved a loss */
    enum replacement_step step; /* that it records */
    bool is_touched, is_out;
    int64_t kept_revision; /* what it held when it first met another history; 0: none */
    uint32_t kept_hash;
};

struct histories {
    struct host hosts[SIM_FOUNDERS_MAX];
    uint64_t tokens;
    unsigned losses_left;
    bool is_touched;
};

static struct host *host_of(const struct node *member)
{
    return &member->sim->histories->hosts[member->at];
}

/* ---- the server's part ----------------------------------------------------------------------- */

static bool keeps_old_store(struct node *member)
{
    struct arena *arena = &member->life->boot.arena;
    const char *kept = evidence_path(arena, "/data", losses_replaced_id(member));
    return err_ok(io_dir_find(disk_fs(member->disk), arena_printf(arena, "%s/store", kept)));
}

err histories_open(struct node *member, struct startup_config *startup, const char **ret_reason)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    TRY(losses_open(member, startup, ret_reason));
    uint64_t id = member->life->boot.member_id;
    if (host->is_out && id == member->id)
        sim_fail(sim, "m%u runs again, although it knows that it has forgotten", member->at);
    if (id == member->id || !host->is_touched || !sim->plan.replaces)
        return OK;
    if ((host->is_out || host->kept_revision) && !keeps_old_store(member))
        sim_fail(sim, "m%u is replaced, and its history is deleted", member->at);
    sim->counts->self_replaced += losses_replaced_id(member) != 0;
    member->id = id;
    host->is_out = false;
    host->kept_revision = 0;
    return OK;
}

bool histories_excuse(const struct node *member)
{
    return member->sim->histories && (host_of(member)->is_touched || host_of(member)->is_out);
}

static void record_loss(void *ctx)
{
    struct node *member = ctx;
    struct host *host = host_of(member);
    losses_write_doubt(member, host->step, bytes_str(host->caller_url));
    host->is_out = host->step == REPLACEMENT_LOST;
    member->sim->counts->losses_proved++;
}

void histories_checked(struct node *member, const struct node *peer, enum replica_verdict verdict)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    if (!sim->histories->is_touched)
        sim_fail(sim, "m%u has verdict %d in a healthy cluster", member->at, (int)verdict);
    if (verdict != VERDICT_OTHER_HISTORY) {
        host->caller_url = peer->url;
        sim_say(sim, "m%u has forgotten something, as m%u shows", member->at, peer->at);
        if (!host->is_touched)
            sim_fail(sim, "m%u takes itself for an older copy, and is none", member->at);
        host->step = verdict == VERDICT_ROLLED_BACK ? REPLACEMENT_DOUBTED : REPLACEMENT_LOST;
        if (verdict == VERDICT_FORMER_LEADER ||
            (member_inside(member, record_loss, member) && host->is_out))
            member_end(member, sim_chance(sim, 500));
    } else if (!host->kept_revision) {
        host->kept_revision = member_revision(member);
        host->kept_hash = member_hash(member, host->kept_revision);
        sim_say(sim, "m%u at revision %lld meets the history of m%u", member->at,
                (long long)host->kept_revision, peer->at);
        sim->counts->histories_met++;
    }
}

/* ---- the operator ---------------------------------------------------------------------------- */

/* Adds the next member. False once all are there. */
static bool grow(struct sim *sim, struct node *asked)
{
    for (unsigned i = 1; i < sim->plan.members; i++) {
        struct node *next = sim->members[i];
        if (next->state != MEMBER_ABSENT)
            continue;
        host_of(next)->url = next->url;
        const struct member_change change = {
            MEMBER_ADD, {.id = next->id, .name = "", .peer_urls = {&host_of(next)->url, 1}}};
        if (member_reaches(asked, next->id)) {
            next->state = MEMBER_DOWN;
            sim_at(sim, sim->now_us, EVENT_BOOT, i, 0, NULL);
        } else {
            member_change(asked, ++sim->histories->tokens, &change);
        }
        return true;
    }
    return false;
}

static void copy_disks(struct sim *sim)
{
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct host *host = host_of(sim->members[i]);
        if (host->copy && sim->options.seed % 4 == 1 && sim_chance(sim, 500))
            continue; /* so that the copies are of different moments */
        if (host->copy)
            disk_free(host->copy);
        host->copy = member_disk_copy(sim->members[i]);
    }
}

static void lose_disk(struct node *member, bool takes_copy)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    member_end(member, false);
    disk_free(member->disk);
    member->disk = takes_copy ? TAKE(host->copy) : NULL;
    sim_say(sim, "m%u is %s", member->at, member->disk ? "rolled back" : "emptied");
    if (!member->disk)
        member_disk_new(member);
    member->reopens = host->is_out = false;
    host->kept_revision = 0;
    host->is_touched = sim->histories->is_touched = true;
    sim->counts->disk_lost++;
}

static void lose_disks(struct sim *sim)
{
    bool takes_copies = sim_chance(sim, 500), others_go_away = sim_chance(sim, 700);
    sim->histories->losses_left--;
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        if (sim_chance(sim, sim->plan.replaces ? 400 : 600)) { /* a replacement needs a majority */
            lose_disk(member, takes_copies);
        } else if (others_go_away) {
            member_end(member, sim_chance(sim, 500));
            member->away_until_us = sim->now_us + sim_below(sim, 10 * SECOND);
        }
    }
}

/* ---- checks ---------------------------------------------------------------------------------- */

static void check_kept(struct node *member)
{
    const struct host *host = host_of(member);
    if (host->kept_revision && member_revision(member) >= host->kept_revision &&
        member_hash(member, host->kept_revision) != host->kept_hash)
        sim_fail(member->sim, "m%u has met another history, and lost its own", member->at);
}

static bool hold_one_history(struct node *a, struct node *b)
{
    int64_t revision = member_revision(member_revision(a) < member_revision(b) ? a : b);
    return member_hash(a, revision) == member_hash(b, revision);
}

void histories_check_last(struct sim *sim)
{
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *a = sim->members[i];
        if (a->state != MEMBER_UP)
            continue;
        check_kept(a);
        for (unsigned j = 0; j < sim->plan.members; j++) {
            struct node *b = sim->members[j];
            if (b->state == MEMBER_UP && member_reaches(a, b->id) && !a->life->shuns[j] &&
                !hold_one_history(a, b))
                sim_fail(sim, "m%u and m%u hold different histories, and do not say so", i, j);
        }
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

void histories_event(struct sim *sim)
{
    struct node *member = sim_member_any(sim);
    if (sim->healed && sim->now_us > sim->healed_us + sim->plan.calm_us * 3 / 4)
        return;
    sim_at(sim, sim->now_us + sim_around(sim, STEP_US), EVENT_OPERATOR, 0, 0, NULL);
    losses_run_claims(sim);
    if (!member_runs(member))
        return;
    check_kept(member);
    member_put_unique(member, ++sim->histories->tokens);
    if (sim_chance(sim, 30))
        copy_disks(sim);
    else if (!grow(sim, member) && !sim->healed && sim->histories->losses_left &&
             member_revision(member) > 1 && sim_chance(sim, 30))
        lose_disks(sim);
}

void histories_plan(struct sim *sim)
{
    restores_plan(sim);
    sim->plan.grows = sim_chance(sim, 300);
    sim->plan.replaces = sim->options.seed % 3 == 2;
    sim->plan.strict_reconfig = false;
}

void histories_start(struct sim *sim)
{
    sim->histories = calloc(1, sizeof(*sim->histories));
    CHECK(sim->histories);
    sim->histories->losses_left = 1 + (unsigned)sim_below(sim, 3);
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        if (i && sim->plan.grows) {
            member->state = MEMBER_ABSENT;
            member->joins = true;
            member->id = i;
        }
    }
    sim_at(sim, SECOND, EVENT_OPERATOR, 0, 0, NULL);
}

void histories_free(struct sim *sim)
{
    for (unsigned i = 0; sim->histories && i < sim->plan.members; i++) {
        struct host *host = &sim->histories->hosts[i];
        if (host->copy)
            disk_free(host->copy);
    }
    free(sim->histories);
}
