#include "server/defragment.h"

#include "base/chronicle.h"
#include "base/metrics.h"
#include "base/units.h"
#include "mvcc/view.h"
#include "mvcc/view_pin.h"

#define FIRST_LOG_MS 2000
#define LOG_EVERY_MS 60000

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

static void answer(struct defragment *self, struct replica *replica, unsigned count, err result)
{
    for (unsigned i = 0; i < count; i++)
        replica_task_done(replica, self->waiting[i].token, result);
    self->waiting_count -= count;
    memmove(self->waiting, self->waiting + count, self->waiting_count * sizeof(self->waiting[0]));
}

void defragment_ask(struct defragment *self, struct replica *replica, const struct mvcc_store *mvcc,
                    uint64_t token)
{
    if (self->waiting_count == DEFRAGMENT_WAITING_MAX) {
        replica_task_done(replica, token, ERR_REQUEST_TOO_MANY_REQUESTS);
        return;
    }
    self->waiting[self->waiting_count++] =
        (struct defragment_request){token, mvcc_store_view(mvcc)->compact_seq};
    self->has_run_early = false;
}

void defragment_cleaned(struct defragment *self, struct replica *replica,
                        const struct mvcc_store *mvcc, err result, uint64_t now_ms)
{
    if (!self->runs)
        return;
    self->runs = false;
    metric_set(&inflight, 0);
    if (result.code) {
        CHRONICLE(CHRONICLE_COMPACTION, LOG_INFO, "failed to defragment", LOG_ERR(result));
        answer(self, replica, self->waiting_count, result);
        return;
    }
    const struct mvcc_space after = mvcc_store_space(mvcc);
    metric_observe_ns(&seconds, (now_ms - self->begin_ms) * NS_PER_MS);
    CHRONICLE(CHRONICLE_COMPACTION, LOG_INFO, "finished defragment",
              LOG_INT("current-db-size-bytes", mvcc_space_size(&after)),
              LOG_INT("previous-db-size-bytes", mvcc_space_size(&self->before)),
              LOG_INT("current-db-size-in-use-bytes", mvcc_space_in_use(&after)),
              LOG_NS("took", (int64_t)(now_ms - self->begin_ms) * NS_PER_MS));
    answer(self, replica, self->served_count, OK);
}

/* seq 0: no request waits for a sweep. */
static void await_readers(struct defragment *self, struct mvcc_pins *pins, uint64_t seq,
                          uint64_t now_ms)
{
    if (!seq && !self->log_ms)
        return;
    atomic_store_explicit(&pins->awaited_seq, seq, memory_order_relaxed);
    self->log_ms = !seq ? 0 : self->log_ms ?: now_ms + FIRST_LOG_MS;
    if (!seq || now_ms < self->log_ms)
        return;
    struct mvcc_reader readers[MVCC_PIN_READERS_MAX];
    unsigned count = mvcc_pins_readers(pins, seq, readers);
    self->log_ms = now_ms + (count ? LOG_EVERY_MS : FIRST_LOG_MS);
    for (unsigned i = 0; i < count && i < MVCC_PIN_READERS_MAX; i++) {
        char address[MVCC_READER_ADDRESS_BYTES];
        LOGI("defragment waits for a slow reader", LOG_STR("call", readers[i].call),
             LOG_STR("address", mvcc_reader_address(&readers[i], address)),
             LOG_BYTES("user", bytes_of(readers[i].user, readers[i].user_len)));
    }
}

void defragment_tick(struct defragment *self, const struct replica *replica,
                     struct storage_store *store, struct mvcc_store *mvcc, bool is_disk_full,
                     uint64_t now_ms)
{
    if (!self->waiting_count && !self->log_ms)
        return;
    unsigned count = 0;
    while (count < self->waiting_count &&
           (replica_is_swept(replica) ||
            mvcc_store_marked_seq(mvcc) >= self->waiting[count].compact_seq))
        count++;
    await_readers(self, mvcc_store_pins(mvcc),
                  count < self->waiting_count ? self->waiting[self->waiting_count - 1].compact_seq
                                              : 0,
                  now_ms);
    if (self->runs || !self->waiting_count || (!count && (!is_disk_full || self->has_run_early)))
        return;
    self->has_run_early = !count;
    self->served_count = count;
    self->runs = true;
    self->begin_ms = now_ms;
    self->before = mvcc_store_space(mvcc);
    metric_set(&inflight, 1);
    LOGI("starting defragment");
    storage_store_defragment(store);
}
