/* What the proxy needs to know about each gRPC method.  Thread: any. */
#pragma once

#include "base/bytes.h"

#include <protobuf-c/protobuf-c.h>

enum proxy_method_flag {
    PROXY_READS = 1 << 0,       /* changes nothing, so it may be sent again */
    PROXY_WRITES_KEYS = 1 << 1, /* changes only the keys that the request names */
    PROXY_WRITES_ANY = 1 << 2,  /* may change the answer to any range */
    PROXY_STREAMS = 1 << 3,     /* has many responses */
    PROXY_WAITS = 1 << 4,       /* may wait for another call of the same client */
    PROXY_UNCONFINED = 1 << 5,  /* leads to any key or lease, so a namespace hides the method */
};

struct proxy_method {
    const char *path;
    unsigned flags;
    /* NULL if the proxy never looks into the method's messages. */
    const ProtobufCMessageDescriptor *request, *response;
};

/* NULL if the proxy does not pass such calls on. */
const struct proxy_method *proxy_method_find(struct bytes path);
