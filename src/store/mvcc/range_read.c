/* Reading the values of a range. Neighbouring keys lie far apart in the log, so a walk that missed
 * one value at a time would pay the disk's latency for each. */
#include "mvcc/range.h"

/* A walk looks at most so many times as far ahead as it has come, and not at all from its first
 * key, because its caller may stop early. */
#define AHEAD_FACTOR 4

struct ahead {
    const struct mvcc_range *range;
    const struct mvcc_view *view;
    struct mvcc_cursor at;
    uint64_t items_left;
};

static bool expect_next(void *ctx)
{
    struct ahead *self = ctx;
    if (!self->items_left || !mvcc_cursor_valid(&self->at))
        return false;
    if (self->range->descend)
        mvcc_cursor_prev(&self->at);
    else
        mvcc_cursor_next(&self->at);
    if (mvcc_range_is_past(self->range, &self->at))
        return false;
    struct mvcc_head head;
    struct mvcc_state state;
    bool found;
    mvcc_cursor_head(&self->at, &head);
    if (err_ok(mvcc_view_resolve(self->view, &head, self->range->seq, &state, &found, NULL)) &&
        found) {
        revlog_expect(self->view->log, state.seq);
        self->items_left--;
    }
    return true;
}

err mvcc_range_read(struct mvcc_range *self, const struct mvcc_view *view, uint64_t seq,
                    struct mvcc_record *ret_record)
{
    err e = mvcc_view_read(view, seq, ret_record, &self->fault);
    /* A paused walk has no cursor. It looks ahead at its next miss. */
    if (err_is(e, ERR_AGAIN) && self->view == view && self->given > 1) {
        bool is_limited = self->options.limit > 0 && self->options.target == MVCC_TARGET_KEY;
        uint64_t items_max = is_limited ? (uint64_t)self->options.limit : self->sorted_max;
        uint64_t left = items_max - self->given, far = AHEAD_FACTOR * self->given;
        struct ahead ahead = {self, view, self->at, left < far ? left : far};
        revlog_slice_look_ahead(expect_next, &ahead);
    }
    return e;
}
