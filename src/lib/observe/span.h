/* Spans of distributed traces, and the queue in which finished spans wait for their export.
 *
 * A call that carries a `traceparent` (W3C Trace Context) is traced if its caller traces it; of the
 * other calls a fixed share is. Tracing never holds a call up: a span that finds the queue full is
 * dropped and counted.
 * Thread: a span one at a time; the tracer any. Owns: the tracer its queue, a span itself. */
#pragma once

#include "base/bytes.h"

#include <protobuf-c/protobuf-c.h>

#define TRACER_RATE_ALL 1000000

struct tracer;
struct span;

/* rate: how many of TRACER_RATE_ALL calls without a parent are traced. */
struct tracer *tracer_new(uint32_t rate);
/* All its spans have ended. */
void tracer_free(struct tracer *self);
/* Takes the oldest finished spans and returns their number. Each is an encoded otlp.Span, which the
 * caller frees with free(). */
size_t tracer_take(struct tracer *self, size_t count_max, ProtobufCBinaryData *ret_spans);
/* Spans dropped since the last call. */
uint64_t tracer_take_dropped(struct tracer *self);

/* The span of a call that this process serves; NULL if the call is not traced. A traceparent that
 * is empty or malformed counts as absent. */
struct span *span_begin_call(struct tracer *tracer, struct bytes traceparent, const char *service,
                             const char *method);
/* The child may outlive its parent. NULL if too many spans are open.
 * Here and below, names and keys are borrowed for the life of the span, and self may be NULL. */
struct span *span_begin_child(const struct span *self, const char *name);
/* Keeps the first 256 bytes. If they are not text, unprintable bytes are written as \xNN. */
void span_set_text(struct span *self, const char *key, struct bytes value);
void span_set_int(struct span *self, const char *key, int64_t value);
void span_set_bool(struct span *self, const char *key, bool value);
void span_set_failed(struct span *self, const char *message);
/* The first eight events are kept. */
void span_add_event(struct span *self, const char *name);
/* Queues and frees the span. */
void span_end(struct span *self);
