#include "credentials/jwt_key.h"

#include "base/array.h"
#include "base/check.h"
#include "wire/pem.h"

#include <errno.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>

#define KEY_FILE_BYTES_MAX (1U << 20)
#define INVALID            "auth: invalid auth options: "
#define REFUSE(why, ...)   (err_ok(buf_printf((why), __VA_ARGS__)) ? ERR_SYNTAX : ERR_LIMIT)

enum family {
    FAMILY_HMAC,
    FAMILY_RSA,
    FAMILY_RSA_PSS,
    FAMILY_ECDSA,
    FAMILY_EDDSA,
};

static const struct jwt_method {
    const char *name;
    const char *key_type; /* OpenSSL's names */
    const char *digest;
    enum family family;
    int curve_bits;
} methods[] = {
    {"HS256", "HMAC", "SHA256", FAMILY_HMAC},     {"HS384", "HMAC", "SHA384", FAMILY_HMAC},
    {"HS512", "HMAC", "SHA512", FAMILY_HMAC},     {"RS256", "RSA", "SHA256", FAMILY_RSA},
    {"RS384", "RSA", "SHA384", FAMILY_RSA},       {"RS512", "RSA", "SHA512", FAMILY_RSA},
    {"PS256", "RSA", "SHA256", FAMILY_RSA_PSS},   {"PS384", "RSA", "SHA384", FAMILY_RSA_PSS},
    {"PS512", "RSA", "SHA512", FAMILY_RSA_PSS},   {"ES256", "EC", "SHA256", FAMILY_ECDSA, 256},
    {"ES384", "EC", "SHA384", FAMILY_ECDSA, 384}, {"ES512", "EC", "SHA512", FAMILY_ECDSA, 521},
    {"EdDSA", "ED25519", NULL, FAMILY_EDDSA},
};

/* ---- signatures ------------------------------------------------------------------------- */

/* A token holds an ECDSA signature as two numbers of this size. OpenSSL uses DER. */
static int number_bytes(const struct jwt_method *method)
{
    return (method->curve_bits + 7) / 8;
}

static bool ecdsa_from_der(struct jwt_signature *signature, int size)
{
    const uint8_t *at = signature->data;
    ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &at, (long)signature->len);
    bool ok = pair && BN_bn2binpad(ECDSA_SIG_get0_r(pair), signature->data, size) == size &&
              BN_bn2binpad(ECDSA_SIG_get0_s(pair), signature->data + size, size) == size;
    signature->len = 2 * (size_t)size;
    ECDSA_SIG_free(pair);
    return ok;
}

static bool ecdsa_to_der(struct bytes numbers, int size, struct jwt_signature *ret_der)
{
    if (numbers.len != 2 * (size_t)size)
        return false;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    CHECK(pair && ECDSA_SIG_set0(pair, BN_bin2bn(numbers.data, size, NULL),
                                 BN_bin2bn(numbers.data + size, size, NULL)));
    uint8_t *at = ret_der->data;
    CHECK(i2d_ECDSA_SIG(pair, &at) > 0);
    ret_der->len = (size_t)(at - ret_der->data);
    ECDSA_SIG_free(pair);
    return true;
}

static bool set_padding(const struct jwt_method *method, EVP_PKEY_CTX *ctx, int salt_len)
{
    return method->family != FAMILY_RSA_PSS ||
           (EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, salt_len) > 0);
}

static void context_done(EVP_MD_CTX **ctx)
{
    EVP_MD_CTX_free(*ctx);
    /* An error left in the thread's queue would be blamed on its next TLS connection. */
    ERR_clear_error();
}

