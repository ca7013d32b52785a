/* The allocator of a server's HTTP/2 session, which lets an idle connection give pages back.
 *
 * A new session allocates large blocks of which it uses little. Its blocks come from a run of pages
 * for as long as they fit, and all others from the pool:
 *
 *     | small blocks | large blocks ->          <- blocks of whole pages |
 *
 * Only pages that are all zero are given back, and they read the same afterwards. So it does not
 * matter what nghttp2 keeps in a block, or which sizes it asks for.
 * Thread: the pool's.  Owns: the pages. */
#pragma once

#include "rpc/pool_internal.h"

struct h2_memory {
    struct rpc_pool *pool;
    uint8_t *pages;
    uint32_t low, high; /* the bytes between these offsets are free */
    bool is_new;        /* the session is being made */
};

/* Makes a server's session that allocates from self. Delete the session before h2_memory_done. */
nghttp2_session *h2_memory_open(struct h2_memory *self, struct rpc_pool *pool, void *user_data);
void h2_memory_done(struct h2_memory *self);
/* Returns the pages that are all zero to the system. */
void h2_memory_trim(struct h2_memory *self);
