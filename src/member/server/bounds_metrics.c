#include "server/bounds_metrics.h"

#include "base/metrics.h"

static const struct bounds *member_bounds;
static struct mvcc_sort_budget *member_sort_budget;

static err put_uses(const struct metric *metric, struct buf *out);

static struct metric used = {"coracle_client_memory_bytes",
                             "Memory that clients take now, by its use.", METRIC_GAUGE,
                             .put_series = put_uses};
static struct metric limit = {
    "coracle_client_memory_limit_bytes",
    "The bound on that memory. At the bound, clients wait or their requests are refused.",
    METRIC_GAUGE, .put_series = put_uses};

static struct bound_use use_of_sorts(struct mvcc_sort_budget *budget)
{
    pthread_mutex_lock(&budget->lock);
    const struct bound_use use = {"sorts", budget->small.used_bytes + budget->large.used_bytes,
                                  budget->small.max_bytes + budget->large.max_bytes};
    pthread_mutex_unlock(&budget->lock);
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
    return put_use(metric, use_of_sorts(member_sort_budget), out);
}

void bounds_metrics_use(const struct bounds *bounds, struct mvcc_sort_budget *sort_budget)
{
    member_bounds = bounds;
    member_sort_budget = sort_budget;
    metric_register(&used);
    metric_register(&limit);
}
