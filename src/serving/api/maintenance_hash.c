/* Hash and HashKV: sums over the whole store, in slices, at a pinned seq. */
#include "api/maintenance.h"

#include "base/clock.h"
#include "base/metrics.h"
#include "etcdserverpb.pb-c.h"
#include "mvcc/hash_job.h"
#include "wire/numbers.h"

static struct metric hash_seconds = {.name = "etcd_mvcc_hash_duration_seconds",
                                     .help = "How long a hash of the whole store took.",
                                     .kind = METRIC_HISTOGRAM,
                                     .bucket_start = .01,
                                     .bucket_factor = 2,
                                     .bucket_count = 15};
static struct metric hash_rev_seconds = {.name = "etcd_mvcc_hash_rev_duration_seconds",
                                         .help = "How long a hash of a revision took.",
                                         .kind = METRIC_HISTOGRAM,
                                         .bucket_start = .01,
                                         .bucket_factor = 2,
                                         .bucket_count = 15};

void maintenance_hash_register_metrics(void)
{
    metric_register(&hash_seconds);
    metric_register(&hash_rev_seconds);
}

struct hash_request {
    struct mvcc_hash_job job;
    int64_t revision; /* asked for */
    bool is_kv;
};

static void hash_release(struct request *request)
{
    struct hash_request *self = request->data;
    mvcc_hash_job_done(&self->job);
}

static void hash_answer(struct request *request)
{
    struct hash_request *self = request->data;
    const struct mvcc_hash *hash = &self->job.hash;
    struct wire_header header =
        request_header(request, front_view(request->front), self->job.revision);
    uint8_t bytes[WIRE_HEADER_FIELD_BYTES_MAX + 3 * (1 + VARINT_BYTES_MAX)];
    uint8_t *at = wire_put_header_field(bytes, &header);
    at = wire_put_varint_field(at, self->is_kv ? HASH_KV_FIELD_HASH : HASH_ANSWER_FIELD_HASH,
                               hash->hash);
    if (self->is_kv) {
        at = wire_put_varint_field(at, HASH_KV_FIELD_COMPACT_REVISION,
                                   (uint64_t)hash->compact_revision);
        at = wire_put_varint_field(at, HASH_KV_FIELD_HASH_REVISION, (uint64_t)hash->hash_revision);
    }
    metric_observe_ns(self->is_kv ? &hash_rev_seconds : &hash_seconds,
                      clock_mono_ns() - request->begin_ns);
    struct bytes part = bytes_of(bytes, (size_t)(at - bytes));
    request_answer(request, &part, 1);
}

static bool hash_run(struct request *request)
{
    struct hash_request *self = request->data;
    struct front *front = request->front;
    bool done = false;
    err e = mvcc_hash_job_run(&self->job, front_view(front)->mvcc, front_reader_of(request),
                              io_loop_now_ms(front->config.loop), &done);
    if (e.code) {
        request_fail(request, e);
        return false;
    }
    if (!done)
        return true;
    hash_answer(request);
    return false;
}

/* Returns true if it has to begin again after a fetch. */
static bool begin_job(struct request *request)
{
    struct hash_request *self = request->data;
    struct front *front = request->front;
    const struct mvcc_view *view = front_view(front)->mvcc;
    struct mvcc_pins *pins = front->config.pins;
    uint64_t now_ms = io_loop_now_ms(front->config.loop);
    struct revlog_slice slice;
    unsigned budget = 1;
    front_slice_begin(request, &slice, &budget);
    err e = OK;
    if (self->is_kv)
        e = mvcc_hash_job_begin(&self->job, view, self->revision, pins, now_ms);
    else
        mvcc_hash_job_begin_all(&self->job, view, pins, now_ms);
    e = revlog_slice_end(&slice, e);
    if (e.code)
        request_fail(request, e);
    if (e.code || slice.miss)
        return err_ok(e);
    const struct mvcc_reader reader = request_reader(request);
    mvcc_pin_name(pins, &self->job.pin, &reader);
    request->release = hash_release;
    front_add_job(request, hash_run);
    return false;
}

static void hash_begin(struct request *request, bool is_kv, int64_t revision)
{
    struct hash_request *self = ARENA_NEW(&request->arena, struct hash_request);
    self->is_kv = is_kv;
    self->revision = revision;
    request->data = self;
    if (begin_job(request))
        front_add_job(request, begin_job);
}

void maintenance_hash(struct request *request, const ProtobufCMessage *message)
{
    (void)message;
    hash_begin(request, false, 0);
}

void maintenance_hash_kv(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__HashKVRequest *hash = (const void *)message;
    hash_begin(request, true, hash->revision);
}
