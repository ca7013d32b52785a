/* Every bound of this folder in one struct; each row says what it protects.
 * Fixed when a pool is made; all connections of the pool share them.  Thread: any, read only. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define RPC_SMALL_WINDOW_BYTES 4096
#define RPC_SMALL_BODY_BYTES   8192
/* What all streams of a connection may send at once. One request of etcd's default maximum size
 * fits, so that its sender need not wait. */
#define RPC_CONNECTION_WINDOW_BYTES (2 << 20)

struct rpc_limits {
    /* gRPC messages. */
    size_t receive_bytes_max; /* one message, before and after decompression: one request's
                                 memory; longer ones end their call with ResourceExhausted */
    size_t send_bytes_max;    /* one message sent; longer ones end their call */

    /* HTTP/2. */
    /* MAX_CONCURRENT_STREAMS. UINT32_MAX announces none, because clients silently queue calls above
     * it. */
    uint32_t streams_announced;
    /* Open calls of one connection, whatever was announced; further ones get REFUSED_STREAM. Bounds
     * the work of events that touch every stream. */
    uint32_t streams_max;
    size_t header_list_bytes_max; /* one header list, names + values + 32 each: HPACK bombs; above
                                     it RST_STREAM FRAME_SIZE_ERROR; for HTTP/1.1 431 */
    size_t window_bytes; /* a stream's receive window until its message's length is known */
    /* Connections of a server that get such windows. Further ones get RPC_SMALL_WINDOW_BYTES until
     * one of those closes, because each may bring RPC_CONNECTION_WINDOW_BYTES at any moment. */
    uint32_t wide_conns_max;
    /* Memory of all connections for partly received messages, calls without a message yet, and
     * the headers of open calls. As it fills, connections that hold much get smaller windows. A
     * connection that holds more than is left gets REFUSED_STREAM for further calls. */
    size_t arriving_bytes_max;
    /* SETTINGS and PRIORITY frames allowed in a burst. A SETTINGS frame counts once more for each
     * thousand streams, because it touches them all. */
    uint32_t control_burst;
    /* The same frames allowed each second. A flood gets GOAWAY ENHANCE_YOUR_CALM. */
    uint32_t control_per_s;
    uint32_t continuations_max;    /* CONTINUATION frames after one HEADERS; above: GOAWAY */
    uint32_t settings_entries_max; /* entries of one SETTINGS frame; above: GOAWAY */
    /* Frames other than DATA that wait for the socket. If a client sends requests but does not read
     * the answers, the server stops reading from it at this number. */
    uint32_t queued_frames_max;

    /* Output. */
    size_t slice_bytes;           /* output made ahead of the socket, per connection */
    size_t call_unsent_bytes_max; /* a call is writable below it (rpc_call_writable) */
    /* Replaces those two, if it is lower, once a quarter of unsent_bytes_max is in use. Otherwise
     * thousands of clients that stop reading would each hold both. */
    size_t crowded_bytes;
    /* Answers that wait for one client's windows. Above this, its new calls wait too. */
    size_t conn_unsent_bytes_max;
    /* The same for all connections. New calls wait on a connection that holds more than is left of
     * it. */
    size_t unsent_bytes_max;
    /* A finished answer that makes no progress for this long is dropped. Otherwise a client with a
     * zero window could hold its memory and pins for ever. */
    uint32_t stall_timeout_ms;

    /* Freed blocks that the pool keeps for reuse; further ones go back to malloc. */
    size_t spare_bytes_max;

    /* HTTP/1.1. */
    size_t body_bytes_max;   /* a body collected whole; above it 413 */
    size_t bodies_bytes_max; /* those of all connections: many slow senders; above it 503 */
    /* Replaces that, if it is higher, for a body that declares at most RPC_SMALL_BODY_BYTES. So
     * large uploads keep out no modest client. */
    size_t small_bodies_bytes_max;
    size_t target_bytes_max;   /* request target; above it 414 */
    uint32_t headers_max;      /* header lines; above it 431 */
    size_t pipeline_bytes_max; /* input kept while an earlier request is answered; then the
                                  connection wants no reading */

    /* Time. */
    uint32_t preface_timeout_ms; /* connection made to first request head or client preface */
    uint32_t header_timeout_ms;  /* first byte of a request head to its end (slow headers) */
    uint32_t body_timeout_ms;    /* between two arrivals of a body that is collected whole */
    uint32_t idle_timeout_ms;    /* HTTP/1.1: kept alive without a request; 0: for ever */

    /* Keepalive (--grpc-keepalive-*). */
    uint64_t ping_interval_ms; /* server's PING after so long without input; 0: never */
    uint64_t ping_timeout_ms;  /* no input since that PING: closed */
    bool ping_policing;        /* strikes; a plain port only */
    uint64_t ping_min_ms;      /* pings of a client with open calls nearer than this are strikes;
                                  without calls nearer than two hours */
};

/* etcd's values where etcd has one. */
struct rpc_limits rpc_limits_default(void);
