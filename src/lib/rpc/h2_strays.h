/* Takes stray frames out of a client's input: RST_STREAM and WINDOW_UPDATE for a stream that was
 * never opened.
 *
 * gRPC's C core (Python, C++, Ruby, PHP) resets a call that ends before its headers were written.
 * etcd ignores that frame. nghttp2 would close the connection with all its other calls and watches,
 * as RFC 9113 (5.1) demands, and has no option against it.
 * Thread: the connection's.  Owns: nothing. */
#pragma once

#include "rpc/h2_link.h"

struct h2_strays {
    uint32_t opened_id;  /* the highest stream for which HEADERS came */
    uint32_t rest_bytes; /* of the preface, or of the current frame's payload */
    bool is_stray;       /* the current frame */
    uint8_t head_len;
    uint8_t head[H2_FRAME_HEAD_BYTES]; /* a head that came in pieces */
};

void h2_strays_init(struct h2_strays *self);
/* Consumes at least one byte of *in, which must not be empty, and returns what nghttp2 is to read
 * next, if anything. Payloads stay where they are in *in. */
struct bytes h2_strays_pass(struct h2_strays *self, struct bytes *in);
