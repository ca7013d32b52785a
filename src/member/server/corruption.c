/* Choices, with their reasons:
 *  - Only voters count in the majority of a corruption check. Absent replicas would otherwise
 *    prevent a verdict.
 *  - Without --corrupt-check-time, all keys are compared every ten minutes and soon after a
 *    member connects. etcd compares them only with that flag. A member that returns with
 *    different data is named within 15 s, and serves meanwhile. */
#include "server/corruption.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "datadir/remedy.h"
#include "mvcc/hash_job.h"
#include "server/hash_pace.h"
#include "state/alarms.h"
#include "state/ids.h"

#include <stdlib.h>

/* The delay between a mismatch and the second check. */
#define AGAIN_MS         2000
#define STAGE_ORDER      70
#define FIRST_TIMEOUT_MS 7000
/* A member that has not applied the revision yet is asked again after this delay, at most this
 * often. */
#define BEHIND_MS       500
#define BEHIND_ASKS_MAX 10
/* A full check runs CAME_MS after a member connects, but at most CAME_LOOKS_MAX times within
 * CAME_LOOKS_WITHIN ms, so that a flapping link does not keep all members hashing. */
#define CAME_MS           10000
#define CAME_LOOKS_MAX    3
#define CAME_LOOKS_WITHIN 180000
/* Below this cluster version, full checks run only on request. etcd reads all its data for each,
 * and its answer could raise no alarm. */
#define FULL_CHECK_VERSION ((struct cluster_version){3, 6})
/* A question's number is the check's number, followed by this many bits for the member's
 * position. */
#define NUMBER_BITS 8
static_assert(MEMBERS_MAX <= 1 << NUMBER_BITS, "a place fits");

/* Whether a member has reached other revisions than ours with the same entries. */
enum drift { DRIFT_NONE, DRIFT_BELOW, DRIFT_ABOVE };

/* One member's answer. Our own is the first. */
struct voice {
    uint64_t member_id;
    uint32_t hash;
    enum drift drift; /* other than DRIFT_NONE: the hash does not count */
    struct peer_progress progress;
    bool votes;      /* a learner counts in no majority */
    bool comparable; /* of the same revision and compact revision, or it drifts */
    bool may_differ; /* although its data are intact */
    bool behind;     /* to be asked again */
};

struct check {
    bool runs;
    bool hashes; /* our own hash is being made */
    bool full;
    bool second;
    bool first_of_all; /* before serving: nothing is raised */
    bool is_empty;     /* of a full check: no key is live at the revision */
    int64_t revision, compact_revision;
    int64_t asked_revision; /* 0: the present one */
    int64_t base_revision;  /* of the hash that our own went on from; 0: from scratch */
    struct mvcc_hash_job job;
    struct voice voices[MEMBERS_MAX + 1];
    unsigned voice_count;
    unsigned missing; /* answers that are still to come */
    unsigned behind_asks;
    uint64_t number;
};

struct served_job {
    struct list node;
    uint64_t number;
    struct mvcc_hash_job job;
};

struct corruption {
    struct hash_pace pace;
    struct corruption_config config;
    struct io_stage stage;
    struct io_timer compaction_timer, full_timer, again_timer, behind_timer, came_timer, lift_timer;
    struct list served;
    struct check check;
    struct mvcc_hash_base base; /* of the last hash of everything, asked for or for a check */
    bool leads;
    bool lifts;                             /* lift_timer runs */
    bool came;                              /* came_timer runs */
    uint64_t came_looks_ms[CAME_LOOKS_MAX]; /* when the last ones were; a ring */
    unsigned came_looks;
    int64_t logged_revision;
    int64_t agreed_revision;        /* of the newest compaction that all members agree on */
    uint64_t suspects[MEMBERS_MAX]; /* members that differed, until the second check ends */
    unsigned suspect_count;
};

static const struct replica_view *view_of(const struct corruption *self)
{
    return replica_view_get(self->config.replica); /* the core's own thread needs no guard */
}

/* ── What the voices say ────────────────────────────────────────────────────────────────────── */

static struct peer_progress own_progress(const struct corruption *self)
{
    return (struct peer_progress){replica_view_index(self->config.replica),
                                  view_of(self)->mvcc->revision};
}