bool jwt_key_sign(const struct jwt_key *self, struct bytes text, struct jwt_signature *signature)
{
    const struct jwt_method *method = self->method;
    EVP_MD_CTX *AUTO(context_done) ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *key_ctx = NULL;
    CHECK(ctx);
    signature->len = sizeof(signature->data);
    return self->can_sign &&
           EVP_DigestSignInit_ex(ctx, &key_ctx, method->digest, NULL, NULL, self->key, NULL) == 1 &&
           set_padding(method, key_ctx, RSA_PSS_SALTLEN_DIGEST) &&
           EVP_DigestSign(ctx, signature->data, &signature->len, text.data, text.len) == 1 &&
           (method->family != FAMILY_ECDSA || ecdsa_from_der(signature, number_bytes(method)));
}

bool jwt_key_verify(const struct jwt_key *self, struct bytes text, struct bytes signature)
{
    const struct jwt_method *method = self->method;
    struct jwt_signature own;
    if (method->family == FAMILY_HMAC)
        return jwt_key_sign(self, text, &own) && own.len == signature.len &&
               CRYPTO_memcmp(own.data, signature.data, own.len) == 0;
    if (method->family == FAMILY_ECDSA) {
        if (!ecdsa_to_der(signature, number_bytes(method), &own))
            return false;
        signature = bytes_of(own.data, own.len);
    }
    EVP_MD_CTX *AUTO(context_done) ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *key_ctx = NULL;
    CHECK(ctx);
    if (EVP_DigestVerifyInit_ex(ctx, &key_ctx, method->digest, NULL, NULL, self->key, NULL) != 1)
        return false;
    /* Any length of salt: older versions of etcd sign with the longest that fits. */
    return set_padding(method, key_ctx, RSA_PSS_SALTLEN_AUTO) &&
           EVP_DigestVerify(ctx, signature.data, signature.len, text.data, text.len) == 1;
}

/* ---- key files -------------------------------------------------------------------------- */

struct key_file {
    bool is_private;
    char *path;
    struct buf text; /* empty if the option is not given */
    EVP_PKEY *key;
};

static void key_file_done(struct key_file *self)
{
    if (self->text.len > 0)
        explicit_bzero(self->text.data, self->text.len);
    buf_done(&self->text);
    free(self->path);
    EVP_PKEY_free(self->key);
    ERR_clear_error();
}

/* Reads a pipe too, through which a secret can be passed without touching a disk. */
static err key_file_read(struct key_file *self, struct bytes path, struct buf *why)
{
    if (path.len == 0)
        return OK;
    self->path = strndup((const char *)path.data, path.len);
    CHECK(self->path);
    TRY(buf_reserve(&self->text, KEY_FILE_BYTES_MAX + 1));
    FILE *file = fopen(self->path, "rbe");
    if (!file) /* The path is not shown, because it may be the key itself. */
        return REFUSE(why, INVALID "cannot open the file that %s names: %s",
                      self->is_private ? "priv-key" : "pub-key", strerror(errno));
    self->text.len = fread(self->text.data, 1, KEY_FILE_BYTES_MAX + 1, file);
    int failure = ferror(file) ? errno : 0;
    (void)fclose(file);
    if (failure)
        return REFUSE(why, INVALID "cannot read %s: %s", self->path, strerror(failure));
    if (self->text.len > KEY_FILE_BYTES_MAX)
        return REFUSE(why, INVALID "%s is too large for a key", self->path);
    return OK;
}

/* The key alone, a certificate, or an RSA key in the form of PKCS #1. */
static EVP_PKEY *decode_public_key(struct bytes der)
{
    const uint8_t *at = der.data;
    EVP_PKEY *key = d2i_PUBKEY(NULL, &at, (long)der.len);
    if (key)
        return key;
    at = der.data;
    X509 *certificate = d2i_X509(NULL, &at, (long)der.len);
    at = der.data;
    key = certificate ? X509_get_pubkey(certificate)
                      : d2i_PublicKey(EVP_PKEY_RSA, NULL, &at, (long)der.len);
    X509_free(certificate);
    return key;
}

