/* A token is HEADER.CLAIMS.SIGNATURE, each part in URL-safe base64 without padding. The signature
 * covers the text before the second dot. No JSON is parsed before the signature has been checked.
 */
#include "credentials/jwt.h"

#include "base/check.h"
#include "base/crc.h"
#include "base/list.h"
#include "base/map.h"
#include "base/units.h"
#include "credentials/jwt_key.h"
#include "wire/base64.h"
#include "wire/json_scan.h"
#include "wire/json_writer.h"

#include <math.h>
#include <stdlib.h>

#define ARENA_BYTES     2048
#define JSON_DEPTH_MAX  32
#define TOKEN_BYTES_MIN 64 /* the shortest signature and header are longer */

struct jwt {
    struct jwt_key key;
    int64_t ttl_s;
};

err jwt_new(const struct token_options *options, struct buf *why, struct jwt **ret_jwt)
{
    struct jwt_key key;
    TRY(jwt_key_init(&key, options, why));
    struct jwt *self = malloc(sizeof(*self));
    CHECK(self);
    self->key = key;
    self->ttl_s = options->ttl_ns / NS_PER_S + (options->ttl_ns % NS_PER_S > 0);
    *ret_jwt = self;
    return OK;
}

void jwt_free(struct jwt *self)
{
    if (!self)
        return;
    jwt_key_done(&self->key);
    free(self);
}

const char *jwt_method(const struct jwt *self)
{
    return jwt_key_method(&self->key);
}

bool jwt_put_public_key(const struct jwt *self, struct buf *out)
{
    return jwt_key_put_public(&self->key, out);
}

/* ---- signing ---------------------------------------------------------------------------- */

bool jwt_can_sign(const struct jwt *self)
{
    return self->key.can_sign;
}

static err write_part(struct bytes part, struct buf *out)
{
    size_t start = out->len;
    TRY(base64_write(part, out));
    while (out->len > start && out->data[out->len - 1] == '=')
        out->len--;
    for (size_t i = start; i < out->len; i++)
        if (out->data[i] == '+' || out->data[i] == '/')
            out->data[i] = out->data[i] == '+' ? '-' : '_';
    return OK;
}

err jwt_sign(const struct jwt *self, const struct jwt_claims *claims, int64_t now_s,
             struct buf *out)
{
    struct buf AUTO(buf_done) json = {.limit = JWT_BYTES_MAX};
    struct buf AUTO(buf_done) token = {.limit = JWT_BYTES_MAX};
    struct json_writer header = json_writer_of(&json);
    json_begin_object(&header, NULL);
    json_put_text(&header, "alg", jwt_key_method(&self->key));
    json_put_text(&header, "typ", "JWT");
    json_end_object(&header);
    TRY(header.failure);
    TRY(write_part(buf_bytes(&json), &token));
    TRY(buf_append(&token, BYTES_LIT(".")));

    buf_clear(&json);
    struct json_writer payload = json_writer_of(&json);
    json_begin_object(&payload, NULL);
    json_put_int(&payload, "exp", now_s + self->ttl_s);
    json_put_uint(&payload, "revision", claims->revision);
    json_put_decoded(&payload, "username", claims->username);
    json_end_object(&payload);
    TRY(payload.failure);
    TRY(write_part(buf_bytes(&json), &token));

    struct jwt_signature signature;
    if (!jwt_key_sign(&self->key, buf_bytes(&token), &signature))
        return ERR_UNSUPPORTED;
    TRY(buf_append(&token, BYTES_LIT(".")));
    TRY(write_part(bytes_of(signature.data, signature.len), &token));
    return buf_printf(out, "%.*s", (int)token.len, (const char *)token.data);
}

/* ---- parsing ---------------------------------------------------------------------------- */

/* What a token says. Other issuers may write numbers with fractions or exponents. */
struct contents {
    struct bytes method;
    char *username;
    double revision;
    double not_before_s;
    double expires_s;
};

