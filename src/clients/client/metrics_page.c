#include "client/metrics_page.h"

#include <stdlib.h>

#define NUMBER_BYTES_MAX 32
#define NUMBER_MAX       1e18

struct bytes client_metrics_fetch(const char *url, struct tls_context *tls, uint64_t timeout_ms,
                                  struct arena *arena)
{
    const struct client_page_request request = {.base = url,
                                                .path = "/metrics",
                                                .method = "GET",
                                                .user_agent = "etcdctl",
                                                .tls = tls,
                                                .timeout_ms = timeout_ms};
    struct client_page page;
    bool is_there = err_ok(client_page_fetch(&request, arena, &page)) && page.status == 200;
    return is_there ? page.body : BYTES_NONE;
}

/* A gauge of 2^31 is written 2.147483648e+09. */
int64_t client_metrics_value(struct bytes page, const char *series, int64_t absent)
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
        if (!*after && value > -NUMBER_MAX && value < NUMBER_MAX)
            return (int64_t)value;
    }
    return absent;
}
