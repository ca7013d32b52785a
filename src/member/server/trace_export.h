/* Sends finished spans to an OpenTelemetry collector: OTLP over plain gRPC, in batches, from a
 * thread of its own. A batch that the collector has not taken within ten seconds is dropped.
 * Thread: the starting one. Owns: the tracer, the thread and its connection. */
#pragma once

#include "config/config.h"
#include "observe/span.h"

struct trace_export;

/* Fails: ERR_SYNTAX for a bad address; ERR_LIMIT. */
err trace_export_new(const struct config *config, struct trace_export **ret_export);
/* All spans have ended. Sends what is left for 200 ms at most. NULL is legal. */
void trace_export_free(struct trace_export *self);
/* NULL if self is NULL. */
struct tracer *trace_export_tracer(const struct trace_export *self);
