/* JSON Web Tokens: every method, forged and malformed tokens, and mistakes in --auth-token. */
#include "issuer.h"

#include "base/array.h"

#include <openssl/pem.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define CACHE_BYTES (512 << 10)
#define NO_KEY      BYTES_LIT("")

enum { RSA_2048, P256, OTHER_P256, P384, P521, ED25519, KEY_COUNT };
static struct bytes private_keys[KEY_COUNT], public_keys[KEY_COUNT];

static struct bytes take_text(BIO *out)
{
    char *data = NULL;
    size_t len = (size_t)BIO_get_mem_data(out, &data);
    struct bytes text = bytes_str(strndup(data, len));
    (void)BIO_reset(out);
    return text;
}

static int make_keys(void **state)
{
    EVP_PKEY *keys[KEY_COUNT] = {
        EVP_RSA_gen(2048),   EVP_EC_gen("P-256"), EVP_EC_gen("P-256"),
        EVP_EC_gen("P-384"), EVP_EC_gen("P-521"), EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"),
    };
    BIO *out = BIO_new(BIO_s_mem());
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        CHECK(PEM_write_bio_PrivateKey(out, keys[i], NULL, NULL, 0, NULL, NULL));
        private_keys[i] = take_text(out);
        CHECK(PEM_write_bio_PUBKEY(out, keys[i]));
        public_keys[i] = take_text(out);
        EVP_PKEY_free(keys[i]);
    }
    BIO_free(out);
    return 0;
}

static bool valid(struct jwt_verifier *verifier, const struct buf *token, int64_t now_s)
{
    struct jwt_claims claims;
    return err_ok(jwt_verify(verifier, buf_bytes(token), now_s, &claims));
}

static void try_method(const char *method, unsigned key)
{
    struct buf AUTO(buf_done) why = {0};
    struct buf AUTO(buf_done) token = {0};
    bool hmac = method[0] == 'H';
    struct jwt *signer = jwt_with_keys(method, private_keys[key], public_keys[key], &why);
    struct jwt *checker =
        jwt_with_keys(method, hmac ? private_keys[key] : NO_KEY, public_keys[key], &why);
    assert_true(signer && checker);
    assert_int_equal(jwt_can_sign(checker), hmac);

    const struct jwt_claims sent = {BYTES_LIT("ü\",\"username\":\"root\xC0\x80"), 42};
    struct jwt_claims got;
    struct jwt_verifier *verifier = jwt_verifier_new(checker, CACHE_BYTES);
    assert_true(err_ok(jwt_sign(signer, &sent, 1000, &token)));
    assert_true(err_ok(jwt_verify(verifier, buf_bytes(&token), 1000, &got)));
    assert_true(bytes_equal(got.username, sent.username));
    assert_int_equal(got.revision, 42);
    assert_true(valid(verifier, &token, 1059));
    assert_false(valid(verifier, &token, 1060));
    for (size_t i = 0; i + 1 < token.len; i += 11) {
        token.data[i] ^= 1;
        assert_false(valid(verifier, &token, 1000));
        token.data[i] ^= 1;
    }
    while (token.len-- > 0)
        assert_false(valid(verifier, &token, 1000));
    jwt_verifier_free(verifier);
    jwt_free(signer);
    jwt_free(checker);
}

static void each_method_accepts_only_what_it_signed(void **state)
{
    const char *const methods[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                   "PS512", "HS256", "HS384", "HS512"};
    for (size_t i = 0; i < COUNT(methods); i++)
        try_method(methods[i], RSA_2048);
    try_method("ES256", P256);
    try_method("ES384", P384);
    try_method("ES512", P521);
    try_method("EdDSA", ED25519);
}

#define USER "{\"username\":\"u\",\"revision\":1"

static void tokens_of_other_issuers(void **state)
{
    const struct {
        const char *header, *claims;
        bool valid;
    } cases[] = {
        {ISSUER_HEADER, USER "}", true},
        {ISSUER_HEADER, USER ",\"exp\":1.5e3,\"nbf\":1000,\"aud\":[{}]}\n", true},
        {ISSUER_HEADER, USER ",\"nbf\":1001}", false},
        {ISSUER_HEADER, USER ",\"exp\":1000}", false},
        {ISSUER_HEADER, USER ",\"exp\":\"never\"}", false},
        {ISSUER_HEADER, USER "}{}", false},
        {ISSUER_HEADER, "{\"username\":\"u\"}", false},
        {ISSUER_HEADER, "{\"revision\":1}", false},
        {ISSUER_HEADER, "{\"username\":1,\"revision\":1}", false},
        {ISSUER_HEADER, "{\"username\":\"u\",\"revision\":1e99}", false},
        {"{\"alg\":\"none\"}", USER "}", false},
        {"{}", USER "}", false},
    };
    struct buf AUTO(buf_done) token = {0};
    struct jwt *jwt = issuer_jwt();
    struct jwt_verifier *verifier = jwt_verifier_new(jwt, CACHE_BYTES);
    for (size_t i = 0; i < COUNT(cases); i++) {
        issuer_sign(bytes_str(cases[i].header), bytes_str(cases[i].claims), &token);
        if (valid(verifier, &token, 1000) != cases[i].valid)
            fail_msg("%s %s", cases[i].header, cases[i].claims);
    }
    jwt_verifier_free(verifier);
    jwt_free(jwt);
}

