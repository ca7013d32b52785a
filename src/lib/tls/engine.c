#include "tls/engine.h"

#include "base/check.h"
#include "tls/causes.h"
#include "tls/reason.h"

#include <openssl/err.h>
#include <pthread.h>

#define RECORD_BYTES          ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
#define RECORD_OVERHEAD_BYTES 96
/* Each key update costs 20 µs on the loop, and one read could bring 2,000 of them. */
#define CONTROL_MESSAGES_MAX 16
/* The other end can make OpenSSL send alerts, and need not read them. */
#define OUTPUT_BYTES_MAX (1U << 20)

/* ---- OpenSSL's way to the buffers -------------------------------------------------------- */

/* OpenSSL would free its buffer after each record, and wipe all 16 KiB of it after each read. It
 * still wipes what has been read. From 3.2 on, it copies a cleared mode only when keys change, and
 * could then keep a buffer for good. */
static void keep_buffers(struct tls_engine *self, bool more_follows)
{
    if (OpenSSL_version_num() >= 0x30200000L)
        return;
    if (more_follows)
        SSL_clear_mode(self->ssl, SSL_MODE_RELEASE_BUFFERS);
    else
        SSL_set_mode(self->ssl, SSL_MODE_RELEASE_BUFFERS);
}

static int bio_read(BIO *bio, char *to, size_t cap, size_t *ret_len)
{
    struct tls_engine *self = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *ret_len = self->input.len < cap ? self->input.len : cap;
    if (*ret_len == 0 || self->control_messages > CONTROL_MESSAGES_MAX) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, self->input.data, *ret_len);
    self->input = bytes_skip(self->input, *ret_len);
    keep_buffers(self, self->established && self->input.len > 0);
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t len, size_t *ret_len)
{
    struct tls_engine *self = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *ret_len = len;
    return self->output.len < OUTPUT_BYTES_MAX &&
           err_ok(buf_append(&self->output, bytes_of(data, len)));
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method;

static void bio_method_make(void)
{
    bio_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "tls_engine");
    CHECK(bio_method && BIO_meth_set_read_ex(bio_method, bio_read) &&
          BIO_meth_set_write_ex(bio_method, bio_write) &&
          BIO_meth_set_ctrl(bio_method, bio_control));
}

static void attach_buffers(struct tls_engine *self)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, bio_method_make);
    BIO *bio = BIO_new(bio_method);
    CHECK(bio);
    BIO_set_data(bio, self);
    BIO_set_init(bio, 1);
    SSL_set_bio(self->ssl, bio, bio);
}

/* ---- Failures in words ------------------------------------------------------------------- */

/* Each text begins as Go's does, because people search logs and the web for those. */
static const char *alert_text(const struct tls_engine *self, int alert)
{
    switch (alert) {
    case SSL_AD_CERTIFICATE_REQUIRED:
        return "certificate required (the server wants a client certificate)";
    case SSL_AD_UNKNOWN_CA:
        return TLS_CAUSE_UNTRUSTED_ALERT
            " (the other side does not trust the authority that signed our certificate)";
    case SSL_AD_CERTIFICATE_EXPIRED:
        return TLS_CAUSE_EXPIRED_ALERT;
    case SSL_AD_CERTIFICATE_REVOKED:
        return "revoked certificate (our certificate is on the other side's revocation list)";
    case SSL_AD_BAD_CERTIFICATE:
        return self->remote.host && !self->own_not_after_s
                   ? "bad certificate (the server wants a client certificate)"
                   : "bad certificate (the other side refuses our certificate; its log says why)";
    case SSL_AD_HANDSHAKE_FAILURE:
        return self->remote.chain && self->remote.host && !self->own_not_after_s
                   ? "handshake failure (the server wants a client certificate)"
                   : "handshake failure";
    case SSL_AD_PROTOCOL_VERSION:
        return "protocol version not supported";
    default:
        return SSL_alert_desc_string_long(alert);
    }
}

static const char *local_text(const struct tls_engine *self, int code)
{
    switch (code) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "client didn't provide a certificate";
    case SSL_R_NO_SHARED_CIPHER:
        return "no cipher suite supported by both client and server";
    case SSL_R_NO_APPLICATION_PROTOCOL:
        return "client requested unsupported application protocols";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
        return self->remote.host ? "server selected unsupported protocol version"
                                 : "client offered only unsupported versions";
    case SSL_R_WRONG_VERSION_NUMBER:
        if (self->remote.host && !self->established)
            return "first record does not look like a TLS handshake (the server speaks plain "
                   "text: use " TLS_CAUSE_PLAIN_SERVER ")";
        return tls_library_error();
    default:
        return tls_library_error();
    }
}

