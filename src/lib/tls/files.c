#include "tls/files.h"

#include "base/check.h"
#include "tls/reason.h"
#include "wire/pem.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <unistd.h>

#define FIRST_READ_BYTES 8192
#define DAMAGED          " (a block is cut off or damaged)"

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
    char scratch[128];
    const char *why = strerror_r(number, scratch, sizeof(scratch));
    return TLS_REFUSE(ret_reason, "%s %s: %c%s", fd < 0 ? "open" : "read", path,
                      tolower((unsigned char)why[0]), why + 1);
}

void tls_file_done(struct tls_file *self)
{
    OPENSSL_clear_free(self->data, self->len);
    *self = (struct tls_file){0};
}

/* ---- PEM --------------------------------------------------------------------------------- */

static err parse_certs(struct tls_contents *self, const struct tls_file *file, bool any_label,
                       struct tls_reason *ret_reason)
{
    struct pem_reader AUTO(pem_reader_done) reader;
    pem_reader_init(&reader, bytes_of(file->data, file->len));
    self->certs = sk_X509_new_null();
    CHECK(self->certs);
    for (struct pem_block block; pem_reader_next(&reader, &block);) {
        bool is_labelled = bytes_equal(block.label, BYTES_LIT("CERTIFICATE"));
        X509 *cert = is_labelled || any_label ? tls_cert_decode(block.der) : NULL;
        if (cert)
            CHECK(sk_X509_push(self->certs, cert));
        else if (is_labelled)
            return TLS_REFUSE(ret_reason, "%s: x509: malformed certificate (number %d)", file->path,
                              sk_X509_num(self->certs) + 1);
    }
    self->damaged_blocks = reader.damaged;
    self->cut_off = reader.cut_off;
    if (sk_X509_num(self->certs) == 0)
        return TLS_REFUSE(ret_reason, "%s: tls: failed to find any PEM data in certificate input%s",
                          file->path, reader.damaged ? DAMAGED : "");
    return OK;
}

err tls_contents_parse_certs(struct tls_contents *self, const struct tls_file *file,
                             struct tls_reason *ret_reason)
{
    return parse_certs(self, file, false, ret_reason);
}

err tls_contents_parse_authorities(struct tls_contents *self, const struct tls_file *file,
                                   struct tls_reason *ret_reason)
{
    return parse_certs(self, file, true, ret_reason);
}

static bool is_key_label(struct bytes label)
{
    const struct bytes ending = BYTES_LIT(" PRIVATE KEY");
    return bytes_equal(label, bytes_skip(ending, 1)) ||
           (label.len >= ending.len &&
            bytes_equal(bytes_skip(label, label.len - ending.len), ending));
}

err tls_contents_parse_key(struct tls_contents *self, const struct tls_file *file,
                           struct tls_reason *ret_reason)
{
    struct pem_reader AUTO(pem_reader_done) reader;
    struct pem_block block;
    pem_reader_init(&reader, bytes_of(file->data, file->len));
    do {
        if (!pem_reader_next(&reader, &block))
            return TLS_REFUSE(ret_reason, "%s: tls: failed to find any PEM data in key input%s",
                              file->path, reader.damaged ? DAMAGED : "");
    } while (!is_key_label(block.label));
    self->key = d2i_AutoPrivateKey(NULL, &block.der.data, (long)block.der.len);
    bool fits = self->key && X509_check_private_key(sk_X509_value(self->certs, 0), self->key);
    ERR_clear_error();
    if (fits)
        return OK;
    bool encrypted = block.has_headers || bytes_has_prefix(block.label, BYTES_LIT("ENCRYPTED"));
    return TLS_REFUSE(ret_reason, "%s: tls: %s", file->path,
                      self->key   ? "private key does not match public key"
                      : encrypted ? "the key is protected by a password; `openssl pkey` removes it"
                                  : "failed to parse private key");
}

static void add_crl(struct tls_contents *self, X509_CRL *crl)
{
    /* The first search would sort it, perhaps on a loop. */
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(crl));
    CHECK(sk_X509_CRL_push(self->crls, crl));
}

/* Returns whether all blocks are whole. */
static bool add_pem_crls(struct tls_contents *self, const struct tls_file *file)
{
    struct pem_reader AUTO(pem_reader_done) reader;
    pem_reader_init(&reader, bytes_of(file->data, file->len));
    for (struct pem_block block; pem_reader_next(&reader, &block);) {
        if (!bytes_equal(block.label, BYTES_LIT("X509 CRL")))
            continue;
        X509_CRL *crl = d2i_X509_CRL(NULL, &block.der.data, (long)block.der.len);
        if (!crl)
            return false;
        add_crl(self, crl);
    }
    return reader.damaged == 0;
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
    if (sk_X509_CRL_num(self->crls) == 0)
        whole = add_pem_crls(self, file);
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
