/* The input as a token, as the header or the claims of a correctly signed token, as an ECDSA
 * signature, and as the value of --auth-token. */
#include "issuer.h"

#include <openssl/pem.h>
#include <stdlib.h>

static struct jwt *ecdsa_jwt(void)
{
    struct buf AUTO(buf_done) why = {0};
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    BIO *pem = BIO_new(BIO_s_mem());
    CHECK(key && PEM_write_bio_PUBKEY(pem, key));
    char *text;
    long len = BIO_get_mem_data(pem, &text);
    struct jwt *jwt = jwt_with_keys("ES256", BYTES_LIT(""), bytes_of(text, (size_t)len), &why);
    CHECK(jwt);
    BIO_free(pem);
    EVP_PKEY_free(key);
    return jwt;
}

static void try_as_signature(struct bytes input)
{
    static struct jwt_verifier *verifier;
    if (!verifier)
        verifier = jwt_verifier_new(ecdsa_jwt(), 0);
    struct buf AUTO(buf_done) token = {0};
    struct jwt_claims claims;
    issuer_append(BYTES_LIT("{\"alg\":\"ES256\"}"), ".", &token);
    issuer_append(BYTES_LIT("{\"username\":\"u\",\"revision\":1}"), ".", &token);
    issuer_append(input, "", &token);
    CHECK(!err_ok(jwt_verify(verifier, buf_bytes(&token), 1000, &claims)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct jwt_verifier *verifier;
    if (!verifier)
        verifier = jwt_verifier_new(issuer_jwt(), 1024);
    struct bytes input = bytes_of(data, size);
    struct jwt_claims claims;
    CHECK(!err_ok(jwt_verify(verifier, input, 1000, &claims)));
    try_as_signature(input);

    struct buf AUTO(buf_done) token = {0};
    issuer_sign(BYTES_LIT(ISSUER_HEADER), input, &token);
    if (err_ok(jwt_verify(verifier, buf_bytes(&token), 1000, &claims))) {
        CHECK(strlen((const char *)claims.username.data) == claims.username.len);
        CHECK(jwt_is_known(verifier, buf_bytes(&token)));
    }
    issuer_sign(input, BYTES_LIT("{\"username\":\"u\",\"revision\":1}"), &token);
    if (err_ok(jwt_verify(verifier, buf_bytes(&token), 1000, &claims)))
        CHECK(bytes_equal(claims.username, BYTES_LIT("u")));

    struct buf AUTO(buf_done) why = {0};
    struct token_options options;
    char *text = strndup(size ? (const char *)data : "", size);
    bool parsed = err_ok(token_options_parse(text, &why, &options));
    CHECK(parsed == (why.len == 0));
    free(text);
    return 0;
}
