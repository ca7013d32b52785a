/* Choices, with their reasons:
 *  - The alarm lifts with 2 % of the quota free, whatever the marks. Live keys may lie above
 *    both marks for good. It cannot flap by itself, because only writes of those 2 % raise it
 *    again.
 *  - Only a whole round can be futile, not one compaction. The older half may hold just live
 *    keys, and the newer one all the waste.
 *  - The v2 API keeps its own rule (v2/upkeep.c). Its clients cannot compact, so that rule is
 *    always on, and it counts changes instead of time. */
#include "base/array.h"
#include "base/bug.h"
#include "replica/replica_internal.h"

#define FUTILE_PERCENT 1
#define GROWTH_PERCENT 2  /* ends a pause */
#define FULL_PERCENT   98 /* with less space, the next few writes would raise the alarm again */
#define AMPLE_PERCENT  90 /* without the setting, nothing keeps the store from filling again */
#define PAUSE_MS       (UINT64_C(10) * 60 * 1000)
#define PAUSE_MS_MIN   UINT64_C(10000)
#define LIFT_AFTER_MS  10000
#define RAISE_AFTER_MS 3000 /* a client usually waits for 5 s */

static int64_t share_of_quota(const struct replica *self, unsigned percent)
{
    return self->settings.compaction.quota_bytes / 100 * percent;
}

static int64_t high_mark(const struct replica *self)
{
    return share_of_quota(self, self->settings.compaction.quota_percent);
}

static int64_t low_mark(const struct replica *self)
{
    return high_mark(self) / 8 * 7;
}

static int64_t in_use(const struct replica *self)
{
    return publish_in_use_bytes(self);
}

int64_t relief_free_bytes(const struct replica *self)
{
    return share_of_quota(self, FULL_PERCENT) - in_use(self);
}

static int64_t compacted(const struct replica *self)
{
    int64_t revision = mvcc_store_compact_revision(state_store(self->state));
    return revision > 0 ? revision : 0;
}

/* Includes the bytes that the sweep will mark once a slow reader has left. */
static uint64_t marked_bytes(const struct replica *self)
{
    const struct mvcc_store *store = state_store(self->state);
    return revlog_marked_bytes(mvcc_store_view(store)->log) +
           (uint64_t)mvcc_store_space(store).pinned_bytes;
}

/* --- the spared history ------------------------------------------------------------------ */

static void sample(struct replica *self)
{
    struct relief *relief = &self->relief;
    const unsigned most = COUNT(relief->samples);
    uint64_t step_ms = self->settings.compaction.keep_ms / RELIEF_STEPS + 1;
    if (relief->sample_count &&
        self->now_ms < relief->samples[relief->sample_count - 1].at_ms + step_ms)
        return;
    if (relief->sample_count == most)
        memmove(relief->samples, relief->samples + 1,
                --relief->sample_count * sizeof(relief->samples[0]));
    relief->samples[relief->sample_count++] =
        (struct relief_sample){self->now_ms, mvcc_store_revision(state_store(self->state))};
}

/* The newest revision that may be compacted; 0 if the samples are too young to tell. */
static int64_t newest_to_compact(const struct replica *self)
{
    const struct relief *relief = &self->relief;
    if (BUG(kept_history_compacted))
        return mvcc_store_revision(state_store(self->state));
    for (unsigned i = relief->sample_count; i-- > 0;)
        if (relief->samples[i].at_ms + self->settings.compaction.keep_ms <= self->now_ms)
            return relief->samples[i].revision;
    return BUG(young_samples_trusted) ? relief->samples[0].revision : 0;
}

/* --- rounds ------------------------------------------------------------------------------ */

