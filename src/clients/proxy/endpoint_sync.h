/* --endpoints-auto-sync-interval: the proxy's endpoints follow the client URLs of the started
 * voting members.  Thread: the loop's. */
#pragma once

#include "proxy/own_call.h"

struct endpoint_sync {
    struct own_call call; /* stopping it ends the syncing */
    struct proxy_context *proxy;
};

void endpoint_sync_start(struct endpoint_sync *self, struct proxy_context *proxy);