/* As in etcd, the bytes tell the form of a key, and the label does not matter. */
static EVP_PKEY *first_key(struct bytes text, bool is_private)
{
    struct pem_reader AUTO(pem_reader_done) reader;
    EVP_PKEY *key = NULL;
    pem_reader_init(&reader, text);
    for (struct pem_block block; !key && pem_reader_next(&reader, &block);)
        key = is_private ? d2i_AutoPrivateKey(NULL, &block.der.data, (long)block.der.len)
                         : decode_public_key(block.der);
    return key;
}

static err key_file_parse(struct key_file *self, const struct jwt_method *method, struct buf *why)
{
    if (self->text.len == 0)
        return OK;
    self->key = first_key(buf_bytes(&self->text), self->is_private);
    if (!self->key)
        return REFUSE(why, INVALID "%s holds no %s in PEM form", self->path,
                      self->is_private ? "unencrypted private key" : "public key or certificate");
    if (!EVP_PKEY_is_a(self->key, method->key_type))
        return REFUSE(why, INVALID "%s needs an %s key, but %s holds another kind", method->name,
                      method->key_type, self->path);
    if (method->curve_bits && EVP_PKEY_get_bits(self->key) != method->curve_bits)
        return REFUSE(why, INVALID "%s needs the curve P-%d, but the key in %s has %d bits",
                      method->name, method->curve_bits, self->path, EVP_PKEY_get_bits(self->key));
    return OK;
}

static const struct jwt_method *method_named(struct bytes name)
{
    for (size_t i = 0; i < COUNT(methods); i++)
        if (bytes_equal(name, bytes_str(methods[i].name)))
            return &methods[i];
    return NULL;
}

err jwt_key_init(struct jwt_key *self, const struct token_options *options, struct buf *why)
{
    struct key_file AUTO(key_file_done) secret = {.is_private = true};
    struct key_file AUTO(key_file_done) shared = {.is_private = false};
    const struct jwt_method *method = method_named(options->sign_method);
    if (!method)
        return REFUSE(why, INVALID
                      "sign-method must be EdDSA, or one of RS, PS, ES and HS "
                      "followed by 256, 384 or 512");
    TRY(key_file_read(&secret, options->private_key_file, why));
    TRY(key_file_read(&shared, options->public_key_file, why));
    if (method->family != FAMILY_HMAC) {
        TRY(key_file_parse(&secret, method, why));
        TRY(key_file_parse(&shared, method, why));
    } else if (secret.text.len > 0) {
        secret.key =
            EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, secret.text.data, secret.text.len);
    }
    if (!secret.key && !shared.key)
        return REFUSE(why, "auth: missing key data");
    if (secret.key && shared.key && EVP_PKEY_eq(secret.key, shared.key) != 1)
        return REFUSE(why, "auth: public and private keys don't match");

    /* A key that is too short for the method is reported now, and not at the first login. */
    struct jwt_key key = {.method = method, .key = secret.key, .can_sign = secret.key != NULL};
    struct jwt_signature signature;
    if (key.can_sign && !jwt_key_sign(&key, BYTES_LIT("trial"), &signature))
        return REFUSE(why, INVALID "the key in %s cannot sign with %s", secret.path, method->name);
    key.key = key.can_sign ? TAKE(secret.key) : TAKE(shared.key);
    *self = key;
    return OK;
}

void jwt_key_done(struct jwt_key *self)
{
    EVP_PKEY_free(TAKE(self->key));
}

bool jwt_key_put_public(const struct jwt_key *self, struct buf *out)
{
    if (self->method->family == FAMILY_HMAC)
        return false;
    uint8_t *der = NULL;
    int len = i2d_PUBKEY(self->key, &der);
    bool put = len > 0 && err_ok(buf_append(out, bytes_of(der, (size_t)len)));
    OPENSSL_free(der);
    return put;
}

const char *jwt_key_method(const struct jwt_key *self)
{
    return self->method->name;
}
