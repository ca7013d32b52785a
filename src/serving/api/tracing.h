/* The spans of operations, with the names and attributes that etcd gives them. Keys appear in
 * spans; values and passwords never do. Thread: the front's. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "observe/span.h"

/* For front_config.trace_operation. */
struct span *tracing_begin_operation(const struct span *call, const char *method,
                                     const ProtobufCMessage *message);
/* The span of one watch, which lasts until the watch is cancelled. May return NULL. */
struct span *tracing_begin_watch(const struct span *call,
                                 const Etcdserverpb__WatchCreateRequest *create);