static err fail(struct tls_engine *self)
{
    unsigned long first = ERR_peek_error();
    int code =
        ERR_GET_LIB(first) == ERR_LIB_SSL && !ERR_COMMON_ERROR(first) ? ERR_GET_REASON(first) : 0;
    int alert = code - SSL_AD_REASON_OFFSET;
    struct tls_reason reason;
    if (self->control_messages > CONTROL_MESSAGES_MAX)
        tls_reason_set(&reason, "tls: too many non-advancing records");
    else if (alert > 0)
        tls_reason_set(&reason, "remote error: tls: %s", alert_text(self, alert));
    else
        tls_reason_set(&reason, "tls: %s", local_text(self, code));
    if (alert == SSL_AD_CERTIFICATE_EXPIRED && self->own_not_after_s)
        tls_reason_add(&reason, " (our certificate is valid from %s until %s)",
                       tls_time_text(self->own_not_before_s).text,
                       tls_time_text(self->own_not_after_s).text);
    ERR_clear_error();
    if (!self->remote.failure) /* the verification has said it better */
        self->remote.failure = strdup(reason.text);
    /* etcd sends internal_error for a moment while its certificate is being replaced. And its
     * tools end with their deadline if their certificate is revoked, which scripts look for. */
    bool may_pass = alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_CERTIFICATE_REVOKED ||
                    alert == SSL_AD_BAD_RECORD_MAC || (self->established && alert <= 0);
    self->failed = may_pass ? ERR_IO : ERR_MISMATCH;
    return self->failed;
}

/* The queue belongs to the thread. What other code has left in it would turn "needs more input"
 * into a failure of this connection. */
static void forget_errors(void)
{
    if (ERR_peek_error())
        ERR_clear_error();
}

/* ---- The handshake ----------------------------------------------------------------------- */

void tls_engine_init(struct tls_engine *self, struct tls_context *context, const char *host,
                     bool http2)
{
    *self = (struct tls_engine){
        .context = context, .remote.host = host ? strdup(host) : NULL, .http2 = http2};
    CHECK(!host || self->remote.host);
}

void tls_engine_done(struct tls_engine *self)
{
    SSL_free(self->ssl);
    sk_X509_pop_free(self->remote.chain, X509_free);
    sk_X509_pop_free(self->remote.later_chain, X509_free);
    free(self->remote.host);
    free(self->remote.subject);
    free(self->remote.failure);
    buf_done(&self->kept);
    buf_done(&self->output);
    buf_done(&self->common_name);
}

void tls_engine_feed(struct tls_engine *self, struct bytes input)
{
    buf_clear(&self->kept);
    CHECK(err_ok(buf_append(&self->kept, input)));
    self->input = buf_bytes(&self->kept);
}

static void count_control(int sent, int version, int type, const void *data, size_t len, SSL *ssl,
                          void *ctx)
{
    struct tls_engine *self = ctx;
    if (type == SSL3_RT_HANDSHAKE || type == SSL3_RT_ALERT)
        self->control_messages++;
}

static void establish(struct tls_engine *self)
{
    const uint8_t *protocol;
    unsigned len;
    SSL_get0_alpn_selected(self->ssl, &protocol, &len);
    self->http2 = bytes_equal(bytes_of(protocol, len), BYTES_LIT("h2"));
    if (self->remote.chain)
        tls_cert_common_name(sk_X509_value(self->remote.chain, 0), &self->common_name);
    SSL_certs_clear(self->ssl); /* an old connection must not keep a replaced key in memory */
    SSL_set_msg_callback(self->ssl, count_control);
    SSL_set_msg_callback_arg(self->ssl, self);
    self->established = true;
}

static err begin(struct tls_engine *self)
{
    self->ssl = tls_context_new_ssl(self->context, &self->remote, self->http2);
    if (!self->ssl)
        return fail(self);
    attach_buffers(self);
    const X509 *own = SSL_get_certificate(self->ssl);
    if (own) {
        self->own_not_before_s = tls_time_s(X509_get0_notBefore(own));
        self->own_not_after_s = tls_time_s(X509_get0_notAfter(own));
    }
    return OK;
}

