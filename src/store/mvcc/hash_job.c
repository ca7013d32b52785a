#include "mvcc/hash_job.h"

#include "base/budget.h"

#include <sys/param.h>

#define SLICE_ROWS      5000
#define VALUE_BYTES_MAX ((uint64_t)256 << 20)
/* Finding a value that is not in memory takes a system call. It counts as this many rows, and each
 * value as this many bytes more. */
#define COLD_COST        8
#define VALUE_BYTES_MORE 256
/* Cold values lie together. So after each in a row, twice as many are skipped without a look. */
#define UNASKED_MAX 255U

static bool core_skips(void *ctx, const struct mvcc_view *view, const struct revlog_row *row,
                       unsigned *budget)
{
    struct mvcc_hash_job *self = ctx;
    if (self->value_bytes >= VALUE_BYTES_MAX)
        return true;
    self->value_bytes += (uint64_t)row->blob_bytes + VALUE_BYTES_MORE;
    if (self->unasked_left > 0) {
        self->unasked_left--;
        return true;
    }
    if (revlog_is_resident(view->log, row->seq, self->now_ms)) {
        self->unasked_next = 0;
        return false;
    }
    self->unasked_left = self->unasked_next;
    self->unasked_next = MIN(2 * self->unasked_next + 1, UNASKED_MAX);
    budget_spend(budget, COLD_COST);
    return true;
}

static void take_pin(struct mvcc_hash_job *self, struct mvcc_pins *pins, uint64_t now_ms)
{
    self->pins = pins;
    mvcc_pin_take(pins, self->hash.pin_seq, now_ms, &self->pin);
}

err mvcc_hash_job_begin(struct mvcc_hash_job *self, const struct mvcc_view *view, int64_t revision,
                        struct mvcc_pins *pins, uint64_t now_ms)
{
    *self = (struct mvcc_hash_job){.revision = view->revision};
    TRY(mvcc_hash_begin(&self->hash, view, revision));
    take_pin(self, pins, now_ms);
    return OK;
}

err mvcc_hash_job_begin_on(struct mvcc_hash_job *self, const struct mvcc_view *view,
                           int64_t revision, struct mvcc_hash_base *base, struct mvcc_pins *pins,
                           uint64_t now_ms)
{
    *self = (struct mvcc_hash_job){.revision = view->revision};
    TRY(mvcc_hash_begin_on(&self->hash, view, revision, base));
    self->hash.filter = (struct mvcc_hash_filter){core_skips, self};
    take_pin(self, pins, now_ms);
    return OK;
}

void mvcc_hash_job_begin_all(struct mvcc_hash_job *self, const struct mvcc_view *view,
                             struct mvcc_pins *pins, uint64_t now_ms)
{
    *self = (struct mvcc_hash_job){.revision = view->revision};
    mvcc_hash_begin_all(&self->hash, view);
    take_pin(self, pins, now_ms);
}

err mvcc_hash_job_run(struct mvcc_hash_job *self, const struct mvcc_view *view,
                      struct revlog_reader *reader, uint64_t now_ms, bool *ret_done)
{
    unsigned budget = SLICE_ROWS;
    self->now_ms = now_ms;
    TRY(mvcc_pin_touch(&self->pin, now_ms));
    struct revlog_slice slice;
    *ret_done = false;
    revlog_slice_begin(&slice, reader, view->log, &budget, now_ms);
    return revlog_slice_end(&slice, mvcc_hash_run(&self->hash, view, &budget, ret_done));
}

void mvcc_hash_job_done(struct mvcc_hash_job *self)
{
    if (!self->pins)
        return;
    mvcc_hash_done(&self->hash);
    mvcc_pin_drop(self->pins, &self->pin);
    self->pins = NULL;
}