static err read_number(struct json_scan *scan, double *ret_number)
{
    struct bytes digits;
    TRY(json_number(scan, &digits));
    *ret_number = strtod(arena_copy_str(scan->builder->arena, digits), NULL);
    return OK;
}

static err read_header_member(struct json_scan *scan, struct bytes name, void *ctx)
{
    struct contents *contents = ctx;
    if (bytes_equal(name, BYTES_LIT("alg")))
        return json_string(scan, &contents->method);
    return json_skip(scan, JSON_DEPTH_MAX);
}

static err read_claim(struct json_scan *scan, struct bytes name, void *ctx)
{
    struct contents *contents = ctx;
    if (bytes_equal(name, BYTES_LIT("revision")))
        return read_number(scan, &contents->revision);
    if (bytes_equal(name, BYTES_LIT("exp")))
        return read_number(scan, &contents->expires_s);
    if (bytes_equal(name, BYTES_LIT("nbf")))
        return read_number(scan, &contents->not_before_s);
    if (!bytes_equal(name, BYTES_LIT("username")))
        return json_skip(scan, JSON_DEPTH_MAX);
    struct bytes username;
    TRY(json_string(scan, &username));
    return builder_copy_string(scan->builder, username, &contents->username);
}

static err read_object(struct bytes json, json_member_fn *read_member, struct arena *arena,
                       struct contents *contents)
{
    struct builder builder = builder_of(arena, NULL, json.len);
    struct json_scan scan = {.at = json.data, .end = bytes_end(json), .builder = &builder};
    TRY(json_members(&scan, read_member, contents));
    uint8_t next;
    return err_is(json_peek(&scan, &next), ERR_TORN) ? OK : ERR_SYNTAX;
}

static err read_part(const uint8_t *from, const uint8_t *to, struct arena *arena,
                     struct bytes *ret_part)
{
    struct bytes text = bytes_of(from, (size_t)(to - from));
    for (const uint8_t *at = from; at < to; at++)
        if (strchr("+/=\r\n", *at)) /* base64_read accepts these, but RFC 7515 does not */
            return ERR_SYNTAX;
    uint8_t *data = arena_alloc_bytes(arena, base64_capacity(text.len));
    size_t len;
    TRY(base64_read(text, data, &len));
    *ret_part = bytes_of(data, len);
    return OK;
}

/* Checks everything except the times. */
static err read_token(const struct jwt_key *key, struct bytes token, struct arena *arena,
                      struct contents *ret_contents)
{
    const uint8_t *first_dot = memchr(token.data, '.', token.len);
    const uint8_t *last_dot = memrchr(token.data, '.', token.len);
    if (!first_dot || first_dot == last_dot)
        return ERR_SYNTAX;
    struct bytes header, claims, signature;
    TRY(read_part(token.data, first_dot, arena, &header));
    TRY(read_part(first_dot + 1, last_dot, arena, &claims));
    TRY(read_part(last_dot + 1, bytes_end(token), arena, &signature));
    if (!jwt_key_verify(key, bytes_of(token.data, (size_t)(last_dot - token.data)), signature))
        return ERR_MISMATCH;

    struct contents contents = {.revision = -1, .not_before_s = -INFINITY, .expires_s = INFINITY};
    TRY(read_object(header, read_header_member, arena, &contents));
    TRY(read_object(claims, read_claim, arena, &contents));
    if (!bytes_equal(contents.method, bytes_str(jwt_key_method(key))) || !contents.username ||
        contents.revision < 0 || contents.revision >= 0x1p64)
        return ERR_SYNTAX;
    *ret_contents = contents;
    return OK;
}

/* ---- the cache of verified tokens ------------------------------------------------------- */

struct entry {
    struct list node;
    uint32_t checksum; /* of the token */
    size_t size;
    struct bytes token;
    struct jwt_claims claims;
    double not_before_s;
    double expires_s;
    uint8_t text[]; /* the token and the user name */
};

struct jwt_verifier {
    const struct jwt *jwt;
    struct map by_checksum; /* of two tokens with one checksum, only the later is kept */
    struct list by_use;     /* least recently used first */
    size_t size, size_max;
};

