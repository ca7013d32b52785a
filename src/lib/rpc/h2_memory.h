/* The allocator of a server's HTTP/2 session, which lets an idle connection give pages back.
 *
 * nghttp2 allocates two large things with a session and keeps them to its end: a table of streams,
 * and a buffer in which it encodes each frame. Here they get pages of their own:
 *
 *     | table, 4 KiB | frame buffer, 16 KiB and a frame's head |
 *
 * They are recognised by their sizes. Everything else comes from the pool, and so do these two if
 * another version of nghttp2 asks for other sizes.
 * Thread: the pool's.  Owns: the pages. */
#pragma once

#include "rpc/pool_internal.h"

struct h2_memory {
    struct rpc_pool *pool;
    uint8_t *pages;
    uint8_t *table, *frame; /* in `pages`; NULL: not handed out */
    bool is_new;            /* the session is being made */
};

/* Makes a server's session that allocates from self. Delete the session before h2_memory_done. */
nghttp2_session *h2_memory_open(struct h2_memory *self, struct rpc_pool *pool, void *user_data);
void h2_memory_done(struct h2_memory *self);
/* Returns the pages that hold nothing to the system. They come back, zeroed, at their next use. */
void h2_memory_trim(struct h2_memory *self, nghttp2_session *session);
