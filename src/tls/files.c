#include "tls/files.h"

#include "base/check.h"
#include "tls/reason.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <unistd.h>

#define FIRST_READ_BYTES 8192

/* ---- Bytes ------------------------------------------------------------------------------- */

/* Returns 0 or an errno. */
static int read_all(struct tls_file *self, int fd)
{
    for (size_t cap = 0;;) {
        if (self->len == cap) {
            if (cap >= TLS_FILE_BYTES_MAX)
                return EFBIG;
            cap = cap ? 2 * cap : FIRST_READ_BYTES;
            self->data = OPENSSL_clear_realloc(self->data, self->len, cap);
            CHECK(self->data);
        }
        ssize_t n = read(fd, self->data + self->len, cap - self->len);
        if (n == 0)
            return 0;
        if (n > 0)
            self->len += (size_t)n;
        else if (errno != EINTR)
            return errno;
    }
}

err tls_file_read(struct tls_file *self, const char *path, struct tls_reason *ret_reason)
{
    *self = (struct tls_file){.path = path};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int number = fd < 0 ? errno : read_all(self, fd);
    if (fd >= 0)
        (void)close(fd);
    if (number == 0)
        return OK;
    char room[128];
    const char *why = strerror_r(number, room, sizeof(room));
    return TLS_REFUSE(ret_reason, "%s %s: %c%s", fd < 0 ? "open" : "read", path,
                      tolower((unsigned char)why[0]), why + 1);
}

void tls_file_done(struct tls_file *self)
{
    OPENSSL_clear_free(self->data, self->len);
    *self = (struct tls_file){0};
}

/* ---- PEM --------------------------------------------------------------------------------- */

static BIO *reader_new(const struct tls_file *file)
{
    BIO *reader = BIO_new_mem_buf(file->data, (int)file->len);
    CHECK(reader);
    ERR_clear_error();
    return reader;
}

/* Without this callback OpenSSL would ask for a password on the terminal. */
static int no_password(char *to, int cap, int writing, void *was_asked)
{
    if (was_asked)
        *(bool *)was_asked = true;
    return -1;
}

/* OpenSSL takes a "-----BEGIN" line that is cut off for text between blocks. */
static bool ends_in_begin_line(const struct tls_file *file)
{
    const uint8_t *newline = memrchr(file->data, '\n', file->len);
    struct bytes last = bytes_skip(bytes_of(file->data, file->len),
                                   newline ? (size_t)(newline - file->data) + 1 : 0);
    const struct bytes begin = BYTES_LIT("-----BEGIN");
    return last.len > 0 && (bytes_has_prefix(last, begin) || bytes_has_prefix(begin, last));
}

/* After a read has given nothing. True: the reader had come to the end of a whole file. */
static bool reader_end(BIO *reader, const struct tls_file *file)
{
    unsigned long last = ERR_peek_last_error();
    ERR_clear_error();
    BIO_free(reader);
    return ERR_GET_LIB(last) == ERR_LIB_PEM && ERR_GET_REASON(last) == PEM_R_NO_START_LINE &&
           !ends_in_begin_line(file);
}

err tls_contents_parse_certs(struct tls_contents *self, const struct tls_file *file,
                             struct tls_reason *ret_reason)
{
    BIO *reader = reader_new(file);
    self->certs = sk_X509_new_null();
    CHECK(self->certs);
    for (X509 *cert; (cert = PEM_read_bio_X509(reader, NULL, no_password, NULL));) {
        (void)X509_check_purpose(cert, -1, 0); /* fills its caches before threads share it */
        CHECK(sk_X509_push(self->certs, cert));
    }
    if (!reader_end(reader, file))
        return TLS_REFUSE(ret_reason,
                          "%s: x509: malformed certificate (number %d is cut off or damaged)",
                          file->path, sk_X509_num(self->certs) + 1);
    if (sk_X509_num(self->certs) == 0)
        return TLS_REFUSE(ret_reason, "%s: tls: failed to find any PEM data in certificate input",
                          file->path);
    return OK;
}

err tls_contents_parse_key(struct tls_contents *self, const struct tls_file *file,
                           struct tls_reason *ret_reason)
{
    BIO *reader = reader_new(file);
    bool encrypted = false;
    self->key = PEM_read_bio_PrivateKey(reader, NULL, no_password, &encrypted);
    BIO_free(reader);
    bool fits = self->key && X509_check_private_key(sk_X509_value(self->certs, 0), self->key);
    ERR_clear_error();
    if (fits)
        return OK;
    return TLS_REFUSE(ret_reason, "%s: tls: %s", file->path,
                      self->key   ? "private key does not match public key"
                      : encrypted ? "the key is protected by a password; `openssl pkey` removes it"
                                  : "failed to find any PEM data in key input");
}

static void add_crl(struct tls_contents *self, X509_CRL *crl)
{
    /* The first search would sort it, perhaps on a loop. */
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(crl));
    CHECK(sk_X509_CRL_push(self->crls, crl));
}

err tls_contents_parse_crls(struct tls_contents *self, const struct tls_file *file,
                            struct tls_reason *ret_reason)
{
    self->crls = sk_X509_CRL_new_null();
    CHECK(self->crls);
    const uint8_t *at = file->data, *end = at + file->len;
    X509_CRL *crl;
    while (at < end && (crl = d2i_X509_CRL(NULL, &at, end - at)))
        add_crl(self, crl);
    while (at < end && isspace(*at))
        at++;
    bool whole = at == end;
    if (sk_X509_CRL_num(self->crls) == 0) {
        BIO *reader = reader_new(file);
        while ((crl = PEM_read_bio_X509_CRL(reader, NULL, no_password, NULL)))
            add_crl(self, crl);
        whole = reader_end(reader, file);
    }
    ERR_clear_error();
    if (!whole || sk_X509_CRL_num(self->crls) == 0)
        return TLS_REFUSE(ret_reason, "%s: x509: malformed crl", file->path);
    return OK;
}

err tls_contents_load(struct tls_contents *self, const char *cert_path, const char *key_path,
                      struct tls_reason *ret_reason)
{
    struct tls_file AUTO(tls_file_done) cert = {0};
    struct tls_file AUTO(tls_file_done) key = {0};
    TRY(tls_file_read(&cert, cert_path, ret_reason));
    TRY(tls_contents_parse_certs(self, &cert, ret_reason));
    if (!key_path)
        return OK;
    TRY(tls_file_read(&key, key_path, ret_reason));
    return tls_contents_parse_key(self, &key, ret_reason);
}

bool tls_contents_revoke(const struct tls_contents *self, const X509 *cert, const X509_NAME *except)
{
    X509_REVOKED *entry;
    for (int i = 0; i < sk_X509_CRL_num(self->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(self->crls, i);
        if (X509_CRL_get0_by_serial(crl, &entry, X509_get0_serialNumber(cert)) &&
            (!except || X509_NAME_cmp(except, X509_CRL_get_issuer(crl)) != 0))
            return true;
    }
    return false;
}

void tls_contents_done(struct tls_contents *self)
{
    sk_X509_pop_free(self->certs, X509_free);
    EVP_PKEY_free(self->key);
    sk_X509_CRL_pop_free(self->crls, X509_CRL_free);
    *self = (struct tls_contents){0};
}
