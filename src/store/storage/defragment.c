/* An explicit defragmentation: afterwards no segment holds a value that was marked dead before it
 * began, because people delete leaked secrets that way. It is a series of ordinary cleanings.
 *
 *  - Each segment is rewritten once at most, so it ends although compactions go on.
 *  - Cleanings that are due anyway come first, and then the segments with the most waste. So a
 *    tight disk gets space back before the rewrites that free little, and writers do not fill it.
 *    It therefore waits for as long as the disk cannot keep up with those cleanings.
 *  - Each result replaces its input before the next begins, so it needs space for one segment. */
#include "storage/storage_internal.h"

#define DEAD_PERCENT 5 /* of a segment without dead values */

/* Sealing must not take the last spare of a full disk, because cleaning may need it. */
static err seal(struct storage_store *self)
{
    if (self->disk_full && self->spare_count == 1)
        return ERR_DISK_FULL;
    return store_roll(self, 0, &self->frame);
}

/* On a full disk the pending writes may wait for the space that this frees. */
bool store_defragment_may_begin(const struct storage_store *self)
{
    return self->defragment.wanted && (!store_wants_write(self) || self->disk_full);
}

void store_defragment_begin(struct storage_store *self)
{
    if (self->is_open && self->writer.rows > 0 && !store_wants_write(self))
        (void)seal(self); /* store_defragment_reach tries again */
    self->defragment = (struct store_defragment){
        .runs = true, .number = self->defragment.number + 1, .last_seq = self->written_seq};
    self->clean.due = true;
    store_reply(self)->status.defragmented = true;
}

static bool is_left(const struct storage_store *self, const struct segment *segment)
{
    return self->defragment.runs && segment->name.first <= self->defragment.last_seq &&
           store_files_of(segment)->defragmentation != self->defragment.number;
}

bool store_defragment_pick(const struct storage_store *self, const struct segment_table *table,
                           struct cleaning_limits limits, struct cleaning_plan *ret_plan)
{
    bool found = false;
    limits.dead_percent = DEAD_PERCENT;
    for (unsigned i = 0; i < table->count; i++) {
        struct cleaning_plan plan;
        if (!is_left(self, table->segments[i]) || !cleaning_plan_one(table, i, &limits, &plan))
            continue;
        if (!found || plan.gain_bytes > ret_plan->gain_bytes)
            *ret_plan = plan;
        found = true;
    }
    return found;
}

err store_defragment_reach(struct storage_store *self, unsigned count)
{
    bool has_dead_value = false;
    for (unsigned i = count; i < self->segment_count; i++)
        has_dead_value |=
            is_left(self, self->segments[i]) && cleaning_has_dead_value(self->segments[i]);
    if (!has_dead_value)
        return ERR_NOT_FOUND;
    if (self->disk_full) { /* the cleanings may have made space since the last try */
        self->retry_ns = 0;
        while (store_spare_make(self))
            continue;
    }
    if (store_wants_write(self) || self->frame.seq < self->written_seq)
        return self->disk_full ? ERR_DISK_FULL : ERR_AGAIN;
    if (!self->is_open || self->writer.rows > 0)
        TRY(seal(self));
    store_sync_now(self);
    store_reply(self);
    return OK;
}

void store_defragment_end(struct storage_store *self, err result)
{
    if (!self->defragment.runs)
        return;
    self->defragment.runs = false;
    store_reply(self)->status.cleaned = true;
    store_reply(self)->status.cleaning_result = result;
}
