#include "tls/issue.h"

#include "base/arena.h"
#include "base/check.h"
#include "io/address.h"
#include "io/replace.h"
#include "tls/reason.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <sys/stat.h>
#include <unistd.h>

#define BACKDATE_S    3600                  /* the clocks of other hosts may be behind */
#define LAST_SECOND_S INT64_C(253402300799) /* of the year 9999 */
#define YEARS_MAX     10000
/* A serial number is a mark, 15 random bytes, and 2 bytes that count the renewals. */
#define SERIAL_BYTES 18
#define SERIAL_MARK  0x43

#define SUFFIXED_PATH_MAX (PATH_MAX + 16)

/* ---- Files ------------------------------------------------------------------------------- */

err tls_make_directory(const char *path, struct tls_reason *ret_reason)
{
    char part[PATH_MAX];
    size_t len = strlen(path);
    if (len == 0 || len >= sizeof(part))
        return TLS_REFUSE(ret_reason, "\"%s\" cannot be the name of a directory", path);
    for (size_t end = 1; end <= len; end++) {
        if (end < len && path[end] != '/')
            continue;
        memcpy(part, path, end);
        part[end] = '\0';
        if (mkdir(part, 0700) && errno != EEXIST)
            return TLS_REFUSE(ret_reason, "mkdir %s: %m", part);
    }
    return OK;
}

static bool write_all(int fd, BIO *content)
{
    char *data;
    for (long len = BIO_get_mem_data(content, &data); len > 0;) {
        ssize_t n = write(fd, data, (size_t)len);
        if (n < 0)
            return false;
        data += n;
        len -= n;
    }
    return true;
}

/* Overwrites `path` with the name of its directory. */
static bool sync_directory_of(char *path)
{
    int dir = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = dir >= 0 && fsync(dir) == 0;
    if (dir >= 0)
        (void)close(dir);
    return synced;
}

err tls_replace_file(const char *path, BIO *content, mode_t mode, struct tls_reason *ret_reason)
{
    char temporary[SUFFIXED_PATH_MAX];
    (void)snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path);
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return TLS_REFUSE(ret_reason, "write %s: %m", path);
    err e = OK;
    if (!write_all(fd, content) || fchmod(fd, mode) || fsync(fd)) {
        e = TLS_REFUSE(ret_reason, "write %s: %m", path);
        (void)unlink(temporary);
    }
    (void)close(fd);
    TRY(e);
    struct io_replacement replacement = {&io_fs_real, IO_CWD, temporary, path};
    e = io_replace(&replacement);
    if (replacement.is_draft_kept)
        return TLS_REFUSE(ret_reason, "rename %s to %s: %s", temporary, path, err_text(e));
    if (e.code)
        return TLS_REFUSE(ret_reason, "write %s: %s", path, err_text(e));
    if (!sync_directory_of(temporary))
        return TLS_REFUSE(ret_reason, "sync the directory of %s: %m", path);
    return OK;
}

/* Writes the one of the three that is not NULL. */
static err save(const char *path, const X509 *cert, const EVP_PKEY *key, const X509_CRL *crl,
                struct tls_reason *ret_reason)
{
    BIO *content = BIO_new(BIO_s_secmem()); /* cleared when it is freed */
    CHECK(content);
    int encoded = cert  ? PEM_write_bio_X509(content, cert)
                  : key ? PEM_write_bio_PrivateKey(content, key, NULL, NULL, 0, NULL, NULL)
                        : i2d_X509_CRL_bio(content, crl);
    err e = encoded ? tls_replace_file(path, content, key ? 0600 : 0644, ret_reason)
                    : TLS_REFUSE(ret_reason, "cannot make %s: %s", path, tls_library_error());
    BIO_free(content);
    return e;
}

/* ---- Certificates ------------------------------------------------------------------------ */

bool tls_host_is_valid(const char *host)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    struct io_address unused;
    if (err_ok(io_address_parse(host, 0, &unused)))
        return true;
    if (strlen(host) > 253)
        return false;
    for (const char *label = strncmp(host, "*.", 2) == 0 ? host + 2 : host;; label++) {
        size_t len = strspn(label, letters);
        label += len;
        if (len == 0 || *label != '.')
            return len > 0 && *label == '\0';
    }
}

static bool add_hosts(X509 *cert, const char *const *hosts)
{
    if (!hosts || !hosts[0])
        return true;
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    CHECK(names);
    for (; *hosts; hosts++) {
        struct io_address address;
        bool is_ip = err_ok(io_address_parse(*hosts, 0, &address));
        struct bytes value = is_ip ? io_address_ip(&address) : bytes_str(*hosts);
        ASN1_STRING *text = ASN1_STRING_type_new(is_ip ? V_ASN1_OCTET_STRING : V_ASN1_IA5STRING);
        GENERAL_NAME *name = GENERAL_NAME_new();
        CHECK(text && name && ASN1_STRING_set(text, value.data, (int)value.len));
        GENERAL_NAME_set0_value(name, is_ip ? GEN_IPADD : GEN_DNS, text);
        CHECK(sk_GENERAL_NAME_push(names, name));
    }
    bool added = X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1;
    GENERAL_NAMES_free(names);
    return added;
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
    bool added = extension && X509_add_ext(cert, extension, -1);
    X509_EXTENSION_free(extension);
    return added;
}

