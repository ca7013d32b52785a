#include "server/defragment.h"

#include "base/chronicle.h"
#include "base/metrics.h"
#include "base/units.h"

static struct metric inflight = {.name = "etcd_disk_defrag_inflight",
                                 .help = "Whether the store is being defragmented.",
                                 .kind = METRIC_GAUGE};
static struct metric seconds = {.name = "etcd_disk_backend_defrag_duration_seconds",
                                .help = "How long defragmenting the store took.",
                                .kind = METRIC_HISTOGRAM,
                                .bucket_start = .1,
                                .bucket_factor = 2,
                                .bucket_count = 13};

void defragment_register_metrics(void)
{
    metric_register(&inflight);
    metric_register(&seconds);
}

static void answer_waiting(struct defragment *self, struct replica *replica)
{
    for (unsigned i = 0; i < self->waiting_count; i++)
        replica_task_done(replica, self->waiting[i], OK);
    self->waiting_count = 0;
}

void defragment_ask(struct defragment *self, struct replica *replica, uint64_t token,
                    uint64_t now_ms)
{
    if (self->waiting_count == DEFRAGMENT_WAITING_MAX) {
        replica_task_done(replica, token, ERR_REQUEST_TOO_MANY_REQUESTS);
        return;
    }
    if (self->waiting_count == 0)
        self->answer_ms = now_ms + DEFRAGMENT_ANSWER_MS;
    self->waiting[self->waiting_count++] = token;
    self->waits |= !self->runs;
}

static void begin(struct defragment *self, struct storage_store *store,
                  const struct mvcc_store *mvcc, uint64_t now_ms)
{
    self->waits = false;
    self->runs = true;
    self->begin_ms = now_ms;
    self->before = mvcc_store_space(mvcc);
    metric_set(&inflight, 1);
    LOGI("starting defragment");
    storage_store_defragment(store);
}

void defragment_cleaned(struct defragment *self, struct replica *replica,
                        const struct mvcc_store *mvcc, uint64_t now_ms)
{
    if (!self->runs)
        return;
    self->runs = false;
    const struct mvcc_space after = mvcc_store_space(mvcc);
    metric_set(&inflight, 0);
    metric_observe_ns(&seconds, (now_ms - self->begin_ms) * NS_PER_MS);
    CHRONICLE(CHRONICLE_COMPACTION, LOG_INFO, "finished defragment",
              LOG_INT("current-db-size-bytes", mvcc_space_size(&after)),
              LOG_INT("previous-db-size-bytes", mvcc_space_size(&self->before)),
              LOG_INT("current-db-size-in-use-bytes", mvcc_space_in_use(&after)),
              LOG_NS("took", (int64_t)(now_ms - self->begin_ms) * NS_PER_MS));
    answer_waiting(self, replica);
}

uint64_t defragment_tick(struct defragment *self, struct replica *replica,
                         struct storage_store *store, const struct mvcc_store *mvcc,
                         uint64_t now_ms)
{
    if (self->waits && (replica_is_swept(replica) || now_ms >= self->answer_ms))
        begin(self, store, mvcc, now_ms);
    if (self->waiting_count && now_ms >= self->answer_ms)
        answer_waiting(self, replica);
    return self->waiting_count ? self->answer_ms : UINT64_MAX;
}
