/* Inspect.DiskUsage: which prefixes take the space in this member's store. */
#include "api/inspect.h"

#include "api/usage_job.h"
#include "mvcc/usage_message.h"
#include "wire/binary.h"

/* Of the process. Each takes memory for its rows, and a share of the workers. */
#define JOBS_MAX 8

static void answer(struct request *request, struct usage_tally *tally)
{
    Coraclepb__DiskUsageResponse response = CORACLEPB__DISK_USAGE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    const struct replica_view *view = front_view(request->front);
    request_set_header(request, &header, view->mvcc->revision);
    response.header = &header;
    usage_message_fill(tally, &request->arena, &response);
    usage_message_add_space(&view->space, &request->arena, &response);
    if (!view->is_swept)
        usage_message_add_readers(request->front->config.pins, view->mvcc->compact_seq,
                                  &request->arena, &response);
    request_answer_message(request, &response.base);
}

static void measured(void *ctx, err e, struct usage_tally *tally)
{
    struct request *request = ctx;
    struct front *front = request->front;
    request->data = NULL;
    if (request->state == REQUEST_ANSWERED)
        return;
    front_guard_enter(front);
    /* The walk has seen newer keys than the view by which the caller was checked. */
    if (err_ok(e))
        e = access_recheck(request, front_view(front));
    if (e.code)
        request_fail(request, e);
    else
        answer(request, tally);
    front_guard_leave(front);
}

static void release(struct request *request)
{
    usage_job_cancel(request->data);
}

void inspect_disk_usage(struct request *request, const ProtobufCMessage *message)
{
    const Coraclepb__DiskUsageRequest *asked = (const void *)message;
    const struct front_config *front = &request->front->config;
    const struct usage_query query = {bytes_of_field(asked->prefix), asked->depth, asked->limit};
    const struct usage_job_config config = {.loop = front->loop,
                                            .workers = front->workers,
                                            .epoch = front->epoch,
                                            .replica = front->replica,
                                            .done = measured,
                                            .ctx = request};
    if (query.prefix.len > USAGE_PREFIX_BYTES_MAX) {
        const char *why = arena_printf(&request->arena, "the prefix is longer than %d bytes",
                                       USAGE_PREFIX_BYTES_MAX);
        request_fail_text(request, GRPC_INVALID_ARGUMENT, bytes_str(why));
    } else if (usage_job_count() >= JOBS_MAX) {
        request_fail(request, ERR_REQUEST_TOO_MANY_REQUESTS);
    } else {
        request->data = usage_job_start(&config, &query);
        request->release = release;
    }
}