/* Revisions never fall as entries are applied. So a member that has applied at least what we had
 * when we asked cannot be below that revision, and one that has applied at most what we have now
 * cannot be above this one. */
static enum drift drift_of(const struct corruption *self, struct peer_progress theirs)
{
    struct peer_progress asked = self->check.voices[0].progress, now = own_progress(self);
    if (!theirs.index)
        return DRIFT_NONE;
    if (theirs.index >= asked.index && theirs.revision < asked.revision)
        return DRIFT_BELOW;
    return theirs.index <= now.index && theirs.revision > now.revision ? DRIFT_ABOVE : DRIFT_NONE;
}

static bool agree(const struct voice *a, const struct voice *b)
{
    return a->drift == b->drift && (a->drift != DRIFT_NONE || a->hash == b->hash);
}

static unsigned count_agreeing(const struct check *check, const struct voice *with)
{
    unsigned count = 0;
    for (unsigned i = 0; i < check->voice_count; i++)
        count += check->voices[i].comparable && agree(&check->voices[i], with);
    return count;
}

static unsigned count_votes(const struct check *check, const struct voice *with)
{
    unsigned count = 0;
    for (unsigned i = 0; i < check->voice_count; i++)
        count +=
            check->voices[i].votes && check->voices[i].comparable && agree(&check->voices[i], with);
    return count;
}

static unsigned count_comparable(const struct check *check)
{
    unsigned count = 0;
    for (unsigned i = 0; i < check->voice_count; i++)
        count += check->voices[i].comparable;
    return count;
}

/* An answer that most voters agree with. */
static const struct voice *loudest(const struct check *check)
{
    const struct voice *best = &check->voices[0];
    for (unsigned i = 1; i < check->voice_count; i++)
        if (check->voices[i].comparable &&
            count_votes(check, &check->voices[i]) > count_votes(check, best))
            best = &check->voices[i];
    return best;
}

static bool is_suspect(const struct corruption *self, uint64_t member_id)
{
    for (unsigned i = 0; i < self->suspect_count; i++)
        if (self->suspects[i] == member_id)
            return true;
    return false;
}

static void announce(const struct check *check, const struct voice *odd, const struct voice *most,
                     const char *what)
{
    if (odd->drift != most->drift)
        LOGE(what, LOG_HEX("member-id", odd->member_id),
             LOG_INT("revision", odd->progress.revision),
             LOG_UINT("applied-index", odd->progress.index),
             LOG_INT("revision-of-others", most->progress.revision),
             LOG_UINT("applied-index-of-others", most->progress.index), LOG_PROBLEM("corrupt"));
    else
        LOGE(what, LOG_HEX("member-id", odd->member_id), LOG_INT("revision", check->revision),
             LOG_INT("compact-revision", check->compact_revision), LOG_UINT("hash", odd->hash),
             LOG_UINT("hash-of-others", most->hash), LOG_PROBLEM("corrupt"));
}

/* Whether this answer comes only from members that may hash in another way. */
static bool is_doubtful(const struct corruption *self, const struct voice *answer)
{
    const struct check *check = &self->check;
    if (check->full ? self->config.full_check_is_requested
                    : self->config.compaction_check_is_requested)
        return false;
    for (unsigned i = 0; i < check->voice_count; i++) {
        const struct voice *voice = &check->voices[i];
        if (voice->comparable && !voice->may_differ && agree(voice, answer))
            return false;
    }
    return true;
}

static void report_confirmed(struct corruption *self, const struct voice *odd,
                             const struct voice *most)
{
    if (alarms_has(view_of(self)->alarms, ALARM_CORRUPT, odd->member_id))
        return;
    if (is_doubtful(self, odd) || is_doubtful(self, most)) {
        announce(
            &self->check, odd, most,
            "a member's hash differs from that of the majority; raising no alarm, because etcd "
            "may hash in another way");
        return;
    }
    announce(&self->check, odd, most,
             "a member's data differ from those of the majority; raising the alarm CORRUPT");
    replica_raise_alarm(self->config.replica, odd->member_id, ALARM_CORRUPT);
    self->config.wake(self->config.ctx);
}

