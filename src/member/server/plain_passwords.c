#include "server/plain_passwords.h"

#include "datadir/store_settings.h"

#define ARENA_BYTES 256

static void work(struct io_job *job)
{
    struct plain_passwords *self = LIST_ENTRY(job, struct plain_passwords, job);
    const struct state_plain_password *password = &self->password;
    arena_init(&self->arena, ARENA_BYTES);
    self->hash =
        store_settings_hash_password(password->text, password->cost, password->salt, &self->arena);
}

/* The core's stage follows in the same pass of the loop. */
static void done(struct io_job *job)
{
    struct plain_passwords *self = LIST_ENTRY(job, struct plain_passwords, job);
    state_give_hash(self->state, self->hash);
    arena_done(&self->arena);
}

static void begin(void *ctx, const struct state_plain_password *password)
{
    struct plain_passwords *self = ctx;
    self->password = *password;
    if (self->worker || err_ok(io_workers_new(1, &self->worker))) {
        io_workers_post(self->worker, &self->job);
    } else { /* a committed entry cannot be refused */
        work(&self->job);
        done(&self->job);
    }
}

void plain_passwords_start(struct plain_passwords *self, struct state *state, struct io_loop *loop)
{
    *self =
        (struct plain_passwords){.state = state, .job = {.work = work, .done = done, .loop = loop}};
    state_hash_elsewhere(state, begin, self);
}

void plain_passwords_stop(struct plain_passwords *self)
{
    io_workers_free(TAKE(self->worker));
}
