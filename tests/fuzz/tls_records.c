/* The server's end of TLS, against OpenSSL's client and any bytes between that client's records.
 * The server must decrypt nothing that the client has not written. The steps (steps.h):
 *
 *     a  LIST   offer these protocols     h        one flight of the handshake
 *     2         offer only TLS 1.2        w  TEXT  write
 *     r  BYTES  sent as they are          k  N     update the keys 2 N times
 *     c         send close_notify         n        show no certificate
 *
 * The keys are random, so only the lengths of the records repeat. */
#include "base/arena.h"
#include "steps.h"
#include "tls/engine.h"
#include "tls/issue.h"

#include <stdlib.h>
#include <unistd.h>

#define STEPS_MAX 32

struct link {
    SSL *client;
    struct tls_engine server;
    struct buf written, decrypted;
};

static struct tls_context *server_context;
static SSL_CTX *client_context;

/* Both ends show the same certificate, and keep it when the files are gone. */
static void make_contexts(void)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    char folder[] = "/tmp/fuzz-tls-XXXXXX";
    CHECK(mkdtemp(folder));
    const char *cert = arena_printf(&arena, "%s/cert", folder);
    const char *key = arena_printf(&arena, "%s/key", folder);
    const struct tls_order order = {.role = TLS_ROLE_SERVER, .days = 1000};
    const struct tls_settings settings = {.cert_file = cert, .key_file = key, .ca_file = cert};
    struct tls_refusal refusal;
    CHECK(err_ok(tls_issue(&order, cert, key, &refusal.reason)));
    CHECK(err_ok(tls_context_new(&settings, &server_context, &refusal)));
    client_context = SSL_CTX_new(TLS_client_method());
    CHECK(SSL_CTX_use_certificate_file(client_context, cert, SSL_FILETYPE_PEM) &&
          SSL_CTX_use_PrivateKey_file(client_context, key, SSL_FILETYPE_PEM));
    CHECK(unlink(cert) == 0 && unlink(key) == 0 && rmdir(folder) == 0);
}

static void take_step(struct link *self, struct bytes step)
{
    SSL *client = self->client;
    switch (take_byte(&step)) {
    case 'a':
        (void)!SSL_set_alpn_protos(client, step.data, (unsigned)step.len);
        break;
    case '2':
        (void)SSL_set_max_proto_version(client, TLS1_2_VERSION);
        break;
    case 'n':
        SSL_certs_clear(client);
        break;
    case 'h':
        (void)SSL_do_handshake(client);
        break;
    case 'w':
        if (SSL_write(client, step.data, (int)step.len) > 0)
            append(&self->written, step);
        break;
    case 'k':
        for (unsigned left = 2U * take_digit(&step); left; left--)
            if (SSL_key_update(client, SSL_KEY_UPDATE_REQUESTED))
                (void)SSL_do_handshake(client);
        break;
    case 'c':
        (void)SSL_shutdown(client);
        break;
    default:
        (void)BIO_write(SSL_get_wbio(client), step.data, (int)step.len);
    }
}

/* ERR_AGAIN if the connection goes on. */
static err serve(struct link *self, struct bytes input)
{
    if (!self->server.established) {
        tls_engine_feed(&self->server, input);
        TRY(tls_engine_handshake(&self->server));
        input = BYTES_NONE;
    }
    for (;; input = BYTES_NONE) {
        uint8_t text[16];
        size_t len;
        TRY(tls_engine_decrypt(&self->server, input, text, sizeof(text), &len));
        append(&self->decrypted, bytes_of(text, len));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!server_context)
        make_contexts();
    struct link self = {.client = SSL_new(client_context)};
    BIO *to_client = BIO_new(BIO_s_mem()), *to_server = BIO_new(BIO_s_mem());
    SSL_set_bio(self.client, to_client, to_server);
    SSL_set_connect_state(self.client);
    tls_engine_init(&self.server, server_context, NULL, true);
    struct bytes input = bytes_of(data, size);
    err e = ERR_AGAIN;
    for (unsigned i = 0; i < STEPS_MAX && input.len && err_is(e, ERR_AGAIN); i++) {
        take_step(&self, take_until(&input, STEP_SEPARATOR));
        char *sent;
        long len = BIO_get_mem_data(to_server, &sent);
        if (len > 0)
            e = serve(&self, bytes_of(sent, (size_t)len));
        (void)BIO_reset(to_server);
        (void)BIO_write(to_client, self.server.output.data, (int)self.server.output.len);
        buf_clear(&self.server.output);
    }
    CHECK(err_is(e, ERR_AGAIN) || err_is(e, ERR_CLOSED) || self.server.remote.failure);
    CHECK(bytes_has_prefix(buf_bytes(&self.written), buf_bytes(&self.decrypted)));
    tls_engine_done(&self.server);
    SSL_free(self.client);
    buf_done(&self.written);
    buf_done(&self.decrypted);
    return 0;
}