err tls_engine_handshake(struct tls_engine *self)
{
    TRY(self->failed);
    forget_errors();
    if (!self->ssl)
        TRY(begin(self));
    int result = SSL_do_handshake(self->ssl);
    if (self->input.len == 0)
        buf_done(&self->kept);
    if (result != 1)
        return SSL_get_error(self->ssl, result) == SSL_ERROR_WANT_READ ? ERR_AGAIN : fail(self);
    establish(self);
    return OK;
}

/* ---- Records ----------------------------------------------------------------------------- */

bool tls_engine_has_input(const struct tls_engine *self)
{
    return self->input.len > 0 || self->input_ended || !err_ok(self->failed) ||
           SSL_pending(self->ssl) > 0;
}

static err decrypt_record(struct tls_engine *self, uint8_t *to, size_t cap, size_t *ret_len)
{
    TRY(self->failed);
    if (self->input_ended)
        return ERR_CLOSED;
    if (SSL_read_ex(self->ssl, to, cap, ret_len))
        return OK;
    int why = SSL_get_error(self->ssl, 0);
    if (why == SSL_ERROR_WANT_READ && self->control_messages <= CONTROL_MESSAGES_MAX)
        return ERR_AGAIN;
    if (why != SSL_ERROR_ZERO_RETURN)
        return fail(self);
    self->input_ended = true;
    return ERR_CLOSED;
}

err tls_engine_decrypt(struct tls_engine *self, struct bytes input, void *to, size_t cap,
                       size_t *ret_len)
{
    CHECK(self->established && (input.len == 0 || self->input.len == 0));
    if (input.len > 0) {
        self->input = input;
        self->control_messages = 0;
    }
    forget_errors();
    size_t len = 0;
    err e;
    do {
        size_t more = 0;
        e = decrypt_record(self, (uint8_t *)to + len, cap - len, &more);
        len += err_ok(e) ? more : 0;
    } while (err_ok(e) && len < cap && tls_engine_has_input(self));
    if (self->input.len == 0)
        buf_done(&self->kept);
    else if (input.len > 0)
        tls_engine_feed(self, self->input);
    if (len == 0)
        return e; /* behind good bytes, an error waits for the next call */
    *ret_len = len;
    return OK;
}

/* The next 1 to max bytes that lie together. */
static struct bytes cursor_take(struct tls_cursor *self, size_t max)
{
    for (; self->offset >= self->iov->iov_len; self->iov++)
        self->offset -= self->iov->iov_len;
    struct bytes run = bytes_skip(bytes_of(self->iov->iov_base, self->iov->iov_len), self->offset);
    if (run.len > max)
        run.len = max;
    self->offset += run.len;
    return run;
}

/* The next len bytes, copied to `scratch` only if they are scattered. */
static const uint8_t *cursor_gather(struct tls_cursor *self, size_t len, uint8_t *scratch)
{
    for (size_t at = 0; at < len;) {
        struct bytes run = cursor_take(self, len - at);
        if (run.len == len)
            return run.data;
        memcpy(scratch + at, run.data, run.len);
        at += run.len;
    }
    return scratch;
}

err tls_engine_encrypt(struct tls_engine *self, struct tls_cursor *from, size_t len)
{
    uint8_t scratch[RECORD_BYTES];
    CHECK(self->established);
    TRY(self->failed);
    TRY(buf_reserve(&self->output, len + (len / RECORD_BYTES + 1) * RECORD_OVERHEAD_BYTES));
    forget_errors();
    while (len > 0) {
        size_t record_len = len < RECORD_BYTES ? len : RECORD_BYTES, written;
        keep_buffers(self, len > record_len);
        if (!SSL_write_ex(self->ssl, cursor_gather(from, record_len, scratch), record_len,
                          &written))
            return fail(self);
        len -= record_len;
    }
    return OK;
}

void tls_engine_close_notify(struct tls_engine *self)
{
    if (!self->established || !err_ok(self->failed) ||
        (SSL_get_shutdown(self->ssl) & SSL_SENT_SHUTDOWN))
        return;
    (void)SSL_shutdown(self->ssl);
    forget_errors();
}
