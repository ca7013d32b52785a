#include "tls/protocol.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/check.h"
#include "tls/reason.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdatomic.h>

#define CHAIN_BYTES_MAX (64 << 10)

enum suite_use {
    SUITE_HTTP2,    /* on by default, and the one that HTTP/2 requires */
    SUITE_DEFAULT,  /* on unless a list leaves it out */
    SUITE_IF_NAMED, /* weak */
    SUITE_IGNORED,  /* a list may name it: the fixed suites of TLS 1.3, and broken ciphers */
};

/* Every name that Go knows, the most preferred first. The order of a list does not matter. */
static const struct {
    const char *name;
    uint16_t number;
    enum suite_use use;
    const char *alias;
} suites[] = {
    {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", 0xc02b, SUITE_HTTP2},
    {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", 0xc02f, SUITE_HTTP2},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", 0xc02c, SUITE_DEFAULT},
    {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", 0xc030, SUITE_DEFAULT},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", 0xcca9, SUITE_DEFAULT,
     "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", 0xcca8, SUITE_DEFAULT,
     "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", 0xc009, SUITE_DEFAULT},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", 0xc013, SUITE_DEFAULT},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", 0xc00a, SUITE_DEFAULT},
    {"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", 0xc014, SUITE_DEFAULT},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", 0xc023, SUITE_IF_NAMED},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", 0xc027, SUITE_IF_NAMED},
    {"TLS_RSA_WITH_AES_128_GCM_SHA256", 0x009c, SUITE_IF_NAMED},
    {"TLS_RSA_WITH_AES_256_GCM_SHA384", 0x009d, SUITE_IF_NAMED},
    {"TLS_RSA_WITH_AES_128_CBC_SHA", 0x002f, SUITE_IF_NAMED},
    {"TLS_RSA_WITH_AES_256_CBC_SHA", 0x0035, SUITE_IF_NAMED},
    {"TLS_RSA_WITH_AES_128_CBC_SHA256", 0x003c, SUITE_IF_NAMED},
    {"TLS_AES_128_GCM_SHA256", 0x1301, SUITE_IGNORED},
    {"TLS_AES_256_GCM_SHA384", 0x1302, SUITE_IGNORED},
    {"TLS_CHACHA20_POLY1305_SHA256", 0x1303, SUITE_IGNORED},
    {"TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", 0xc007, SUITE_IGNORED},
    {"TLS_ECDHE_RSA_WITH_RC4_128_SHA", 0xc011, SUITE_IGNORED},
    {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA", 0xc012, SUITE_IGNORED},
    {"TLS_RSA_WITH_3DES_EDE_CBC_SHA", 0x000a, SUITE_IGNORED},
    {"TLS_RSA_WITH_RC4_128_SHA", 0x0005, SUITE_IGNORED},
};
#define SUITE_COUNT COUNT(suites)

/* SUITE_COUNT: there is none of that name. */
static size_t suite_find(const char *name)
{
    size_t i = 0;
    while (i < SUITE_COUNT && strcmp(name, suites[i].name) != 0 &&
           (!suites[i].alias || strcmp(name, suites[i].alias) != 0))
        i++;
    return i;
}

const char *tls_protocol_suite_name(unsigned long number)
{
    for (size_t i = 0; i < SUITE_COUNT; i++)
        if (suites[i].number == number)
            return suites[i].name;
    return NULL;
}

static bool has_list(const struct tls_settings *settings)
{
    return settings->cipher_suites && settings->cipher_suites[0];
}

static bool suite_is_on(const struct tls_settings *settings, size_t index)
{
    if (!has_list(settings))
        return suites[index].use <= SUITE_DEFAULT;
    for (const char *const *name = settings->cipher_suites; *name; name++)
        if (suite_find(*name) == index)
            return suites[index].use != SUITE_IGNORED;
    return false;
}

/* 0: the text names no version. */
static int version_of(const char *text, int unset)
{
    if (!text || !text[0])
        return unset;
    if (strcmp(text, "TLS1.2") == 0)
        return TLS1_2_VERSION;
    return strcmp(text, "TLS1.3") == 0 ? TLS1_3_VERSION : 0;
}

err tls_protocol_check(const struct tls_settings *settings, struct tls_reason *ret_reason)
{
    int min = version_of(settings->min_version, TLS1_2_VERSION);
    int max = version_of(settings->max_version, TLS1_3_VERSION);
    if (!min || !max)
        return TLS_REFUSE(ret_reason,
                          "unexpected TLS version \"%s\" (must be one of: TLS1.2, TLS1.3)",
                          min ? settings->max_version : settings->min_version);
    if (min > max)
        return TLS_REFUSE(ret_reason, "min version (TLS1.3) is greater than max version (TLS1.2)");
    if (!has_list(settings))
        return OK;
    if (min == TLS1_3_VERSION)
        return TLS_REFUSE(ret_reason,
                          "cipher suites cannot be configured when only TLS1.3 is enabled");
    for (const char *const *name = settings->cipher_suites; *name; name++)
        if (suite_find(*name) == SUITE_COUNT)
            return TLS_REFUSE(ret_reason, "unexpected TLS cipher suite \"%s\"", *name);
    return OK;
}

bool tls_protocol_allows_http2(const struct tls_settings *settings)
{
    for (size_t i = 0; suites[i].use == SUITE_HTTP2; i++)
        if (suite_is_on(settings, i))
            return true;
    return false;
}