/* During the alarm the store cannot grow, but the spared history ages. */
static bool is_paused(const struct replica *self, bool is_alarmed)
{
    const struct relief *relief = &self->relief;
    uint64_t keep_ms = self->settings.compaction.keep_ms, pause_ms = PAUSE_MS;
    if (is_alarmed && keep_ms < PAUSE_MS)
        pause_ms = keep_ms > PAUSE_MS_MIN ? keep_ms : PAUSE_MS_MIN;
    return relief->futile_ms && self->now_ms < relief->futile_ms + pause_ms &&
           in_use(self) < relief->futile_bytes + share_of_quota(self, GROWTH_PERCENT);
}

static bool is_due(const struct replica *self)
{
    if (in_use(self) < low_mark(self))
        return false;
    bool is_alarmed = state_alarm_is_raised(self->state, ALARM_NOSPACE);
    return (is_alarmed || in_use(self) >= high_mark(self)) && !is_paused(self, is_alarmed) &&
           newest_to_compact(self) > 0;
}

static void end_round(struct replica *self)
{
    struct relief *relief = &self->relief;
    int64_t freed_bytes = (int64_t)(marked_bytes(self) - relief->marked_bytes);
    const struct replica_act act = {.kind = ACT_COMPACTED,
                                    .revision = compacted(self),
                                    .freed_bytes = freed_bytes > 0 ? freed_bytes : 0,
                                    .in_use_bytes = in_use(self)};
    relief->in_round = false;
    if (act.revision > relief->from_revision)
        publish_act(self, act);
    bool is_futile =
        act.freed_bytes < share_of_quota(self, FUTILE_PERCENT) && in_use(self) >= low_mark(self);
    relief->futile_ms = is_futile ? self->now_ms : 0;
    relief->futile_bytes = in_use(self);
    if (is_futile && !relief->reported_full)
        publish_act(self,
                    (struct replica_act){.kind = ACT_STAYS_FULL, .in_use_bytes = in_use(self)});
    relief->reported_full |= is_futile;
}

static void step_round(struct replica *self)
{
    int64_t from = compacted(self), newest = newest_to_compact(self);
    int64_t half = from + (mvcc_store_revision(state_store(self->state)) - from + 1) / 2;
    int64_t revision = half < newest ? half : newest;
    if (revision <= from || in_use(self) < low_mark(self)) {
        end_round(self);
        return;
    }
    struct arena arena;
    arena_init(&arena, 256);
    cluster_propose_or_drop(self,
                            request_compaction(&arena, request_ids_take(self->ids, 1), revision));
    arena_done(&arena);
    self->relief.asked = revision;
    self->relief.asked_ms = self->now_ms;
}

static void compact(struct replica *self)
{
    struct relief *relief = &self->relief;
    relief->reported_full &= in_use(self) >= low_mark(self);
    if (relief->asked > compacted(self) &&
        self->now_ms < relief->asked_ms + request_timeout_ms(self))
        return;
    relief->asked = 0;
    if (!mvcc_store_is_accounted(state_store(self->state)))
        return;
    if (!leases_may_propose(self) || state_alarm_is_raised(self->state, ALARM_CORRUPT)) {
        relief->in_round = false;
        return;
    }
    if (!relief->in_round && is_due(self)) {
        relief->in_round = true;
        relief->marked_bytes = marked_bytes(self);
        relief->from_revision = compacted(self);
    }
    if (relief->in_round)
        step_round(self);
}

/* --- the alarm --------------------------------------------------------------------------- */

static void propose_alarm(struct replica *self, uint64_t member_id, bool raise)
{
    struct arena arena;
    arena_init(&arena, 256);
    cluster_propose_or_drop(self, request_alarm(&arena, request_ids_take(self->ids, 1), member_id,
                                                ALARM_NOSPACE, raise));
    arena_done(&arena);
}

/* The ID of a NOSPACE that names no member; 0: there is none. */
static uint64_t alarmed_stranger(const struct replica *self)
{
    const struct alarms *alarms = state_alarms(self->state);
    for (size_t i = 0; i < alarms->count; i++)
        if (alarms->items[i].type == ALARM_NOSPACE && alarms->items[i].member_id &&
            !membership_find(state_members(self->state), alarms->items[i].member_id))
            return alarms->items[i].member_id;
    return 0;
}