/* Called if the hashes differ. */
static void evaluate(struct corruption *self)
{
    struct check *check = &self->check;
    const struct voice *most = loudest(check);
    size_t majority = membership_voter_count(view_of(self)->members) / 2 + 1;
    bool decided = count_votes(check, most) >= majority;
    uint64_t odd[MEMBERS_MAX];
    unsigned odd_count = 0;
    for (unsigned i = 0; i < check->voice_count; i++) {
        const struct voice *voice = &check->voices[i];
        if (!voice->comparable || agree(voice, most))
            continue;
        bool is_confirmed = check->second && is_suspect(self, voice->member_id);
        if (is_confirmed && decided)
            report_confirmed(self, voice, most);
        else if (is_confirmed)
            announce(check, voice, most, "members' data differ, and none of them has a majority");
        else if (odd_count < MEMBERS_MAX)
            odd[odd_count++] = voice->member_id;
    }
    self->suspect_count = 0;
    if (check->second)
        return;
    memcpy(self->suspects, odd, odd_count * sizeof(odd[0]));
    self->suspect_count = odd_count;
    io_loop_timer_after(self->config.loop, &self->again_timer, AGAIN_MS);
}

static void check_end(struct corruption *self)
{
    struct check *check = &self->check;
    check->runs = false;
    if (check->first_of_all)
        return;
    if (view_of(self)->leader_id != self->config.member_id) {
        self->suspect_count = 0;
        return;
    }
    unsigned comparable = count_comparable(check);
    if (count_agreeing(check, &check->voices[0]) < comparable) {
        evaluate(self);
        return;
    }
    self->suspect_count = 0;
    if (check->full && comparable > 1)
        LOGI("finished corruption check", LOG_INT("revision", check->revision),
             LOG_INT("compact-revision", check->compact_revision),
             LOG_INT("went-on-from-revision", check->base_revision),
             LOG_UINT("hash", check->voices[0].hash), LOG_UINT("number-of-members", comparable));
    /* A member that has restarted has no hash of the compaction. It is asked again each time, and
     * the result without it is logged once. */
    bool is_complete = comparable >= view_of(self)->members->count;
    if (check->full || (!is_complete && self->logged_revision == check->revision))
        return;
    self->logged_revision = check->revision;
    if (is_complete)
        self->agreed_revision = check->revision;
    LOGI(is_complete ? "finished compaction hash check"
                     : "finished compaction hash check without some members",
         LOG_INT("revision", check->revision), LOG_INT("compact-revision", check->compact_revision),
         LOG_UINT("hash", check->voices[0].hash), LOG_UINT("number-of-members", comparable));
}

/* ── Asking ─────────────────────────────────────────────────────────────────────────────────── */

/* Called once our own hash is known. */
static void ask_others(struct corruption *self, uint32_t hash)
{
    struct check *check = &self->check;
    const struct membership *members = view_of(self)->members;
    check->voices[0] = (struct voice){.member_id = self->config.member_id,
                                      .hash = hash,
                                      .progress = own_progress(self),
                                      .votes = !view_of(self)->is_learner,
                                      .comparable = true};
    check->voice_count = 1;
    check->number++;
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].id != self->config.member_id)
            check->voices[check->voice_count++] = (struct voice){
                .member_id = members->members[i].id, .votes = !members->members[i].learner};
    check->missing = check->voice_count - 1;
    check->behind_asks = 0;
    if (check->missing == 0) {
        check_end(self);
        return;
    }
    uint64_t number = check->number << NUMBER_BITS;
    for (unsigned i = 1; i < check->voice_count && check->runs; i++)
        peers_ask_hash(self->config.peers, membership_find(members, check->voices[i].member_id),
                       check->asked_revision, number | i);
}

/* The member has not applied the revision yet, as is normal for a follower. */
static void ask_later(struct corruption *self, struct voice *voice)
{
    voice->behind = true;
    io_loop_timer_after(self->config.loop, &self->behind_timer, BEHIND_MS);
}

