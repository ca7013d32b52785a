#include "api/watch_bell.h"

#include "mvcc/view.h"
#include "revlog/revlog.h"

/* Of one view. More changes are worth a wake-up, and the core has no time to look at them. */
#define LOOKED_AT_MAX 8
/* The hub reads what it has slept through before it delivers the next event. */
#define SLEPT_THROUGH_MAX 64

static bool may_be_watched(const struct watch_bell *self, const struct mvcc_view *view,
                           uint64_t seq)
{
    struct mvcc_record record;
    struct bytes key;
    if (!err_ok(revlog_peek(view->log, seq, &record, NULL)))
        return true;
    if (record.bucket != MVCC_BUCKET_KEY)
        return false;
    return !err_ok(mvcc_record_key(&record, &key)) || watch_interest_may_hold(&self->interest, key);
}

static bool has_changes(const struct watch_bell *self, const struct mvcc_view *view)
{
    if (view->seq - self->seen_seq > LOOKED_AT_MAX ||
        view->seq - self->rung_seq > SLEPT_THROUGH_MAX)
        return true;
    for (uint64_t seq = self->seen_seq + 1; seq <= view->seq; seq++)
        if (may_be_watched(self, view, seq))
            return true;
    return false;
}

static bool is_sick(const struct replica_view *view)
{
    return view->disk_full || view->disk_stalled;
}

/* A compaction has no events, but it waits for the hub's pin. */
static bool has_other_news(const struct watch_bell *self, const struct replica_view *view)
{
    return self->rung_compact != view->mvcc->compact_revision ||
           self->rung_cancelled != view->mvcc->cancelled_seq ||
           self->rung_leader != view->leader_id ||
           self->rung_auth != auth_view_stamp(&view->auth) || self->rung_sick || is_sick(view);
}

bool watch_bell_rings(struct watch_bell *self, const struct replica_view *view)
{
    atomic_thread_fence(memory_order_seq_cst);
    if (!atomic_load_explicit(&self->wanted, memory_order_relaxed)) {
        /* The front may take this view by itself, so the next one can be news even if it has the
         * leader of the last ring. */
        self->has_rung = false;
        return false;
    }
    bool rings = !self->has_rung || has_other_news(self, view) || has_changes(self, view->mvcc);
    self->seen_seq = view->mvcc->seq;
    if (!rings)
        return false;
    self->has_rung = true;
    self->rung_sick = is_sick(view);
    self->rung_seq = view->mvcc->seq;
    self->rung_compact = view->mvcc->compact_revision;
    self->rung_cancelled = view->mvcc->cancelled_seq;
    self->rung_auth = auth_view_stamp(&view->auth);
    self->rung_leader = view->leader_id;
    return true;
}

void watch_bell_enter_store(struct watch_bell *self)
{
    self->has_rung = false;
}