static void forget(struct jwt_verifier *self, struct entry *entry)
{
    (void)map_remove(&self->by_checksum, entry->checksum);
    list_remove(&entry->node);
    self->size -= entry->size;
    free(entry);
}

static void shrink_to(struct jwt_verifier *self, size_t size)
{
    while (self->size > size)
        forget(self, LIST_ENTRY(list_pop(&self->by_use), struct entry, node));
}

/* NULL if the token is not valid. An invalid token never pushes a valid one out of the cache. */
static struct entry *verify_and_remember(struct jwt_verifier *self, struct bytes token,
                                         uint32_t checksum)
{
    struct arena AUTO(arena_done) arena;
    struct contents contents;
    arena_init(&arena, ARENA_BYTES);
    if (!err_ok(read_token(&self->jwt->key, token, &arena, &contents)))
        return NULL;

    size_t name_len = strlen(contents.username);
    size_t size = sizeof(struct entry) + token.len + name_len + 1;
    struct entry *entry = malloc(size);
    CHECK(entry);
    *entry = (struct entry){
        .checksum = checksum,
        .size = size,
        .token = bytes_of(entry->text, token.len),
        .claims = {bytes_of(entry->text + token.len, name_len), (uint64_t)contents.revision},
        .not_before_s = contents.not_before_s,
        .expires_s = contents.expires_s,
    };
    memcpy(entry->text, token.data, token.len);
    memcpy(entry->text + token.len, contents.username, name_len + 1);

    struct entry *same_checksum = map_get(&self->by_checksum, checksum);
    if (same_checksum)
        forget(self, same_checksum);
    shrink_to(self, size < self->size_max ? self->size_max - size : 0);
    (void)map_put(&self->by_checksum, checksum, entry);
    list_push(&self->by_use, &entry->node);
    self->size += size;
    return entry;
}

/* The time taken does not show where two tokens differ. CRYPTO_memcmp reads one byte at a time,
 * which is too slow for half a kilobyte in each request. */
static bool same_token(struct bytes a, struct bytes b)
{
    if (a.len != b.len)
        return false;
    uint64_t difference = 0;
    size_t i = 0;
    for (; i + 8 <= a.len; i += 8)
        difference |= bytes_get_le64(a.data + i) ^ bytes_get_le64(b.data + i);
    for (; i < a.len; i++)
        difference |= (uint64_t)(a.data[i] ^ b.data[i]);
    return difference == 0;
}

static struct entry *find(const struct jwt_verifier *self, struct bytes token)
{
    struct entry *entry = map_get(&self->by_checksum, crc32c(0, token));
    return entry && same_token(entry->token, token) ? entry : NULL;
}

bool jwt_is_known(const struct jwt_verifier *self, struct bytes token)
{
    return find(self, token) != NULL;
}

err jwt_verify(struct jwt_verifier *self, struct bytes token, int64_t now_s,
               struct jwt_claims *ret_claims)
{
    if (token.len < TOKEN_BYTES_MIN || token.len > JWT_BYTES_MAX)
        return ERR_INVALID_AUTH_TOKEN;
    struct entry *entry = find(self, token);
    if (!entry)
        entry = verify_and_remember(self, token, crc32c(0, token));
    if (!entry || (double)now_s < entry->not_before_s || (double)now_s >= entry->expires_s)
        return ERR_INVALID_AUTH_TOKEN;
    list_remove(&entry->node);
    list_push(&self->by_use, &entry->node);
    *ret_claims = entry->claims;
    return OK;
}

struct jwt_verifier *jwt_verifier_new(const struct jwt *jwt, size_t cache_bytes)
{
    struct jwt_verifier *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->jwt = jwt;
    self->size_max = cache_bytes;
    map_init(&self->by_checksum);
    list_init(&self->by_use);
    return self;
}

void jwt_verifier_free(struct jwt_verifier *self)
{
    if (!self)
        return;
    shrink_to(self, 0);
    map_done(&self->by_checksum);
    free(self);
}