static void behind_due(void *ctx)
{
    struct corruption *self = ctx;
    struct check *check = &self->check;
    const struct membership *members = view_of(self)->members;
    check->behind_asks++;
    for (unsigned i = 1; i < check->voice_count && check->runs; i++) {
        struct voice *voice = &check->voices[i];
        uint64_t number = check->number << NUMBER_BITS | i;
        if (!voice->behind)
            continue;
        voice->behind = false;
        const struct member *member = membership_find(members, voice->member_id);
        if (member)
            peers_ask_hash(self->config.peers, member, check->asked_revision, number);
        else
            corruption_hash_answered(self, number, ERR_UNREACHABLE, &(struct peer_hash){0});
    }
}

/* etcd before 3.6 does not say which revision it hashed. If we named a revision, it hashed that
 * one. If we asked for its current one, it hashed at most the revision in its header. */
static bool is_comparable(const struct check *check, const struct peer_hash *hash)
{
    int64_t revision = hash->hash_revision;
    if (revision == 0)
        revision = check->asked_revision ? check->asked_revision : hash->revision;
    return hash->compact_revision == check->compact_revision && revision == check->revision;
}

static bool may_hash_otherwise(const struct check *check, const struct peer_hash *hash)
{
    bool is_etcd = hash->progress.index == 0, is_before_3_6 = hash->hash_revision == 0;
    return is_before_3_6 || (is_etcd && check->full && check->is_empty);
}

void corruption_hash_answered(struct corruption *self, uint64_t number, err error,
                              const struct peer_hash *hash)
{
    struct check *check = &self->check;
    unsigned place = number & ((1U << NUMBER_BITS) - 1);
    if (!check->runs || number >> NUMBER_BITS != check->number || place >= check->voice_count)
        return;
    struct voice *voice = &check->voices[place];
    voice->progress = hash->progress;
    voice->drift = drift_of(self, hash->progress);
    voice->comparable = voice->drift != DRIFT_NONE;
    if (!voice->comparable && err_is(error, ERR_FUTURE_REV) && check->full &&
        !check->first_of_all && check->behind_asks < BEHIND_ASKS_MAX) {
        ask_later(self, voice);
        return;
    }
    if (!voice->comparable && !err_ok(error))
        LOGI("a member's hash is not to be had", LOG_HEX("remote-peer-id", voice->member_id),
             LOG_INT("requested-revision", check->revision), LOG_ERR(error));
    if (err_ok(error) && is_comparable(check, hash)) {
        voice->comparable = true;
        voice->hash = hash->hash;
        voice->may_differ = may_hash_otherwise(check, hash);
    }
    if (--check->missing == 0)
        check_end(self);
}

/* A second check must hash from scratch on every member. So it asks for the first check's revision
 * again. If that is compacted by now, no member can continue a kept hash anyway. */
static void begin_full(struct corruption *self)
{
    struct check *check = &self->check;
    const struct mvcc_view *view = view_of(self)->mvcc;
    int64_t revision =
        check->second && check->revision > view->compact_revision ? check->revision : 0;
    if (check->second)
        mvcc_hash_base_done(&self->base);
    check->hashes =
        err_ok(mvcc_hash_job_begin_on(&check->job, view, revision, &self->base, self->config.pins,
                                      io_loop_now_ms(self->config.loop)));
    check->runs = check->hashes;
    if (!check->runs)
        return;
    check->revision = check->job.hash.hash_revision;
    check->compact_revision = check->job.hash.compact_revision;
    check->base_revision = check->job.hash.base_revision;
    if (revision == 0)
        check->is_empty = !mvcc_root_count(view->root, &(struct mvcc_span){.kind = MVCC_SPAN_FROM});
    /* Do not name the compacted revision. Others could answer with the hash that the compaction
     * stored, which is a different one. */
    bool at_compaction = check->revision == check->compact_revision && !check->first_of_all;
    check->asked_revision = at_compaction ? 0 : check->revision;
    io_loop_wake(self->config.loop);
}

