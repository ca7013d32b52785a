/* Finds the token among a request's headers, for access.c and v2_fence.c. */
#include "front/access.h"
#include "front/service.h"

struct bytes access_token(const struct request *request)
{
    struct bytes value = BYTES_NONE;
    if (request->call) {
        value = rpc_call_metadata(request->call, RPC_METADATA_TOKEN);
        if (!value.data)
            value = rpc_call_metadata(request->call, RPC_METADATA_AUTHORIZATION);
    } else if (request->exchange) {
        value = request->access.handshake_token;
        if (!value.data)
            value = http_exchange_header(request->exchange, "grpc-metadata-token");
        if (!value.data)
            value = http_exchange_header(request->exchange, "authorization");
    }
    return identity_token(value);
}
