#include "status/query.h"

#include "base/number.h"
#include "rpc/http_target.h"
#include "wire/base64.h"

static struct bytes find(const struct request *request, const char *wanted)
{
    struct bytes query = http_target_query(http_exchange_target(request->exchange));
    struct bytes name, value;
    while (http_query_next(&query, &name, &value))
        if (bytes_equal(name, bytes_str(wanted)))
            return value;
    return BYTES_NONE;
}

err status_query_bytes(struct request *request, const char *name, struct bytes *ret_bytes)
{
    struct bytes text = find(request, name);
    uint8_t *scratch = arena_alloc_bytes(&request->arena, base64_capacity(text.len));
    size_t len = 0;
    if (text.len)
        TRY(base64_read(text, scratch, &len));
    *ret_bytes = bytes_of(scratch, len);
    return OK;
}

err status_query_number(struct request *request, const char *name, uint64_t *ret_number)
{
    struct bytes text = find(request, name);
    const char *digits = text.len ? arena_copy_str(&request->arena, text) : "0";
    return number_read_unsigned(digits, 10, ret_number).code ? ERR_SYNTAX : OK;
}