/* Checks the newest compaction that the members have not agreed on yet. */
static void begin_compaction(struct corruption *self)
{
    struct check *check = &self->check;
    const struct mvcc_view *view = view_of(self)->mvcc;
    const struct mvcc_compact_hash *newest = NULL;
    for (unsigned i = 0; i < view->hash_count; i++)
        if (view->hashes[i].revision > self->agreed_revision && !view->hashes[i].is_ambiguous &&
            (!newest || view->hashes[i].revision > newest->revision))
            newest = &view->hashes[i];
    if (!newest)
        return;
    check->runs = true;
    check->revision = newest->revision;
    check->compact_revision = newest->compact_revision;
    check->asked_revision = newest->revision;
    ask_others(self, newest->hash);
}

static bool is_busy(const struct corruption *self)
{
    return self->check.runs || self->suspect_count;
}

/* A pending second check takes precedence over all others. */
static void begin(struct corruption *self, bool full, bool second)
{
    struct check *check = &self->check;
    const struct replica_view *view = view_of(self);
    if (check->runs || (self->suspect_count && !second) ||
        view->leader_id != self->config.member_id || view->members->count < 2)
        return;
    if (full && !self->config.full_check_is_requested &&
        cluster_version_compare(view->version, FULL_CHECK_VERSION) < 0)
        return;
    check->full = full;
    check->second = second;
    if (full)
        begin_full(self);
    else
        begin_compaction(self);
}

/* ── When ───────────────────────────────────────────────────────────────────────────────────── */

static void compaction_due(void *ctx)
{
    struct corruption *self = ctx;
    begin(self, false, false);
    io_loop_timer_after(self->config.loop, &self->compaction_timer,
                        self->config.compaction_check_ms);
}

static void full_next(struct corruption *self, uint64_t after_ms)
{
    io_loop_timer_after(self->config.loop, &self->full_timer, after_ms);
}

static void full_due(void *ctx)
{
    struct corruption *self = ctx;
    uint64_t period_ms = self->config.full_check_ms;
    bool busy = is_busy(self);
    begin(self, true, false);
    full_next(self, busy && period_ms > AGAIN_MS ? AGAIN_MS : period_ms);
}

/* A member has connected. Check soon, to find a state that was damaged while it was away. */
static void look_soon(struct corruption *self)
{
    if (self->came || !self->config.full_check_ms)
        return;
    uint64_t due_ms = io_loop_now_ms(self->config.loop) + CAME_MS;
    uint64_t oldest_ms = self->came_looks_ms[self->came_looks % CAME_LOOKS_MAX];
    if (oldest_ms && oldest_ms + CAME_LOOKS_WITHIN > due_ms)
        due_ms = oldest_ms + CAME_LOOKS_WITHIN;
    self->came = true;
    io_loop_timer_at(self->config.loop, &self->came_timer, due_ms);
}

static void came_due(void *ctx)
{
    struct corruption *self = ctx;
    if (is_busy(self)) {
        io_loop_timer_after(self->config.loop, &self->came_timer, AGAIN_MS);
        return;
    }
    self->came = false;
    begin(self, true, false);
    if (!self->check.runs)
        return;
    self->came_looks_ms[self->came_looks++ % CAME_LOOKS_MAX] = io_loop_now_ms(self->config.loop);
    full_next(self, self->config.full_check_ms);
}

void corruption_member_came(struct corruption *self)
{
    if (self->leads)
        look_soon(self);
}

/* A removed member that an alarm CORRUPT still names; 0 if there is none. */
static uint64_t removed_with_alarm(const struct replica_view *view)
{
    for (size_t i = 0; i < view->alarms->count; i++) {
        const struct alarm *alarm = &view->alarms->items[i];
        if (alarm->type == ALARM_CORRUPT && membership_was_removed(view->members, alarm->member_id))
            return alarm->member_id;
    }
    return 0;
}

static void lift_due(void *ctx)
{
    struct corruption *self = ctx;
    uint64_t member_id = removed_with_alarm(view_of(self));
    self->lifts = self->leads && member_id;
    if (!self->lifts)
        return;
    LOGI("lifting the alarm CORRUPT, because its member was removed",
         LOG_HEX("member-id", member_id));
    replica_lift_alarm(self->config.replica, member_id, ALARM_CORRUPT);
    self->config.wake(self->config.ctx);
    look_soon(self);
    io_loop_timer_after(self->config.loop, &self->lift_timer, AGAIN_MS);
}