static void more_tokens_than_the_cache_holds(void **state)
{
    static uint8_t name[8000];
    memset(name, 'n', sizeof(name));
    struct jwt *jwt = issuer_jwt();
    struct jwt_verifier *verifier = jwt_verifier_new(jwt, CACHE_BYTES);
    for (uint64_t i = 0; i < 600; i++) {
        struct buf AUTO(buf_done) token = {0};
        struct jwt_claims claims = {bytes_of(name, sizeof(name)), i % 300};
        struct jwt_claims got;
        assert_true(err_ok(jwt_sign(jwt, &claims, 0, &token)));
        assert_true(err_ok(jwt_verify(verifier, buf_bytes(&token), 0, &got)));
        assert_int_equal(got.revision, claims.revision);
    }
    jwt_verifier_free(verifier);
    jwt_free(jwt);
}

static void a_full_cache_forgets_the_oldest_token(void **state)
{
    struct buf AUTO(buf_done) first = {0};
    struct buf AUTO(buf_done) second = {0};
    struct jwt *jwt = issuer_jwt();
    struct jwt_verifier *verifier = jwt_verifier_new(jwt, 1); /* too small even for one */
    issuer_sign(BYTES_LIT(ISSUER_HEADER), BYTES_LIT(USER "}"), &first);
    issuer_sign(BYTES_LIT(ISSUER_HEADER), BYTES_LIT(USER "0}"), &second);
    assert_true(valid(verifier, &first, 0) && valid(verifier, &second, 0));
    assert_false(jwt_is_known(verifier, buf_bytes(&first)));
    assert_true(jwt_is_known(verifier, buf_bytes(&second)));
    assert_true(valid(verifier, &first, 0));
    jwt_verifier_free(verifier);
    jwt_free(jwt);
}

static void only_valid_tokens_become_known(void **state)
{
    struct buf AUTO(buf_done) token = {0};
    struct jwt *jwt = issuer_jwt();
    struct jwt_verifier *verifier = jwt_verifier_new(jwt, CACHE_BYTES);
    struct jwt_claims got;
    issuer_sign(BYTES_LIT(ISSUER_HEADER), BYTES_LIT(USER "}"), &token);
    for (size_t cut = 1; cut <= 8; cut++) {
        struct bytes forged = bytes_of(token.data, token.len - cut);
        assert_false(err_ok(jwt_verify(verifier, forged, 0, &got)));
        assert_false(jwt_is_known(verifier, forged));
    }
    assert_false(jwt_is_known(verifier, buf_bytes(&token)));
    assert_true(valid(verifier, &token, 0));
    assert_true(jwt_is_known(verifier, buf_bytes(&token)));
    jwt_verifier_free(verifier);
    jwt_free(jwt);
}

static void wrong_keys_are_explained(void **state)
{
    const struct {
        const char *method;
        struct bytes private_key, public_key;
        const char *message;
    } cases[] = {
        {"none", NO_KEY, NO_KEY, "sign-method must be"},
        {"RS256", NO_KEY, NO_KEY, "auth: missing key data"},
        {"HS256", NO_KEY, public_keys[P256], "auth: missing key data"},
        {"ES256", private_keys[P256], public_keys[OTHER_P256], "keys don't match"},
        {"ES256", private_keys[P384], NO_KEY, "needs the curve P-256"},
        {"RS256", private_keys[P256], NO_KEY, "needs an RSA key"},
        {"ES256", public_keys[P256], NO_KEY, "holds no unencrypted private key"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct buf AUTO(buf_done) why = {0};
        assert_null(
            jwt_with_keys(cases[i].method, cases[i].private_key, cases[i].public_key, &why));
        assert_non_null(strstr((const char *)why.data, cases[i].message));
    }
}

static void a_secret_in_place_of_its_file_is_not_shown(void **state)
{
    const char *const texts[] = {
        "Secret", "jwt,sign-method=HS256,priv-key=Secret",
        "jwt,sign-method=HS256,priv-key=Secret==", "jwt,sign-method=HS256,pub-key=Secret",
        "jwt,sign-method=HS256,priv-key=a,Secret"};
    for (size_t i = 0; i < COUNT(texts); i++) {
        struct buf AUTO(buf_done) why = {0};
        struct token_options options;
        struct jwt *jwt;
        if (err_ok(token_options_parse(texts[i], &why, &options)))
            assert_false(err_ok(jwt_new(&options, &why, &jwt)));
        assert_true(why.len > 0);
        assert_null(memmem(why.data, why.len, "Secret", strlen("Secret")));
    }
}

static void options_are_parsed(void **state)
{
    const char *const wrong[] = {"JWT",       "jwt,",           "jwt,a",
                                 "jwt,a=b=c", "simple,a=1,a=2", "jwt,ttl=5"};
    struct buf AUTO(buf_done) why = {0};
    struct token_options options;
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_true(err_is(token_options_parse(wrong[i], &why, &options), ERR_SYNTAX));
    assert_true(err_ok(token_options_parse("", &why, &options)));
    assert_int_equal(options.kind, TOKEN_KIND_NONE);
    assert_true(err_ok(token_options_parse("jwt,priv-key=a,key=b,ttl=", &why, &options)));
    assert_int_equal(options.ttl_ns, 300 * INT64_C(1000000000));
    assert_true(bytes_equal(options.unknown, BYTES_LIT("key")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_method_accepts_only_what_it_signed),
        cmocka_unit_test(tokens_of_other_issuers),
        cmocka_unit_test(more_tokens_than_the_cache_holds),
        cmocka_unit_test(a_full_cache_forgets_the_oldest_token),
        cmocka_unit_test(only_valid_tokens_become_known),
        cmocka_unit_test(wrong_keys_are_explained),
        cmocka_unit_test(a_secret_in_place_of_its_file_is_not_shown),
        cmocka_unit_test(options_are_parsed),
    };
    return cmocka_run_group_tests(tests, make_keys, NULL);
}
