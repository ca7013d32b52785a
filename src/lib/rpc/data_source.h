/* A data source: a known number of bytes that are produced only when the socket can take them. So a
 * list of any size is sent without a buffer of its size. The output queue holds just the length,
 * and at write time the source points iovecs at the stored values.
 *
 * A source has two positions, committed <= shown. The socket has taken the bytes before
 * `committed`; the write being prepared covers those before `shown`. `produce` moves shown
 * forwards. `advance` moves committed forwards and resets shown to it, so after a short write some
 * bytes are simply shown again. Shown bytes must stay valid until the next advance or release.
 * Thread: the connection's. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#include <sys/uio.h>

/* Where produce puts its bytes: iovecs of one write, filled in order. */
struct rpc_slice;

/* Adds as much of a run as fits. A run shorter than RPC_LEND_BYTES is copied; a longer one is lent
 * and must stay valid as described above. Returns the bytes taken, fewer than run.len if the slice
 * is full. */
#define RPC_LEND_BYTES 512
size_t rpc_slice_put(struct rpc_slice *self, struct bytes run);
/* Bytes that still fit; 0: full. */
size_t rpc_slice_capacity(const struct rpc_slice *self);

struct rpc_data_source_ops {
    /* Shows bytes from the shown position on, until the slice is full or the source ends; at least
     * one byte if there is space. Any error (such as a broken pin) resets the call. If the client
     * could mistake what it has received for a whole message, the connection is closed instead.
     * Only ERR_AGAIN is no failure: it ends this write after what has been shown. If that is
     * nothing, the source's owner must ask for the connection's output again later.
     * ERR_DECLINED says that the call has had no effect. It is reset with REFUSED_STREAM, the only
     * code that gRPC clients report as Unavailable and so try again. */
    err (*produce)(void *ctx, struct rpc_slice *slice);
    /* The socket took n bytes (0 too) after the committed position; shown goes back to there. */
    void (*advance)(void *ctx, size_t n);
    /* Called exactly once, when all bytes are sent or the call is gone. */
    void (*release)(void *ctx);
};

struct rpc_data_source {
    size_t len; /* exactly so many bytes can be produced; 0 is legal */
    const struct rpc_data_source_ops *ops;
    void *ctx;
};

/* Takes the next len bytes out of a source, as a socket would. Not between produce and advance.
 * Fails: as produce; ERR_CORRUPT if the source ends early. */
err rpc_data_source_copy(const struct rpc_data_source *self, uint8_t *to, size_t len);