void corruption_view_changed(struct corruption *self)
{
    bool leads = view_of(self)->leader_id == self->config.member_id;
    if (leads && !self->leads)
        look_soon(self);
    self->leads = leads;
    if (leads && !self->lifts && removed_with_alarm(view_of(self))) {
        self->lifts = true;
        io_loop_timer_after(self->config.loop, &self->lift_timer, 0);
    }
}

static void again_due(void *ctx)
{
    struct corruption *self = ctx;
    begin(self, self->check.full, true);
    if (!self->check.runs)
        self->suspect_count = 0; /* we no longer lead, or there is nothing to check */
}

/* ── Hashing ────────────────────────────────────────────────────────────────────────────────── */

/* Such a hash is withheld, because a leader that runs etcd raises CORRUPT at any difference. */
static bool is_ambiguous(const struct mvcc_view *view, int64_t revision)
{
    for (unsigned i = 0; revision > 0 && i < view->hash_count; i++)
        if (view->hashes[i].revision == revision)
            return view->hashes[i].is_ambiguous;
    return false;
}

void corruption_hash_asked(struct corruption *self, uint64_t number, int64_t revision)
{
    const struct mvcc_view *view = view_of(self)->mvcc;
    struct served_job *served = calloc(1, sizeof(*served));
    CHECK(served);
    served->number = number;
    err e = is_ambiguous(view, revision)
                ? ERR_COMPACTED
                : mvcc_hash_job_begin_on(&served->job, view, revision, &self->base,
                                         self->config.pins, io_loop_now_ms(self->config.loop));
    if (!err_ok(e)) {
        free(served);
        peers_hash_reply(self->config.peers, number, e,
                         &(struct peer_hash){.progress = own_progress(self)});
        return;
    }
    list_push(&self->served, &served->node);
    io_loop_wake(self->config.loop);
}

static void served_free(struct served_job *self)
{
    mvcc_hash_job_done(&self->job);
    list_remove(&self->node);
    free(self);
}

static void run_served(struct corruption *self, struct served_job *served)
{
    bool done = false;
    err e = mvcc_hash_job_run(&served->job, view_of(self)->mvcc, self->config.reader,
                              io_loop_now_ms(self->config.loop), &done);
    if (err_ok(e) && !done)
        return;
    const struct mvcc_hash *hash = &served->job.hash;
    const struct peer_hash answer = {.revision = served->job.revision,
                                     .hash = hash->hash,
                                     .compact_revision = hash->compact_revision,
                                     .hash_revision = hash->hash_revision,
                                     .progress = own_progress(self)};
    if (err_ok(e))
        mvcc_hash_leave(&served->job.hash, &self->base);
    peers_hash_reply(self->config.peers, served->number, e, &answer);
    served_free(served);
}

static void run_own(struct corruption *self)
{
    struct check *check = &self->check;
    bool done = false;
    err e = mvcc_hash_job_run(&check->job, view_of(self)->mvcc, self->config.reader,
                              io_loop_now_ms(self->config.loop), &done);
    if (err_ok(e) && !done)
        return;
    uint32_t hash = check->job.hash.hash;
    check->hashes = false;
    if (err_ok(e))
        mvcc_hash_leave(&check->job.hash, &self->base);
    mvcc_hash_job_done(&check->job);
    if (err_ok(e)) {
        ask_others(self, hash);
        return;
    }
    check->runs = false;
    self->suspect_count = 0;
}

static bool has_hash_to_run(const struct corruption *self)
{
    return (!list_empty(&self->served) || self->check.hashes) &&
           !revlog_reader_is_waiting(self->config.reader);
}

