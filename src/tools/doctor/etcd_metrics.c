#include "doctor/etcd_metrics.h"

#include "client/page.h"
#include "peer/visit.h"
#include "server/member_chart.h"

#include <stdlib.h>

#define NUMBER_BYTES_MAX 32
#define NUMBER_MAX       1e18

/* False unless a line is the series and a number. A gauge of 2^31 is written 2.147483648e+09. */
bool etcd_metrics_find(struct bytes page, const char *series, int64_t *ret_value)
{
    while (page.len) {
        const uint8_t *end = memchr(page.data, '\n', page.len);
        struct bytes line = bytes_of(page.data, end ? (size_t)(end - page.data) : page.len);
        page = bytes_skip(page, line.len + (end != NULL));
        if (!bytes_has_prefix(line, bytes_str(series)))
            continue;
        struct bytes rest = bytes_skip(line, strlen(series));
        char text[NUMBER_BYTES_MAX] = "", *after;
        if (rest.len < 2 || rest.len >= sizeof(text) || rest.data[0] != ' ')
            continue;
        memcpy(text, rest.data, rest.len);
        double value = strtod(text, &after);
        if (*after || !(value > -NUMBER_MAX && value < NUMBER_MAX))
            continue;
        *ret_value = (int64_t)value;
        return true;
    }
    return false;
}

void etcd_metrics_read(Doctorpb__Chart *chart, struct bytes page, struct arena *arena)
{
    int64_t value, fast;
    if (etcd_metrics_find(page, "etcd_server_quota_backend_bytes", &value))
        chart->quota_bytes = value < 0 ? -1 : value;
    /* etcd's quota limits its file, and that of our earlier releases the bytes in use. */
    bool is_ours = etcd_metrics_find(page, "coracle_leases", &value);
    if (etcd_metrics_find(page,
                          is_ours ? "etcd_mvcc_db_total_size_in_use_in_bytes"
                                  : "etcd_mvcc_db_total_size_in_bytes",
                          &value))
        chart->used_bytes = value;
    if (etcd_metrics_find(page, "etcd_server_has_leader", &value))
        chart->is_leaderless = value == 0;
    const char *bucket =
        arena_printf(arena, MEMBER_SYNC_METRIC "_bucket{le=\"%g\"}", MEMBER_SYNC_SLOW_MS / 1000.0);
    if (!etcd_metrics_find(page, MEMBER_SYNC_METRIC "_count", &value) ||
        !etcd_metrics_find(page, bucket, &fast) || fast < 0 || fast > value)
        return;
    chart->syncs = CHART_NEW(arena, Syncs, syncs);
    chart->syncs->count = (uint64_t)value;
    chart->syncs->slow_count = (uint64_t)(value - fast);
    chart->syncs->slow_ms = MEMBER_SYNC_SLOW_MS;
}

void etcd_metrics_fetch(Doctorpb__Chart *chart, const char *url, struct tls_context *tls,
                        struct arena *arena)
{
    const struct client_page_request request = {.base = url,
                                                .path = "/metrics",
                                                .method = "GET",
                                                .user_agent = "coracle-doctor",
                                                .tls = tls,
                                                .timeout_ms = VISIT_TIMEOUT_MS};
    struct client_page page;
    if (err_ok(client_page_fetch(&request, arena, &page)) && page.status == 200)
        etcd_metrics_read(chart, page.body, arena);
}
