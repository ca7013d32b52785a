#include "discovery/verify.h"

#include "io/lookup.h"
#include "tls/socket.h"

#define HANDSHAKE_MS 5000
#define POLL_MS      100

static err shake_hands(struct io_loop *loop, struct io_socket *socket, struct list *ready,
                       const struct srv_record *record, struct tls_context *tls)
{
    struct io_address address;
    TRY(io_lookup_first(record->host, record->port, &address));
    io_loop_refresh(loop);
    const struct tls_dial dial = {
        .context = tls, .host = record->host, .deadline_ms = io_loop_now_ms(loop) + HANDSHAKE_MS};
    TRY(io_socket_connect(socket, loop, &address, dial.deadline_ms, ready));
    tls_socket_dial(socket, &dial);
    while (!(socket->ready & (IO_READY_CONNECTED | IO_READY_FAILED)))
        io_loop_run_once(loop, POLL_MS);
    return socket->ready & IO_READY_FAILED ? socket->error : OK;
}

const char *srv_record_verify(const struct srv_record *record, struct tls_context *tls,
                              struct arena *arena)
{
    struct io_loop *loop = NULL;
    struct io_socket socket = {.fd = -1};
    struct list ready;
    const char *why = NULL;
    list_init(&ready);
    err e = io_loop_new(&loop);
    if (err_ok(e))
        e = shake_hands(loop, &socket, &ready, record, tls);
    if (!err_ok(e)) {
        why = tls_socket_failure(&socket);
        why = arena_copy_str(arena, bytes_str(why ? why : err_text(e)));
    }
    io_socket_close(&socket);
    io_loop_free(loop);
    return why;
}
