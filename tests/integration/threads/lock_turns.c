/* Pairs of clients take a lock, or win an election, and give it up again as fast as they can.
 *
 *     lock_turns ENDPOINT lock|campaign TURNS
 *
 * Each client has a connection of its own. Exits with 1 if a call fails or hangs. */
#include "base/check.h"
#include "client/client.h"
#include "etcdserverpb.pb-c.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"

#include <stdio.h>
#include <stdlib.h>

#define PAIRS       8
#define PATIENCE_MS 60000
#define LEASE_TTL_S 100000

static const struct client_method lock = {"/v3lockpb.Lock/Lock",
                                          &v3lockpb__lock_response__descriptor};
static const struct client_method unlock = {"/v3lockpb.Lock/Unlock",
                                            &v3lockpb__unlock_response__descriptor};
static const struct client_method campaign = {"/v3electionpb.Election/Campaign",
                                              &v3electionpb__campaign_response__descriptor};
static const struct client_method resign = {"/v3electionpb.Election/Resign",
                                            &v3electionpb__resign_response__descriptor};

struct run {
    struct io_loop *loop;
    bool campaigns;
    uint64_t turns, turns_begun, turns_done;
};

struct contender {
    struct run *run;
    struct client *client;
    struct arena arena;
    char name[16];
    int64_t lease;
};

static void take(struct contender *self);

static void fail(const struct contender *self, struct bytes why)
{
    fprintf(stderr, "%s after %llu turns: %.*s\n", self->name,
            (unsigned long long)self->run->turns_done, (int)why.len, (const char *)why.data);
    _Exit(1);
}

static void call(struct contender *self, const struct client_method *method,
                 const ProtobufCMessage *message,
                 void (*done)(void *ctx, const struct client_result *result))
{
    client_call_start(self->client, &(struct client_request){.method = method,
                                                             .message = message,
                                                             .timeout_ms = PATIENCE_MS,
                                                             .endpoint = CLIENT_ANY_ENDPOINT,
                                                             .arena = &self->arena,
                                                             .done = done,
                                                             .ctx = self});
}

static const void *response_of(const struct contender *self, const struct client_result *result)
{
    if (result->status != GRPC_OK)
        fail(self, result->text);
    return result->response;
}

static void given_up(void *ctx, const struct client_result *result)
{
    struct contender *self = ctx;
    (void)response_of(self, result);
    arena_reset(&self->arena);
    if (++self->run->turns_done == self->run->turns)
        io_loop_stop(self->run->loop);
    take(self);
}

static void taken(void *ctx, const struct client_result *result)
{
    struct contender *self = ctx;
    if (self->run->campaigns) {
        const V3electionpb__CampaignResponse *won = response_of(self, result);
        V3electionpb__ResignRequest request = V3ELECTIONPB__RESIGN_REQUEST__INIT;
        request.leader = won->leader;
        call(self, &resign, &request.base, given_up);
    } else {
        const V3lockpb__LockResponse *locked = response_of(self, result);
        V3lockpb__UnlockRequest request = V3LOCKPB__UNLOCK_REQUEST__INIT;
        request.key = locked->key;
        call(self, &unlock, &request.base, given_up);
    }
}

static void take(struct contender *self)
{
    if (self->run->turns_begun == self->run->turns)
        return;
    self->run->turns_begun++;
    const ProtobufCBinaryData name = {strlen(self->name), (uint8_t *)self->name};
    if (self->run->campaigns) {
        V3electionpb__CampaignRequest request = V3ELECTIONPB__CAMPAIGN_REQUEST__INIT;
        request.name = name;
        request.lease = self->lease;
        call(self, &campaign, &request.base, taken);
    } else {
        V3lockpb__LockRequest request = V3LOCKPB__LOCK_REQUEST__INIT;
        request.name = name;
        request.lease = self->lease;
        call(self, &lock, &request.base, taken);
    }
}

static void granted(void *ctx, const struct client_result *result)
{
    struct contender *self = ctx;
    self->lease = ((const Etcdserverpb__LeaseGrantResponse *)response_of(self, result))->id;
    take(self);
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: %s ENDPOINT lock|campaign TURNS\n", argv[0]);
        return 2;
    }
    struct run run = {.campaigns = strcmp(argv[2], "campaign") == 0,
                      .turns = strtoull(argv[3], NULL, 10)};
    struct contender all[2 * PAIRS];
    const struct client_config config = {.endpoints = (const char *const *)&argv[1],
                                         .endpoint_count = 1};
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    grant.ttl = LEASE_TTL_S;
    CHECK(run.turns > 0 && err_ok(io_loop_new(&run.loop)));
    for (unsigned i = 0; i < 2 * PAIRS; i++) {
        all[i] = (struct contender){.run = &run};
        snprintf(all[i].name, sizeof(all[i].name), "pair-%u", i / 2);
        arena_init(&all[i].arena, 1024);
        CHECK(err_ok(client_new(run.loop, &config, &all[i].client)));
        call(&all[i], &client_lease_grant, &grant.base, granted);
    }
    io_loop_run(run.loop);
    for (unsigned i = 0; i < 2 * PAIRS; i++) {
        client_free(all[i].client);
        arena_done(&all[i].arena);
    }
    io_loop_free(run.loop);
    printf("%llu turns of %s\n", (unsigned long long)run.turns_done, argv[2]);
    return 0;
}
