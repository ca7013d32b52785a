#include "front/front_internal.h"

#include "base/check.h"
#include "base/clock.h"

void front_guard_enter(struct front *self)
{
    if (self->guard_depth++ == 0)
        epoch_enter(self->config.epoch, self->config.epoch_slot);
}

void front_guard_leave(struct front *self)
{
    CHECK(self->guard_depth > 0);
    if (--self->guard_depth == 0)
        epoch_leave(self->config.epoch_slot);
}

const struct replica_view *front_view(struct front *self)
{
    CHECK(self->guard_depth > 0);
    return self->held_view ? self->held_view : replica_view_get(self->config.replica);
}

const struct replica_view *front_hold_view(struct front *self)
{
    const struct replica_view *outer = self->held_view;
    self->held_view = front_view(self);
    return outer;
}

void front_release_view(struct front *self, const struct replica_view *outer)
{
    self->held_view = outer;
}

bool front_slice_over(struct front *self, uint64_t begin_ns)
{
    return clock_mono_ns() - begin_ns > FRONT_SLICE_NS;
}

bool front_is_late(struct front *self)
{
    return front_slice_over(self, self->stage_begin_ns);
}

void front_add_job(struct request *request, bool (*job)(struct request *))
{
    request->job = job;
    request->job_is_new = true;
    list_remove(&request->node);
    list_push(&request->front->jobs, &request->node);
}

/* The seqs of the damaged changes that any front found last. Hashes read no values, so without this
 * list they would vouch for data that cannot be read. */
#define DAMAGES_KEPT 16
static _Atomic uint64_t damages[DAMAGES_KEPT];
static atomic_uint damage_count;

void front_note_damage(struct front *self, const struct revlog_fault *fault)
{
    if (fault->seq)
        damages[atomic_fetch_add(&damage_count, 1) % DAMAGES_KEPT] = fault->seq;
    self->config.damaged(fault);
}

err front_damage(const struct mvcc_view *view)
{
    struct mvcc_record record;
    for (unsigned i = 0; i < DAMAGES_KEPT; i++)
        if (damages[i] && err_is(mvcc_view_read(view, damages[i], &record, NULL), ERR_CORRUPT))
            return ERR_CORRUPT;
    return OK;
}
