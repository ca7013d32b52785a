#include "rpc/grpc.h"

#include "base/array.h"
#include "base/number.h"
#include "base/percent.h"

#include <stdio.h>

static const char *const status_names[] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};

const char *grpc_status_name(unsigned status)
{
    return status < COUNT(status_names) ? status_names[status] : "Unknown";
}

/* ---- grpc-timeout ----------------------------------------------------------------------- */

static const struct {
    char letter;
    uint64_t ns;
} timeout_units[] = {
    {'n', 1ULL},          {'u', 1000ULL},        {'m', 1000000ULL},
    {'S', 1000000000ULL}, {'M', 60000000000ULL}, {'H', 3600000000000ULL},
};
#define TIMEOUT_UNITS      COUNT(timeout_units)
#define TIMEOUT_DIGITS_MAX 8

err grpc_timeout_parse(struct bytes text, uint64_t *ret_timeout_ms)
{
    if (text.len < 2 || text.len > TIMEOUT_DIGITS_MAX + 1)
        return ERR_SYNTAX;
    uint64_t number;
    if (!number_from_bytes(bytes_of(text.data, text.len - 1), 10, UINT64_MAX, &number))
        return ERR_SYNTAX;
    for (size_t i = 0; i < TIMEOUT_UNITS; i++) {
        if (timeout_units[i].letter != (char)text.data[text.len - 1])
            continue;
        const uint64_t ms = 1000000;
        uint64_t unit = timeout_units[i].ns;
        /* 99,999,999 hours in milliseconds fit; in nanoseconds they do not. */
        *ret_timeout_ms = unit >= ms ? number * (unit / ms) : (number * unit + ms - 1) / ms;
        return OK;
    }
    return ERR_SYNTAX;
}

void grpc_timeout_format(uint64_t timeout_ms, char out[GRPC_TIMEOUT_TEXT_BYTES])
{
    const uint64_t most = 99999999;
    uint64_t number = timeout_ms;
    char unit = 'm';
    if (number > most) {
        number = (timeout_ms - 1) / 1000 + 1;
        unit = 'S';
    }
    if (number > most) {
        number = (timeout_ms - 1) / 3600000 + 1;
        unit = 'H';
    }
    if (number > most)
        number = most;
    (void)snprintf(out, GRPC_TIMEOUT_TEXT_BYTES, "%u%c", (unsigned)number, unit);
}

/* ---- grpc-message ----------------------------------------------------------------------- */

size_t grpc_message_encoded_size(struct bytes text)
{
    return percent_encode(text, " " PERCENT_PUNCTUATION, NULL);
}

void grpc_message_encode(struct bytes text, uint8_t *out)
{
    (void)percent_encode(text, " " PERCENT_PUNCTUATION, out);
}

/* ---- paths and headers ------------------------------------------------------------------ */

err grpc_path_split(struct bytes path, struct bytes *ret_service, struct bytes *ret_method)
{
    if (path.len == 0 || path.data[0] != '/')
        return ERR_SYNTAX;
    struct bytes rest = bytes_skip(path, 1);
    const uint8_t *slash = rest.len ? memrchr(rest.data, '/', rest.len) : NULL;
    if (!slash)
        return ERR_SYNTAX;
    size_t at = (size_t)(slash - rest.data);
    *ret_service = bytes_of(rest.data, at);
    *ret_method = bytes_skip(rest, at + 1);
    return OK;
}

bool grpc_content_type_ok(struct bytes value)
{
    struct bytes base = BYTES_LIT("application/grpc");
    if (!bytes_has_prefix(value, base))
        return false;
    return value.len == base.len || value.data[base.len] == '+' || value.data[base.len] == ';';
}

/* HTTP/2 error codes are those of RFC 9113, section 7. */
enum grpc_status grpc_status_of_http2_error(uint32_t http2_error)
{
    switch (http2_error) {
    case 0x7: /* REFUSED_STREAM */
        return GRPC_UNAVAILABLE;
    case 0x8: /* CANCEL */
        return GRPC_CANCELLED;
    case 0x3: /* FLOW_CONTROL_ERROR */
    case 0xb: /* ENHANCE_YOUR_CALM */
        return GRPC_RESOURCE_EXHAUSTED;
    case 0xc: /* INADEQUATE_SECURITY */
        return GRPC_PERMISSION_DENIED;
    default:
        return GRPC_INTERNAL;
    }
}

enum grpc_status grpc_status_of_http_status(unsigned http_status)
{
    switch (http_status) {
    case 400:
        return GRPC_INTERNAL;
    case 401:
        return GRPC_UNAUTHENTICATED;
    case 403:
        return GRPC_PERMISSION_DENIED;
    case 404:
        return GRPC_UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
        return GRPC_UNAVAILABLE;
    default:
        return GRPC_UNKNOWN;
    }
}

/* These libraries put their name last, behind the application's. */
bool grpc_agent_parses_streams(struct bytes user_agent)
{
    static const char *const libraries[] = {"grpc-go/", "tonic/"};
    size_t last = user_agent.len;
    while (last > 0 && user_agent.data[last - 1] != ' ')
        last--;
    for (size_t i = 0; last < user_agent.len && i < COUNT(libraries); i++)
        if (bytes_has_prefix(bytes_skip(user_agent, last), bytes_str(libraries[i])))
            return true;
    return false;
}
