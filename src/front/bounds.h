/* Bounds on the memory and time that clients can take from one front (docs/limits.md). */
#pragma once

#include <stddef.h>

/* Requests being worked on, and their bytes. Further calls wait undecoded. */
#define FRONT_REQUESTS_MAX      16384
#define FRONT_REQUEST_BYTES_MAX ((size_t)256 << 20)
/* Messages of calls that wait. Above this, only connections without such requests are read. */
#define FRONT_WAITING_BYTES_MAX ((size_t)256 << 20)
/* Streams and lock waiters, which may stay open for ever. Above this, new ones fail. */
#define FRONT_RESTING_BYTES_MAX ((size_t)256 << 20)
/* Memory for large requests that have arrived only in part, shared by all connections. */
#define FRONT_LARGE_BYTES_MAX ((size_t)64 << 20)
/* Output that waits for slow clients. Above this, those with the most output are disconnected. */
#define FRONT_UNSENT_BYTES_MAX ((size_t)512 << 20)
/* Items that sorted ranges collect before they can answer. Above this, further ones wait. */
#define FRONT_SORT_BYTES_MAX ((size_t)256 << 20)
/* Unsorted lists that remember their items for sending, in up to 128 KiB each. Further ones walk
 * the index again. */
#define FRONT_REMEMBERING_WALKS_MAX 128

/* One connection's requests that wait or are worked on. At these limits the front stops reading
 * from the connection, so that one client cannot take all of the front's credit. */
#define CONN_REQUESTS_MAX      4096 /* below the backlog at which writes are refused */
#define CONN_REQUEST_BYTES_MAX ((size_t)64 << 20)
/* One connection's answered requests whose answers the client has not read. Above this, its new
 * calls wait. The connection is still read, because its window updates let the answers out. */
#define CONN_UNREAD_BYTES_MAX ((size_t)64 << 20)

/* How long one stage may run before the loop moves on. */
#define FRONT_SLICE_NS 1000000
/* Freed requests that are kept for reuse, each with its first arena block. */
#define REQUEST_SPARES_MAX 2048
/* An answer up to this size is built in one buffer. A larger one is sent from a data source. */
#define ANSWER_SMALL_BYTES ((size_t)32 << 10)
/* The largest JSON answer that is built in one buffer. */
#define GATEWAY_ANSWER_BYTES_MAX ((size_t)64 << 20)
