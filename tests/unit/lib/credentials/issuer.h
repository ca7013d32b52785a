/* A second issuer of tokens, which signs any header and any claims with HS256. */
#pragma once

#include "base/check.h"
#include "credentials/jwt.h"
#include "wire/base64.h"

#include <openssl/hmac.h>
#include <sys/mman.h>
#include <unistd.h>

#define ISSUER_HEADER "{\"alg\":\"HS256\"}"
#define ISSUER_SECRET "a secret with its line end\n"

/* jwt_new with key files that hold these bytes. NULL if it fails. */
static inline struct jwt *jwt_with_keys(const char *method, struct bytes private_key,
                                        struct bytes public_key, struct buf *why)
{
    int files[] = {memfd_create("private", 0), memfd_create("public", 0)};
    CHECK(write(files[0], private_key.data, private_key.len) == (ssize_t)private_key.len);
    CHECK(write(files[1], public_key.data, public_key.len) == (ssize_t)public_key.len);
    char text[128];
    (void)snprintf(text, sizeof(text),
                   "jwt,sign-method=%s,priv-key=/proc/self/fd/%d,pub-key=/proc/self/fd/%d,ttl=1m",
                   method, files[0], files[1]);
    struct token_options options;
    struct jwt *jwt = NULL;
    CHECK(err_ok(token_options_parse(text, why, &options)));
    err e = jwt_new(&options, why, &jwt);
    close(files[0]);
    close(files[1]);
    return err_ok(e) ? jwt : NULL;
}

static inline struct jwt *issuer_jwt(void)
{
    struct buf AUTO(buf_done) why = {0};
    return jwt_with_keys("HS256", BYTES_LIT(ISSUER_SECRET), BYTES_LIT(""), &why);
}

static inline void issuer_append(struct bytes part, const char *separator, struct buf *token)
{
    struct buf AUTO(buf_done) text = {0};
    CHECK(part.len == 0 || err_ok(base64_write(part, &text)));
    for (size_t i = 0; i < text.len && text.data[i] != '='; i++) {
        uint8_t c = text.data[i] == '+' ? '-' : text.data[i] == '/' ? '_' : text.data[i];
        CHECK(err_ok(buf_append(token, bytes_of(&c, 1))));
    }
    CHECK(err_ok(buf_append(token, bytes_str(separator))));
}

static inline void issuer_sign(struct bytes header, struct bytes claims, struct buf *token)
{
    uint8_t mac[32];
    buf_clear(token);
    issuer_append(header, ".", token);
    issuer_append(claims, ".", token);
    CHECK(HMAC(EVP_sha256(), ISSUER_SECRET, sizeof(ISSUER_SECRET) - 1, token->data, token->len - 1,
               mac, NULL));
    issuer_append(bytes_of(mac, sizeof(mac)), "", token);
}
