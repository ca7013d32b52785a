/* The input as a token, as the header or the claims of a correctly signed token, and as the value
 * of --auth-token. */
#include "issuer.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct jwt_verifier *verifier;
    if (!verifier)
        verifier = jwt_verifier_new(issuer_jwt(), 4 << 20);
    struct bytes input = bytes_of(data, size);
    struct jwt_claims claims;
    CHECK(!err_ok(jwt_verify(verifier, input, 1000, &claims)));

    struct buf AUTO(buf_done) token = {0};
    issuer_sign(BYTES_LIT(ISSUER_HEADER), input, &token);
    if (err_ok(jwt_verify(verifier, buf_bytes(&token), 1000, &claims)))
        CHECK(strlen((const char *)claims.username.data) == claims.username.len);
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
