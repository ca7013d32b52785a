/* One call's DATA: the input is its gRPC frames, cut into HTTP/2 frames as its first bytes say.
 *
 *     byte 0: gzip encoding (bit 0), unary (bit 1), END_STREAM (bit 2); byte 1: length of a cut */
#include "rpc_handlers.h"
#include "steps.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    struct rpc_limits limits = fuzz_limits();
    struct rpc_pool *pool = rpc_pool_new(&limits, 1000);
    struct rpc_conn *conn = rpc_conn_new(pool, RPC_PLAIN, &fuzz_handler, NULL);
    rpc_conn_read(conn, H2_PREFACE, 1000);

    struct buf wire;
    buf_init(&wire, 0);
    struct buf head;
    buf_init(&head, 0);
    append(&head, BYTES_LIT("\x83\x86\x01\1x"));
    append(&head, data[0] & 2 ? BYTES_LIT("\x04\6/f.S/U") : BYTES_LIT("\x04\6/f.S/S"));
    append(&head, BYTES_LIT("\0\14content-type\20application/grpc"));
    if (data[0] & 1)
        append(&head, BYTES_LIT("\0\15grpc-encoding\4gzip"));
    append_frame(&wire, HEADERS, END_HEADERS, 1, buf_bytes(&head));
    buf_done(&head);
    rpc_conn_read(conn, buf_bytes(&wire), 1000);
    CHECK(fuzz_open == 1); /* the DATA of a refused call would be dropped unread */
    buf_clear(&wire);
    size_t cut = data[1] ? data[1] : 16384;
    for (size_t at = 2; at < size; at += cut) {
        size_t n = cut < size - at ? cut : size - at;
        append_frame(&wire, DATA, 0, 1, bytes_of(data + at, n));
    }
    if (data[0] & 4)
        append_frame(&wire, DATA, END_STREAM, 1, BYTES_NONE);
    fuzz_serve(pool, conn, buf_bytes(&wire), data[0] & 8 ? 100 : SIZE_MAX, 5000, 1000);
    buf_done(&wire);
    return 0;
}
