/* What one HTTP/2 stream has to send and no window has taken yet: literal runs and data sources, in
 * order. Shared by calls, exchanges and client calls.
 *
 * The bytes form *pieces*, and no frame holds bytes of two. An item is one piece, except in blocks
 * of gRPC messages: there each message's prefix tells where it ends, which may be in a data source.
 * An outbox that packs makes one piece of all that it holds.
 * Thread: the connection's.  Owns: its items. */
#pragma once

#include "rpc/out.h"

/* One waiting run of output. Literal parts are copied, or lent for the duration of one function.
 * Lending is the fast path of a unary answer, which usually leaves nothing to copy. */
struct outbox_item {
    struct outbox_item *next;
    struct out_source *source; /* NULL: literal */
    const struct bytes *lent;  /* literal in parts; NULL: in data */
    unsigned lent_count;
    size_t len;
    size_t taken;
    size_t cap; /* of data in a block of messages, else 0 */
    uint8_t data[];
};

struct outbox {
    struct outbox_item *first, *last;
    size_t bytes;
    size_t source_bytes; /* of them, in data sources */
    size_t cut_bytes;    /* the rest of a piece that has been framed in part */
    bool packs;          /* set it before the first frame */
};

void outbox_done(struct outbox *self, struct rpc_pool *pool);
static inline size_t outbox_held(const struct outbox *self)
{
    return self->bytes - self->source_bytes;
}
/* A gRPC message of len bytes, with its prefix. If the parts are shorter, a data source with the
 * rest must follow. Small messages share a block of up to 8 KiB, twice as large as the last. */
void outbox_put_message(struct outbox *self, struct rpc_pool *pool, const struct bytes *parts,
                        unsigned part_count, size_t len);
/* The piece must not be empty. */
void outbox_put(struct outbox *self, struct rpc_pool *pool, struct bytes piece);
void outbox_put_source(struct outbox *self, struct rpc_pool *pool,
                       const struct rpc_data_source *source);
/* Puts item (the caller's, with lent parts) at the end; outbox_unlend takes it out again and
 * copies what is left. Nothing may be put between the two. */
void outbox_lend(struct outbox *self, struct outbox_item *item, const struct bytes *parts,
                 unsigned part_count);
void outbox_unlend(struct outbox *self, struct rpc_pool *pool, struct outbox_item *item);
/* What is left of the first piece; 0 if the outbox is empty. */
size_t outbox_piece_bytes(const struct outbox *self);
/* Moves n <= outbox_piece_bytes into the connection's queue. */
void outbox_frame(struct outbox *self, struct out *out, size_t n);
/* The next bytes can never be made: a data source broke. */
bool outbox_broken(const struct outbox *self);
/* Of a broken one: whether the client may repeat the call (data_source.h). */
bool outbox_may_repeat(const struct outbox *self);

size_t parts_len(const struct bytes *parts, unsigned part_count);