typedef int security_policy(const SSL *ssl, const SSL_CTX *ctx, int question, int bits, int nid,
                            void *subject, void *data);

static security_policy *_Atomic library_policy;

/* Go shows its chain as it is, and leaves the verdict to the other end. That end may trust the leaf
 * itself, or need none of the old links with SHA-1 that a bundle still holds. */
static int on_security_question(const SSL *ssl, const SSL_CTX *ctx, int question, int bits, int nid,
                                void *subject, void *data)
{
    return question == SSL_SECOP_CA_MD || question == SSL_SECOP_CA_KEY ||
           atomic_load(&library_policy)(ssl, ctx, question, bits, nid, subject, data);
}

/* The first row that OpenSSL knows counts: ML-KEM needs version 3.5, and a system in FIPS mode may
 * lack X25519. A client sends a key for each group with a star, so an older server costs no further
 * round trip. No finite-field groups: one such key exchange would take a worker for 100 ms. */
#define GROUPS(cheap) {cheap, cheap ":P-384:P-521"}
static const struct {
    const char *cheap, *all;
} groups[] = {GROUPS("*X25519MLKEM768:*X25519:P-256"), GROUPS("X25519:P-256"), GROUPS("P-256")};

enum { GROUP_P256 = 23, GROUP_P384 = 24, GROUP_P521 = 25 }; /* RFC 8446, 4.2.7 */

/* Searches a ClientHello's supported_groups, or its key_share, where a key follows each group. */
static bool hello_names_group(SSL *ssl, unsigned extension, unsigned group)
{
    const uint8_t *list;
    size_t len;
    if (!SSL_client_hello_get0_ext(ssl, extension, &list, &len))
        return false;
    for (size_t at = 2; at + 2 <= len; at += 2) {
        if ((unsigned)(list[at] << 8 | list[at + 1]) == group)
            return true;
        if (extension == TLSEXT_TYPE_key_share && at + 4 <= len)
            at += 2 + (size_t)(list[at + 2] << 8 | list[at + 3]);
    }
    return false;
}

/* A key exchange with P-384 or P-521 costs several times a whole handshake with a cheap group. So a
 * client that has sent such a key, but knows a cheap group, is asked for another key. Not in
 * TLS 1.2, where the list also limits the curves of client certificates. */
static int on_client_hello(SSL *ssl, int *alert, void *cheap)
{
    if (SSL_get_max_proto_version(ssl) == TLS1_3_VERSION &&
        (hello_names_group(ssl, TLSEXT_TYPE_key_share, GROUP_P384) ||
         hello_names_group(ssl, TLSEXT_TYPE_key_share, GROUP_P521)) &&
        hello_names_group(ssl, TLSEXT_TYPE_supported_groups, GROUP_P256))
        (void)SSL_set1_groups_list(ssl, (const char *)cheap);
    return SSL_CLIENT_HELLO_SUCCESS;
}

static bool set_groups(SSL_CTX *ctx)
{
    for (size_t i = 0; i < COUNT(groups); i++) {
        ERR_clear_error();
        if (!SSL_CTX_set1_groups_list(ctx, groups[i].all))
            continue;
        SSL_CTX_set_client_hello_cb(ctx, on_client_hello, (void *)(uintptr_t)groups[i].cheap);
        return true;
    }
    return false;
}

err tls_protocol_apply(const struct tls_settings *settings, SSL_CTX *ctx,
                       struct tls_reason *ret_reason)
{
    TRY(tls_protocol_check(settings, ret_reason));
    struct buf AUTO(buf_done) list;
    buf_init(&list, 0);
    for (size_t i = 0; i < SUITE_COUNT; i++)
        if (suite_is_on(settings, i))
            CHECK(err_ok(buf_printf(&list, "%s:", OPENSSL_cipher_name(suites[i].name))));
    int min = list.len ? version_of(settings->min_version, TLS1_2_VERSION) : TLS1_3_VERSION;
    int max = version_of(settings->max_version, TLS1_3_VERSION);
    if (min > max)
        return TLS_REFUSE(ret_reason, "none of the cipher suites can be used with TLS1.2");

    /* Level 1 is Go's rule: RSA keys from 1,024 bits, and no signatures with SHA-1 or MD5. */
    SSL_CTX_set_security_level(ctx, 1);
    CHECK(SSL_CTX_get_security_callback(ctx) != on_security_question);
    atomic_store(&library_policy, SSL_CTX_get_security_callback(ctx));
    SSL_CTX_set_security_callback(ctx, on_security_question);
    SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    /* OpenSSL decrypts in a buffer of its own, where a password would outlive its call. */
    SSL_CTX_set_options(ctx, SSL_OP_CLEANSE_PLAINTEXT);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    /* An idle connection would keep 34 KiB of buffers. */
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(ctx, CHAIN_BYTES_MAX);
    if (!set_groups(ctx) || !SSL_CTX_set_num_tickets(ctx, 0) ||
        !SSL_CTX_set_min_proto_version(ctx, min) || !SSL_CTX_set_max_proto_version(ctx, max) ||
        (list.len && !SSL_CTX_set_cipher_list(ctx, (const char *)list.data)) ||
        !SSL_CTX_set_ciphersuites(
            ctx, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"))
        return TLS_REFUSE(ret_reason, "OpenSSL refuses the TLS settings: %s", tls_library_error());
    return OK;
}
