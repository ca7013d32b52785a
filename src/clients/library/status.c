/* Turns the results of calls into the library's statuses and error texts. */
#include "library/library_internal.h"

#include "base/array.h"

#include <stdarg.h>
#include <stdio.h>

static thread_local char last_error[LIBRARY_ERROR_BYTES];

const char *coracle_error(void)
{
    return last_error;
}

enum coracle_status library_fail(enum coracle_status status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(last_error, sizeof(last_error), format, args);
    va_end(args);
    return status;
}

static enum coracle_status classify(const struct client_result *result)
{
    /* etcd gives these errors a general code, or in a cancelled watch no code at all. */
    static const struct {
        const char *text;
        enum coracle_status status;
    } by_text[] = {
        {"etcdserver: authentication failed", CORACLE_DENIED},
        {"etcdserver: user name is empty", CORACLE_DENIED},
        {"etcdserver: permission denied", CORACLE_DENIED},
        {"etcdserver: requested lease not found", CORACLE_LEASE_LOST},
    };
    static const enum coracle_status by_code[] = {
        [GRPC_DEADLINE_EXCEEDED] = CORACLE_TIMEOUT, [GRPC_UNAVAILABLE] = CORACLE_UNAVAILABLE,
        [GRPC_INVALID_ARGUMENT] = CORACLE_INVALID,  [GRPC_OUT_OF_RANGE] = CORACLE_INVALID,
        [GRPC_PERMISSION_DENIED] = CORACLE_DENIED,  [GRPC_RESOURCE_EXHAUSTED] = CORACLE_EXHAUSTED,
        [GRPC_UNAUTHENTICATED] = CORACLE_DENIED,
    };
    for (size_t i = 0; result->text.len && i < COUNT(by_text); i++)
        if (memmem(result->text.data, result->text.len, by_text[i].text, strlen(by_text[i].text)))
            return by_text[i].status;
    size_t code = result->status;
    return code < COUNT(by_code) && by_code[code] ? by_code[code] : CORACLE_FAILED;
}

enum coracle_status library_status(const struct client_result *result)
{
    if (result->status == GRPC_OK)
        return CORACLE_OK;
    struct bytes text = result->text.len ? result->text : BYTES_LIT("the request failed");
    struct bytes detail = result->detail.len ? result->detail : BYTES_LIT("");
    const char *fate = client_fate_text(result->fate);
    enum coracle_status status = classify(result);
    /* Programs take every other status to mean that the write was refused. But they must be
     * able to tell a full quota, which no retry mends. */
    if (result->fate == CLIENT_FATE_OPEN && status != CORACLE_TIMEOUT &&
        !bytes_equal(text, bytes_str(err_text(ERR_NO_SPACE))))
        status = CORACLE_UNAVAILABLE;
    return library_fail(status, "%.*s%s%.*s%s%s", (int)text.len, text.data, detail.len ? ": " : "",
                        (int)detail.len, detail.data, fate ? "; " : "", fate ? fate : "");
}
