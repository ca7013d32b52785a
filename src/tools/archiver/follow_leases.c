#include "archiver/follow_leases.h"

#include "archive/changes.h"
#include "base/clock.h"
#include "etcdserverpb.pb-c.h"

#define CALLS_AT_ONCE     64
#define WANTED_MAX        16384
#define KNOWN_MAX         32768
#define KNOWN_MS          60000 /* an ID may be granted again, with another TTL */
#define ARENA_BLOCK_BYTES 512
#define ENDED             (-1) /* in place of a TTL */

struct asking {
    struct follow_leases *leases;
    unsigned open_calls;
    bool failed;
};

struct question {
    struct asking *asking;
    uint64_t id; /* 0: the slot is free */
    struct arena arena;
};

void follow_leases_init(struct follow_leases *self)
{
    map_init(&self->wanted);
    map_init(&self->known);
    self->known_since_ms = clock_mono_ms();
}

void follow_leases_done(struct follow_leases *self)
{
    map_done(&self->wanted);
    map_done(&self->known);
}

void follow_leases_want(struct follow_leases *self, int64_t id)
{
    (void)map_put(&self->wanted, (uint64_t)id, self);
}

bool follow_leases_are_many(const struct follow_leases *self)
{
    return self->wanted.count >= WANTED_MAX;
}

static void on_answer(void *ctx, const struct client_result *result)
{
    struct question *self = ctx;
    const Etcdserverpb__LeaseTimeToLiveResponse *answer = (const void *)result->response;
    if (answer || result->status == GRPC_NOT_FOUND) {
        intptr_t ttl_s = answer && answer->grantedttl > 0 ? (intptr_t)answer->grantedttl : ENDED;
        (void)map_put(&self->asking->leases->known, self->id, (void *)ttl_s);
    } else {
        self->asking->failed = true;
    }
    self->asking->open_calls--;
    self->id = 0;
}

static void ask(struct question *self, struct link *link, uint64_t id)
{
    Etcdserverpb__LeaseTimeToLiveRequest message = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    message.id = (int64_t)id;
    struct client_request request =
        link_request(link, &client_lease_time_to_live, &message.base, &self->arena);
    request.done = on_answer;
    request.ctx = self;
    arena_reset(&self->arena);
    self->id = id;
    self->asking->open_calls++;
    (void)client_call_start(link->ctl.client, &request);
}

void follow_leases_ask(struct follow_leases *self, struct link *link)
{
    struct asking asking = {.leases = self};
    struct question questions[CALLS_AT_ONCE];
    for (size_t i = 0; i < CALLS_AT_ONCE; i++) {
        questions[i] = (struct question){.asking = &asking};
        arena_init(&questions[i].arena, ARENA_BLOCK_BYTES);
    }
    io_loop_refresh(link->ctl.loop);
    MAP_FOREACH (slot, &self->wanted) {
        while (asking.open_calls == CALLS_AT_ONCE)
            io_loop_run_once(link->ctl.loop, MS_PER_S);
        if (asking.failed || map_get(&self->known, slot->key))
            continue;
        struct question *free_question = questions;
        while (free_question->id)
            free_question++;
        ask(free_question, link, slot->key);
    }
    while (asking.open_calls > 0)
        io_loop_run_once(link->ctl.loop, MS_PER_S);
    for (size_t i = 0; i < CALLS_AT_ONCE; i++)
        arena_done(&questions[i].arena);
}

err follow_leases_write(struct follow_leases *self, struct archive_writer *writer)
{
    AUTO(buf_done) struct buf record = {0};
    struct map unanswered;
    err e = OK;
    map_init(&unanswered);
    MAP_FOREACH (slot, &self->wanted) {
        intptr_t ttl_s = (intptr_t)map_get(&self->known, slot->key);
        if (ttl_s == ENDED) {
            (void)map_remove(&self->known, slot->key);
        } else if (ttl_s > 0 && err_ok(e)) {
            archive_record_lease((int64_t)slot->key, ttl_s, &record);
            e = archive_writer_append(writer, buf_bytes(&record));
        } else if (unanswered.count < WANTED_MAX / 2) {
            (void)map_put(&unanswered, slot->key, self);
        }
    }
    map_done(&self->wanted);
    self->wanted = unanswered;
    if (self->known.count > KNOWN_MAX || clock_mono_ms() - self->known_since_ms > KNOWN_MS) {
        map_done(&self->known);
        map_init(&self->known);
        self->known_since_ms = clock_mono_ms();
    }
    return e;
}