static bool add_role(X509 *cert, X509 *issuer, enum tls_role role)
{
    if (role == TLS_ROLE_AUTHORITY)
        return add_extension(cert, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               add_extension(cert, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
    return add_extension(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           add_extension(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
           add_extension(cert, issuer, NID_ext_key_usage,
                         role == TLS_ROLE_SERVER ? "serverAuth,clientAuth" : "clientAuth");
}

static bool set_serial(X509 *cert)
{
    uint8_t serial[SERIAL_BYTES] = {SERIAL_MARK};
    return RAND_bytes(serial + 1, SERIAL_BYTES - 3) == 1 &&
           ASN1_STRING_set(X509_get_serialNumber(cert), serial, SERIAL_BYTES);
}

/* -1: another tool has chosen the serial number. */
static int renewals_of(const ASN1_INTEGER *serial)
{
    struct bytes number = tls_string_bytes(serial);
    if (number.len != SERIAL_BYTES || number.data[0] != SERIAL_MARK)
        return -1;
    return number.data[SERIAL_BYTES - 2] << 8 | number.data[SERIAL_BYTES - 1];
}

static void set_renewals(ASN1_INTEGER *serial, int count)
{
    uint8_t number[SERIAL_BYTES];
    memcpy(number, ASN1_STRING_get0_data(serial), SERIAL_BYTES - 2);
    number[SERIAL_BYTES - 2] = (uint8_t)(count >> 8);
    number[SERIAL_BYTES - 1] = (uint8_t)count;
    CHECK(ASN1_STRING_set(serial, number, SERIAL_BYTES));
}

static bool set_next_serial(X509 *cert)
{
    int count = renewals_of(X509_get0_serialNumber(cert));
    if (count < 0 || count == UINT16_MAX)
        return set_serial(cert);
    set_renewals(X509_get_serialNumber(cert), count + 1);
    return true;
}

/* A digest of NULL lets the key choose: SHA-256, or none for Ed25519. */
static bool date_and_sign(X509 *cert, uint64_t days, EVP_PKEY *key)
{
    int64_t now_s = time(NULL);
    bool fits = days < (uint64_t)(LAST_SECOND_S - now_s) / TLS_DAY_S;
    return ASN1_TIME_set(X509_getm_notBefore(cert), now_s - BACKDATE_S) &&
           ASN1_TIME_set(X509_getm_notAfter(cert),
                         fits ? now_s + (int64_t)days * TLS_DAY_S : LAST_SECOND_S) &&
           X509_sign(cert, key, NULL) > 0;
}

static bool set_subject(X509 *cert, const char *name)
{
    X509_NAME *subject = X509_NAME_new();
    bool is_set = subject &&
                  X509_NAME_add_entry_by_txt(subject, name ? "CN" : "O", MBSTRING_UTF8,
                                             (const uint8_t *)(name ? name : "etcd"), -1, -1, 0) &&
                  X509_set_subject_name(cert, subject);
    X509_NAME_free(subject);
    return is_set;
}

static bool fill(X509 *cert, EVP_PKEY *key, const struct tls_order *order)
{
    X509 *issuer = order->issuer ? sk_X509_value(order->issuer->certs, 0) : cert;
    return X509_set_version(cert, X509_VERSION_3) && set_serial(cert) &&
           set_subject(cert, order->common_name) &&
           X509_set_issuer_name(cert, X509_get_subject_name(issuer)) &&
           X509_set_pubkey(cert, key) && add_role(cert, issuer, order->role) &&
           add_extension(cert, issuer, NID_subject_key_identifier, "hash") &&
           (issuer == cert ||
            add_extension(cert, issuer, NID_authority_key_identifier, "keyid,issuer")) &&
           add_hosts(cert, order->hosts) &&
           date_and_sign(cert, order->days, order->issuer ? order->issuer->key : key);
}

static void name_pending(const char *cert_path, char ret_path[SUFFIXED_PATH_MAX])
{
    (void)snprintf(ret_path, SUFFIXED_PATH_MAX, "%s.pending", cert_path);
}

err tls_issue_finish(const char *cert_path, const char *key_path, struct tls_reason *ret_reason)
{
    char pending[SUFFIXED_PATH_MAX];
    name_pending(cert_path, pending);
    struct tls_contents AUTO(tls_contents_done) pair = {0};
    TRY(tls_contents_load(&pair, pending, key_path, ret_reason));
    if (rename(pending, cert_path) || !sync_directory_of(pending))
        return TLS_REFUSE(ret_reason, "write %s: %m", cert_path);
    return OK;
}

err tls_issue(const struct tls_order *order, const char *cert_path, const char *key_path,
              struct tls_reason *ret_reason)
{
    char pending[SUFFIXED_PATH_MAX];
    name_pending(cert_path, pending);
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *cert = X509_new();
    err e = key && cert && fill(cert, key, order)
                ? save(pending, cert, NULL, NULL, ret_reason)
                : TLS_REFUSE(ret_reason, "cannot make %s: %s", cert_path, tls_library_error());
    if (err_ok(e))
        e = save(key_path, NULL, key, NULL, ret_reason);
    if (err_ok(e))
        e = tls_issue_finish(cert_path, key_path, ret_reason);
    X509_free(cert);
    EVP_PKEY_free(key);
    return e;
}

err tls_renew(const X509 *cert, const struct tls_contents *issuer, uint64_t days,
              const char *cert_path, struct tls_reason *ret_reason)
{
    X509 *renewed = X509_dup(cert);
    err e = renewed && set_next_serial(renewed) && date_and_sign(renewed, days, issuer->key)
                ? save(cert_path, renewed, NULL, NULL, ret_reason)
                : TLS_REFUSE(ret_reason, "cannot make %s: %s", cert_path, tls_library_error());
    X509_free(renewed);
    return e;
}

/* ---- Revocation lists -------------------------------------------------------------------- */

static void copy_entries(X509_CRL *to, X509_CRL *from)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(from);
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        X509_REVOKED *entry = X509_REVOKED_dup(sk_X509_REVOKED_value(entries, i));
        CHECK(entry && X509_CRL_add0_revoked(to, entry));
    }
}

static bool is_listed(const struct tls_contents *issuer, const ASN1_INTEGER *serial)
{
    X509_REVOKED *entry;
    for (int i = 0; i < sk_X509_CRL_num(issuer->crls); i++)
        if (X509_CRL_get0_by_serial(sk_X509_CRL_value(issuer->crls, i), &entry, serial))
            return true;
    return false;
}

static void add_with_ancestors(X509_CRL *crl, const struct tls_contents *issuer,
                               const ASN1_INTEGER *newest, ASN1_TIME *now)
{
    ASN1_INTEGER *serial = ASN1_INTEGER_dup(newest);
    CHECK(serial);
    for (int count = renewals_of(serial); !is_listed(issuer, serial);
         set_renewals(serial, --count)) {
        X509_REVOKED *entry = X509_REVOKED_new();
        CHECK(entry && X509_REVOKED_set_serialNumber(entry, serial) &&
              X509_REVOKED_set_revocationDate(entry, now) && X509_CRL_add0_revoked(crl, entry));
        if (count <= 0)
            break;
    }
    ASN1_INTEGER_free(serial);
}

err tls_issue_crl(const struct tls_contents *issuer, const ASN1_INTEGER *revoked, const char *path,
                  struct tls_reason *ret_reason)
{
    const X509 *authority = sk_X509_value(issuer->certs, 0);
    X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *now = ASN1_TIME_set(NULL, time(NULL));
    CHECK(crl && now);
    for (int i = 0; i < sk_X509_CRL_num(issuer->crls); i++)
        copy_entries(crl, sk_X509_CRL_value(issuer->crls, i));
    if (revoked)
        add_with_ancestors(crl, issuer, revoked, now);
    bool made = X509_CRL_set_version(crl, X509_CRL_VERSION_2) &&
                X509_CRL_set_issuer_name(crl, X509_get_subject_name(authority)) &&
                X509_CRL_set1_lastUpdate(crl, now) &&
                X509_CRL_set1_nextUpdate(crl, X509_get0_notAfter(authority)) &&
                X509_CRL_sign(crl, issuer->key, NULL) > 0;
    err e = made ? save(path, NULL, NULL, crl, ret_reason)
                 : TLS_REFUSE(ret_reason, "cannot make %s: %s", path, tls_library_error());
    ASN1_TIME_free(now);
    X509_CRL_free(crl);
    return e;
}

/* ---- Automatic certificates -------------------------------------------------------------- */

err tls_self_signed(const char *dir, const char *const *hosts, uint64_t years, bool *ret_made,
                    struct tls_reason *ret_reason)
{
    if (years == 0)
        return TLS_REFUSE(ret_reason,
                          "selfSignedCertValidity is invalid,it should be greater than 0");
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, 512);
    const char *cert_path = arena_printf(&arena, "%s/cert.pem", dir);
    const char *key_path = arena_printf(&arena, "%s/key.pem", dir);
    struct tls_contents AUTO(tls_contents_done) old = {0};
    struct tls_reason unused;
    if (err_ok(tls_contents_load(&old, cert_path, key_path, &unused)) &&
        tls_time_s(X509_get0_notAfter(sk_X509_value(old.certs, 0))) > time(NULL) + TLS_DAY_S) {
        *ret_made = false;
        return OK;
    }
    const struct tls_order order = {.role = TLS_ROLE_SERVER,
                                    .hosts = hosts,
                                    .days = 365 * (years < YEARS_MAX ? years : YEARS_MAX)};
    TRY(tls_make_directory(dir, ret_reason));
    TRY(tls_issue(&order, cert_path, key_path, ret_reason));
    *ret_made = true;
    return OK;
}
