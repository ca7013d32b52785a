#include "objects/s3_sign.h"

#include "base/array.h"
#include "base/check.h"
#include "base/percent.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define ALGORITHM "AWS4-HMAC-SHA256"

const char *s3_escape(const char *text, const char *kept, struct arena *arena)
{
    return percent_encoded(bytes_str(text), kept, arena);
}

void s3_message_add(struct s3_message *self, const char *name, const char *value)
{
    CHECK(self->header_count < S3_HEADERS_MAX);
    if (value)
        self->headers[self->header_count++] = (struct s3_header){name, value};
}

static const char *hex(struct bytes digest, struct arena *arena)
{
    char *text = arena_alloc(arena, 2 * digest.len + 1);
    for (size_t i = 0; i < digest.len; i++)
        snprintf(text + 2 * i, sizeof "xx", "%02x", digest.data[i]);
    return text;
}

static const char *hash(struct bytes what, struct arena *arena)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256(what.data, what.len, digest));
    return hex(bytes_of(digest, sizeof digest), arena);
}

static struct bytes hmac(struct bytes key, const char *text, struct arena *arena)
{
    uint8_t *digest = arena_alloc_bytes(arena, SHA256_DIGEST_LENGTH);
    CHECK(HMAC(EVP_sha256(), key.data, (int)key.len, (const uint8_t *)text, strlen(text), digest,
               NULL));
    return bytes_of(digest, SHA256_DIGEST_LENGTH);
}

static int compare_headers(const void *a, const void *b)
{
    return strcmp(((const struct s3_header *)a)->name, ((const struct s3_header *)b)->name);
}

void s3_message_sign(struct s3_message *self, const struct s3_credentials *credentials,
                     const char *region, int64_t now_s, struct arena *arena)
{
    struct tm now;
    char text[sizeof "YYYYMMDDTHHMMSSZ"];
    CHECK(gmtime_r(&(time_t){now_s}, &now) && strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", &now));
    const char *moment = arena_copy_str(arena, bytes_str(text));
    const char *day = arena_printf(arena, "%.8s", moment);
    const char *body_hash = hash(self->body, arena);
    s3_message_add(self, "x-amz-date", moment);
    s3_message_add(self, "x-amz-content-sha256", body_hash);
    s3_message_add(self, "x-amz-security-token", credentials->token);

    qsort(self->headers, self->header_count, sizeof *self->headers, compare_headers);
    const char *lines = "", *names = "";
    for (size_t i = 0; i < self->header_count; i++) {
        const struct s3_header *header = &self->headers[i];
        lines = arena_printf(arena, "%s%s:%s\n", lines, header->name, header->value);
        names = arena_printf(arena, "%s%s%s", names, i ? ";" : "", header->name);
    }
    const char *canonical = arena_printf(arena, "%s\n%s\n%s\n%s\n%s\n%s", self->method, self->path,
                                         self->query, lines, names, body_hash);
    const char *scope = arena_printf(arena, "%s/%s/s3/aws4_request", day, region);
    const char *steps[] = {day, region, "s3", "aws4_request",
                           arena_printf(arena, ALGORITHM "\n%s\n%s\n%s", moment, scope,
                                        hash(bytes_str(canonical), arena))};
    struct bytes key = bytes_str(arena_printf(arena, "AWS4%s", credentials->secret));
    for (size_t i = 0; i < COUNT(steps); i++)
        key = hmac(key, steps[i], arena);
    s3_message_add(self, "authorization",
                   arena_printf(arena,
                                ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                                credentials->key_id, scope, names, hex(key, arena)));
}