void relief_note_alarm(struct replica *self, struct bytes request)
{
    struct relief *relief = &self->relief;
    const struct alarms *alarms = state_alarms(self->state);
    bool had_manual_alarm = relief->has_manual_alarm;
    relief->has_manual_alarm = false;
    for (size_t i = 0; i < alarms->count; i++)
        if (alarms->items[i].type == ALARM_NOSPACE)
            relief->has_manual_alarm |=
                had_manual_alarm || (request_raises_no_space(request, alarms->items[i].member_id) &&
                                     !request_is_quota_alarm(request));
    if (!disk_alarm_is_raised(self, self->member_id))
        relief->alarm_cause = CAUSE_NONE;
    else if (request_raises_no_space(request, self->member_id) &&
             relief->alarm_cause != CAUSE_OTHER)
        relief->alarm_cause = request_is_quota_alarm(request) ? CAUSE_QUOTA : CAUSE_OTHER;
}

void relief_note_restore(struct replica *self)
{
    if (disk_alarm_is_raised(self, self->member_id))
        self->relief.alarm_cause = CAUSE_QUOTA;
}

static void wait_for_space(struct replica *self)
{
    const struct replica_compaction *settings = &self->settings.compaction;
    struct relief *relief = &self->relief;
    if (!settings->waits_for_space || in_use(self) < settings->quota_bytes ||
        state_alarm_is_raised(self->state, ALARM_NOSPACE)) {
        relief->raise_ms = 0;
        return;
    }
    if (!relief->raise_ms || decline_is_due(self)) /* its sweeps are behind, too */
        relief->raise_ms = self->now_ms + RAISE_AFTER_MS;
    if (self->now_ms < relief->raise_ms || list_empty(&self->proposals.without_space))
        return;
    propose_alarm(self, self->member_id, true);
    relief->raise_ms = self->now_ms + election_ms(self);
}

bool relief_holds_writes(const struct replica *self)
{
    return self->relief.raise_ms != 0;
}

/* Whose NOSPACE this member looks after; 0: nobody's. */
static uint64_t alarmed_member(const struct replica *self)
{
    bool is_own = disk_alarm_is_raised(self, self->member_id);
    bool relieves = self->settings.compaction.quota_percent != 0;
    if (!relieves && in_use(self) >= share_of_quota(self, AMPLE_PERCENT))
        return 0;
    if (is_own && (relieves || self->relief.alarm_cause == CAUSE_QUOTA))
        return self->member_id;
    return self->leading && (relieves || !self->relief.has_manual_alarm) ? alarmed_stranger(self)
                                                                         : 0;
}

static void lift_alarm(struct replica *self)
{
    struct relief *relief = &self->relief;
    if (relief->lifting_id && !disk_alarm_is_raised(self, relief->lifting_id)) {
        publish_act(self, (struct replica_act){.kind = ACT_LIFTED_ALARM,
                                               .member_id = relief->lifting_id,
                                               .in_use_bytes = in_use(self)});
        relief->lifting_id = 0;
    }
    uint64_t id = alarmed_member(self);
    if (!id || relief_free_bytes(self) <= 0 || disk_is_full(self) || barriers_is_behind(self)) {
        relief->lift_ms = relief->lifting_id = 0;
        return;
    }
    if (!relief->lift_ms)
        relief->lift_ms = self->now_ms + LIFT_AFTER_MS;
    if (self->now_ms < relief->lift_ms || self->leader == RAFT_NONE)
        return;
    propose_alarm(self, id, false);
    relief->lift_ms = self->now_ms + request_timeout_ms(self);
    relief->lifting_id = id;
}

void relief_run(struct replica *self)
{
    const struct replica_compaction *settings = &self->settings.compaction;
    if (settings->quota_bytes <= 0)
        return;
    if (settings->quota_percent) {
        sample(self);
        compact(self);
        wait_for_space(self);
    }
    lift_alarm(self);
}
