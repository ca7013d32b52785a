/* What the connections of one loop share: limits, memory of HTTP/2 sessions and output, and one
 * timer wheel for every deadline of every connection and call (a wheel, not a timer each).
 * Thread: the loop's.  Owns: its memory; must outlive its connections. */
#pragma once

#include "rpc/limits.h"

struct rpc_pool;

/* now_ms: monotonic, here and wherever it is passed; never goes back. */
struct rpc_pool *rpc_pool_new(const struct rpc_limits *limits, uint64_t now_ms);
/* Every connection and client must be freed before. NULL is legal. */
void rpc_pool_free(struct rpc_pool *self);
const struct rpc_limits *rpc_pool_limits(const struct rpc_pool *self);

/* Sets the time from which new deadlines count. Call it before making a connection or beginning a
 * request: the pool otherwise learns the time only from reads and ticks, so an idle pool would set
 * deadlines that have already passed. */
void rpc_pool_set_now(struct rpc_pool *self, uint64_t now_ms);
/* Runs what is due: call deadlines, keepalive, timeouts; the events come through the handlers.
 * Never call it from inside a handler. */
void rpc_pool_tick(struct rpc_pool *self, uint64_t now_ms);
/* When to tick next at the latest; UINT64_MAX: nothing waits. */
uint64_t rpc_pool_next_ms(const struct rpc_pool *self);
/* Bytes that the pool holds from malloc, in use or kept for reuse. */
size_t rpc_pool_bytes(const struct rpc_pool *self);
/* Frees what is kept for reuse. Not between rpc_conn_output and rpc_conn_wrote. */
void rpc_pool_free_spares(struct rpc_pool *self);
/* How far the memory in use has fallen below its peak since the last rpc_pool_forget_freed. */
size_t rpc_pool_freed_bytes(const struct rpc_pool *self);
void rpc_pool_forget_freed(struct rpc_pool *self);
/* The memory that counts against limits.bodies_bytes_max. */
size_t rpc_pool_bodies_bytes(const struct rpc_pool *self);
/* The memory that counts against limits.unsent_bytes_max. */
size_t rpc_pool_unsent_bytes(const struct rpc_pool *self);
/* What limits.call_unsent_bytes_max comes to at present: see limits.crowded_bytes. */
size_t rpc_pool_call_unsent_bytes_max(const struct rpc_pool *self);
/* What other pools hold of these three limits, if several share them. */
void rpc_pool_set_elsewhere(struct rpc_pool *self, size_t arriving_bytes, size_t bodies_bytes,
                            size_t unsent_bytes);
/* Changes two of those limits. */
void rpc_pool_set_limits(struct rpc_pool *self, size_t arriving_bytes_max, size_t unsent_bytes_max);
/* The server's connections that speak HTTP/2. */
unsigned rpc_pool_session_count(const struct rpc_pool *self);
/* The memory that counts against limits.arriving_bytes_max. */
size_t rpc_pool_arriving_bytes(const struct rpc_pool *self);
