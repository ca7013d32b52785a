#include "server/bounds_metrics.h"

#include "base/metrics.h"

static const struct bounds *member_bounds;
static struct mvcc_range_room *member_sort_room;

static err put_uses(const struct metric *metric, struct buf *out);

static struct metric used = {"coracle_client_memory_bytes",
                             "Memory that clients take now, by its use.", METRIC_GAUGE,
                             .put_series = put_uses};
static struct metric limit = {
    "coracle_client_memory_limit_bytes",
    "The bound on that memory. At the bound, clients wait or their requests are refused.",
    METRIC_GAUGE, .put_series = put_uses};

static struct bound_use use_of_sorts(struct mvcc_range_room *room)
{
    pthread_mutex_lock(&room->lock);
    const struct bound_use use = {"sorts", room->small.used_bytes + room->large.used_bytes,
                                  room->small.max_bytes + room->large.max_bytes};
    pthread_mutex_unlock(&room->lock);
    return use;
}

static err put_use(const struct metric *metric, struct bound_use use, struct buf *out)
{
    return buf_printf(out, "%s{use=\"%s\"} %zu\n", metric->name, use.name,
                      metric == &used ? use.used_bytes : use.max_bytes);
}

static err put_uses(const struct metric *metric, struct buf *out)
{
    struct bound_use use;
    for (unsigned number = 0; bounds_use(member_bounds, number, &use); number++)
        TRY(put_use(metric, use, out));
    return put_use(metric, use_of_sorts(member_sort_room), out);
}

void bounds_metrics_use(const struct bounds *bounds, struct mvcc_range_room *sort_room)
{
    member_bounds = bounds;
    member_sort_room = sort_room;
    metric_register(&used);
    metric_register(&limit);
}
