/* The metrics of calls: grpc_server_*, and etcd's own counters of requests and client traffic.
 * Thread: any; call_metrics_init and call_metrics_new only before fronts run. */
#pragma once

#include "front/service.h"

/* extensive: each method also gets a histogram of durations. */
void call_metrics_init(bool extensive);
/* Registers a method's series, which live as long as the process. */
struct method_metrics *call_metrics_new(const struct method *method);

void call_metrics_started(const struct method *method);
/* version: the call's client-api-version; may be empty. */
void call_metrics_client(const struct method *method, struct bytes version);
/* bytes: of the message as protobuf, also at the gateway. */
void call_metrics_message(const struct method *method, bool sent, size_t bytes);
void call_metrics_handled(const struct method *method, unsigned code, uint64_t took_ns);
/* For a request that succeeded or reached the core. only_reads: a transaction without writes. */
void call_metrics_request(const struct method *method, bool only_reads, unsigned code,
                          uint64_t took_ns);
/* took_ns leaves out the wait for the read barrier. */
void call_metrics_range(bool succeeded, uint64_t took_ns);
/* A stream ends because a message could not be received or sent. */
void call_metrics_stream_failed(const struct method *method, bool sending);
