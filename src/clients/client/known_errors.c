#include "client/client.h"

#include "base/array.h"

#include <string.h>

/* Texts that base's table has because servers say them, but that etcd's clients have no name for.
 */
static const char *const unnamed[] = {
    "etcdserver: invalid client api version",
    "etcdserver: watch canceled",
    "etcdserver: permission not given",
    "etcdserver: request timed out, waiting for the applied index took too long",
    "etcdserver: request canceled",
    "etcdserver: context deadline exceeded",
    "etcdserver: unknown method",
};

static const char *const texts[] = {
#define X(name, grpc, text) (text),
#include "base/err_table.h"
#undef X
};

bool client_error_known(struct bytes text)
{
    if (!bytes_has_prefix(text, BYTES_LIT("etcdserver: ")))
        return false;
    for (size_t i = 0; i < COUNT(unnamed); i++)
        if (bytes_equal(text, bytes_str(unnamed[i])))
            return false;
    for (size_t i = 0; i < COUNT(texts); i++)
        if (bytes_equal(text, bytes_str(texts[i])))
            return true;
    return false;
}

bool client_error_is_crowded(struct bytes text)
{
    return bytes_equal(text, bytes_str(err_text(ERR_REQUEST_TOO_MANY_REQUESTS)));
}
