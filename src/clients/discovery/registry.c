#include "discovery/registry.h"

#include "client/watch.h"
#include "wire/binary.h"

#include <inttypes.h>

#define BACKOFF_MS_MIN 2000
#define BACKOFF_MS_MAX 256000
/* The list is read again after so long without an event: the watch may be served by a member that
 * is cut off from its cluster. */
#define RELIST_MS   10000
#define MEMBERS_MAX 1024

struct registry {
    const struct registry_config *config;
    struct io_loop *loop;
    struct client *client;
    struct arena answer; /* of the latest request */
    const char *size_key, *own_key, *members_begin, *members_end;
    const char *reason;
    unsigned size;

    /* The latest list. */
    int64_t revision;
    unsigned found;
    bool found_self;
    const char *cluster; /* in `answer` */
};

static err refuse(struct registry *self, err e, const char *reason)
{
    self->reason = reason;
    return e;
}

static err ask(struct registry *self, const struct client_method *method,
               const ProtobufCMessage *message, const void **ret_response)
{
    for (uint64_t backoff_ms = 0;;) {
        arena_reset(&self->answer);
        const struct client_request request = {.method = method,
                                               .message = message,
                                               .delay_ms = backoff_ms,
                                               .timeout_ms =
                                                   backoff_ms + self->config->request_timeout_ms,
                                               .endpoint = CLIENT_ANY_ENDPOINT,
                                               .read = true, /* the one write may be repeated too */
                                               .arena = &self->answer};
        struct client_result result = client_call_wait(self->client, &request);
        if (result.status == GRPC_OK) {
            *ret_response = result.response;
            return OK;
        }
        if (bytes_equal(result.text, bytes_str(err_text(ERR_AUTH_FAILED))))
            return refuse(self, ERR_ACCESS, err_text(ERR_AUTH_FAILED));
        if (backoff_ms < BACKOFF_MS_MAX)
            backoff_ms = backoff_ms ? backoff_ms * 2 : BACKOFF_MS_MIN;
        struct bytes why = result.detail.len ? result.detail : result.text;
        self->config->events->retrying(arena_copy_str(&self->answer, why), backoff_ms);
    }
}

static err read_size(struct registry *self)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response;
    request.key = field_of_bytes(bytes_str(self->size_key));
    TRY(ask(self, &client_kv_range, &request.base, (const void **)&response));
    if (response->n_kvs == 0)
        return refuse(self, ERR_NOT_FOUND, "discovery: size key not found");
    ProtobufCBinaryData value = response->kvs[0]->value;
    char *text = arena_copy_str(&self->answer, bytes_of_field(value)), *end;
    intmax_t size = strtoimax(text, &end, 10);
    if (end != text + value.len || size <= 0 || size > MEMBERS_MAX)
        return refuse(self, ERR_SYNTAX, "discovery: size key is bad");
    self->size = (unsigned)size;
    return OK;
}

static err list_members(struct registry *self)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response;
    request.key = field_of_bytes(bytes_str(self->members_begin));
    request.range_end = field_of_bytes(bytes_str(self->members_end));
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    TRY(ask(self, &client_kv_range, &request.base, (const void **)&response));

    AUTO(buf_done) struct buf cluster = {0};
    self->found = 0;
    self->found_self = false;
    for (size_t i = 0; i < response->n_kvs && self->found < self->size; i++) {
        const Mvccpb__KeyValue *kv = response->kvs[i];
        struct bytes key = bytes_of_field(kv->key);
        struct bytes value = bytes_of_field(kv->value);
        bool valid =
            value.len && memchr(value.data, '=', value.len) && !memchr(value.data, 0, value.len);
        if (kv->create_revision > self->revision)
            self->config->events->found(key, value, valid);
        if (!valid)
            continue;
        TRY(buf_printf(&cluster, "%s%.*s", self->found ? "," : "", (int)value.len, value.data));
        self->found++;
        self->found_self |= bytes_equal(key, bytes_str(self->own_key));
    }
    self->cluster = arena_copy_str(&self->answer, buf_bytes(&cluster));
    self->revision = response->header ? response->header->revision : 0;
    if (self->found == self->size && !self->found_self)
        return refuse(self, ERR_LIMIT, "discovery: cluster is full");
    return OK;
}

static err register_self(struct registry *self)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    const void *response;
    request.key = field_of_bytes(bytes_str(self->own_key));
    request.value = field_of_bytes(bytes_str(self->config->member));
    return ask(self, &client_kv_put, &request.base, &response);
}

static void on_relist(void *loop)
{
    io_loop_stop(loop);
}

static void on_report(void *loop, const Etcdserverpb__WatchResponse *response)
{
    if (response->n_events > 0 || response->compact_revision)
        io_loop_stop(loop);
}

static void on_ended(void *loop, const struct client_result *result)
{
    /* The timer takes over, so that a watch that is refused does not cause a busy loop. */
}

/* Events only end the wait. All members decide by a list, so they agree on the order. */
static void wait_for_change(struct registry *self)
{
    struct client_watch_stream *stream = client_watch_stream_new(self->client, false);
    const struct client_watch_request request = {.key = bytes_str(self->members_begin),
                                                 .range_end = bytes_str(self->members_end),
                                                 .start_revision = self->revision + 1,
                                                 .reported = on_report,
                                                 .ended = on_ended,
                                                 .ctx = self->loop};
    struct io_timer timer;
    (void)client_watch_start(stream, &request);
    io_timer_init(&timer, on_relist, self->loop);
    io_loop_timer_after(self->loop, &timer, RELIST_MS);
    io_loop_run(self->loop);
    io_loop_timer_stop(self->loop, &timer);
    client_watch_stream_free(stream);
}

static err join(struct registry *self)
{
    self->reason = "discovery: the endpoints cannot be used";
    TRY(io_loop_new(&self->loop));
    TRY(client_new(self->loop, &self->config->client, &self->client));
    TRY(read_size(self));
    TRY(list_members(self));
    TRY(register_self(self));
    TRY(list_members(self));
    while (self->found < self->size) {
        self->config->events->waiting(self->size, self->found);
        wait_for_change(self);
        TRY(list_members(self));
    }
    return OK;
}

err registry_join(const struct registry_config *config, struct arena *arena,
                  const char **ret_cluster, const char **ret_reason)
{
    const char *root = arena_printf(arena, "/_etcd/registry/%s", config->token);
    struct registry self = {.config = config,
                            .size_key = arena_printf(arena, "%s/_config/size", root),
                            .own_key =
                                arena_printf(arena, "%s/members/%" PRIx64, root, config->member_id),
                            .members_begin = arena_printf(arena, "%s/members/", root),
                            .members_end = arena_printf(arena, "%s/members%c", root, '/' + 1)};
    arena_init(&self.answer, 4096);
    err e = join(&self);
    if (err_ok(e))
        *ret_cluster = arena_copy_str(arena, bytes_str(self.cluster));
    else
        *ret_reason = self.reason;
    client_free(self.client);
    if (self.loop)
        io_loop_run_tasks(self.loop); /* name lookups that nobody waits for any more */
    io_loop_free(self.loop);
    arena_done(&self.answer);
    return e;
}
