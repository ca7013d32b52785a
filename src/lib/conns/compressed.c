#include "conns/compressed.h"

#include "base/check.h"
#include "observe/gzip.h"

#include <strings.h>

#define ITEM_BYTES_MAX 16

/* "gzip", unless its weight is 0 (RFC 9110 section 12.5.3). `item` has no blanks. */
static bool accepts(const char *item)
{
    static const char weighed[] = "gzip;q=";
    const size_t len = sizeof(weighed) - 1;
    return strcasecmp(item, "gzip") == 0 ||
           (strncasecmp(item, weighed, len) == 0 && item[len + strspn(item + len, "0.")]);
}

bool compressed_is_accepted(const struct http_exchange *exchange)
{
    struct bytes list = http_exchange_header(exchange, "accept-encoding");
    char item[ITEM_BYTES_MAX + 1];
    size_t len = 0;
    for (size_t i = 0; i <= list.len; i++) {
        char c = i < list.len ? (char)list.data[i] : ',';
        if (c == ',') {
            item[len] = 0;
            len = 0;
            if (accepts(item))
                return true;
        } else if (c != ' ' && c != '\t' && len < ITEM_BYTES_MAX) {
            item[len++] = c;
        }
    }
    return false;
}

void compressed_response(struct http_exchange *exchange, unsigned status, const char *content_type,
                         struct bytes body)
{
    if (!compressed_is_accepted(exchange)) {
        http_response(exchange, status, content_type, body);
        return;
    }
    const struct http_header headers[] = {{BYTES_LIT("Content-Type"), bytes_str(content_type)},
                                          {BYTES_LIT("Content-Encoding"), BYTES_LIT("gzip")}};
    AUTO(buf_done) struct buf packed = {0};
    CHECK(err_ok(gzip_append_fast(body, &packed)));
    http_response_begin(exchange, status, headers, 2, packed.len);
    http_response_body(exchange, buf_bytes(&packed));
    http_response_end(exchange);
}