static bool run(void *ctx)
{
    struct corruption *self = ctx;
    const struct revlog_reader *reader = self->config.reader;
    if (!has_hash_to_run(self))
        return false;
    const struct replica_view *view = view_of(self);
    uint64_t begin_ns = clock_mono_ns();
    if (!hash_pace_allows(&self->pace, begin_ns, view->commit_index > view->applied_index))
        return true;
    if (!list_empty(&self->served))
        run_served(self, LIST_ENTRY(self->served.next, struct served_job, node));
    if (self->check.hashes && !revlog_reader_is_waiting(reader))
        run_own(self);
    hash_pace_note_slice(&self->pace, begin_ns, clock_mono_ns());
    return has_hash_to_run(self);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

struct corruption *corruption_new(const struct corruption_config *config)
{
    struct corruption *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    list_init(&self->served);
    io_timer_init(&self->compaction_timer, compaction_due, self);
    io_timer_init(&self->full_timer, full_due, self);
    io_timer_init(&self->again_timer, again_due, self);
    io_timer_init(&self->behind_timer, behind_due, self);
    io_timer_init(&self->came_timer, came_due, self);
    io_timer_init(&self->lift_timer, lift_due, self);
    self->stage = (struct io_stage){.order = STAGE_ORDER, .run = run, .ctx = self};
    list_init(&self->stage.node);
    io_loop_stage_add(config->loop, &self->stage);
    return self;
}

void corruption_free(struct corruption *self)
{
    if (!self)
        return;
    struct list *node;
    while ((node = list_pop(&self->served)))
        served_free(LIST_ENTRY(node, struct served_job, node));
    mvcc_hash_job_done(&self->check.job);
    mvcc_hash_base_done(&self->base);
    io_loop_timer_stop(self->config.loop, &self->compaction_timer);
    io_loop_timer_stop(self->config.loop, &self->full_timer);
    io_loop_timer_stop(self->config.loop, &self->again_timer);
    io_loop_timer_stop(self->config.loop, &self->behind_timer);
    io_loop_timer_stop(self->config.loop, &self->came_timer);
    io_loop_timer_stop(self->config.loop, &self->lift_timer);
    io_loop_stage_remove(self->config.loop, &self->stage);
    free(self);
}

void corruption_start(struct corruption *self)
{
    if (self->config.compaction_check_ms)
        io_loop_timer_after(self->config.loop, &self->compaction_timer,
                            self->config.compaction_check_ms);
    if (self->config.full_check_ms)
        full_next(self, self->config.full_check_ms);
}

err corruption_check_first(struct corruption *self)
{
    struct check *check = &self->check;
    io_loop_refresh(self->config.loop);
    uint64_t until_ms = io_loop_now_ms(self->config.loop) + FIRST_TIMEOUT_MS;
    LOGI("starting initial corruption check", LOG_HEX("local-member-id", self->config.member_id),
         LOG_NS("timeout", (int64_t)FIRST_TIMEOUT_MS * 1000000));
    *check = (struct check){.full = true, .first_of_all = true};
    begin_full(self);
    while (check->runs && (check->hashes || io_loop_now_ms(self->config.loop) < until_ms))
        io_loop_run_once(self->config.loop, 50);
    check->runs = check->first_of_all = false;
    unsigned same = count_agreeing(check, &check->voices[0]); /* itself among them */
    unsigned comparable = count_comparable(check);
    if (comparable == 0)
        return ERR_LIMIT; /* no hash of its own */
    for (unsigned i = 1; i < check->voice_count; i++)
        if (check->voices[i].comparable && !agree(&check->voices[i], &check->voices[0]))
            LOGW("found different hash values from remote peer",
                 LOG_HEX("local-member-id", self->config.member_id),
                 LOG_INT("local-member-revision", check->revision),
                 LOG_INT("local-member-compact-revision", check->compact_revision),
                 LOG_UINT("local-member-hash", check->voices[0].hash),
                 LOG_HEX("remote-peer-id", check->voices[i].member_id),
                 LOG_UINT("remote-peer-hash", check->voices[i].hash),
                 LOG_INT("remote-peer-revision", check->voices[i].progress.revision),
                 LOG_PROBLEM("corrupt"));
    if (comparable - same > same - 1) {
        LOGE("this member's data differ from those of most others",
             LOG_STR("way-out",
                     "keep a copy of its directories, because the others may be the ones that have "
                     "lost data; then " REMEDY_REPLACE),
             LOG_PROBLEM("corrupt"));
        return ERR_CORRUPT;
    }
    LOGI("initial corruption checking passed; no corruption",
         LOG_HEX("local-member-id", self->config.member_id),
         LOG_UINT("number-of-peers-compared", comparable - 1));
    return OK;
}
