#include "credentials/token_options.h"

#include "base/duration.h"

#define TTL_DEFAULT_NS (300 * INT64_C(1000000000))
#define TTL_TEXT_MAX   64

#define INVALID "auth: invalid auth options: "

static err refuse(struct buf *why, struct bytes part, const char *problem)
{
    TRY(buf_printf(why, INVALID "\"%.*s\" %s", (int)part.len, (const char *)part.data, problem));
    return ERR_SYNTAX;
}

/* Does not quote the part, which may be a token or a key that was given in place of a file. */
static err refuse_part(struct buf *why, unsigned number, const char *problem)
{
    TRY(buf_printf(why, INVALID "part %u of --auth-token %s", number, problem));
    return ERR_SYNTAX;
}

static err parse_ttl(struct bytes value, struct buf *why, int64_t *ret_ns)
{
    char text[TTL_TEXT_MAX] = "";
    if (value.len < sizeof(text))
        memcpy(text, value.data, value.len);
    if (!err_ok(duration_parse(text, ret_ns)))
        return refuse(why, value, "is not a duration such as 10m");
    return OK;
}

static err set_option(struct token_options *self, struct bytes name, struct bytes value,
                      struct buf *why)
{
    if (bytes_equal(name, BYTES_LIT("ttl")))
        return value.len > 0 ? parse_ttl(value, why, &self->ttl_ns) : OK;
    if (bytes_equal(name, BYTES_LIT("sign-method")))
        self->sign_method = value;
    else if (bytes_equal(name, BYTES_LIT("priv-key")))
        self->private_key_file = value;
    else if (bytes_equal(name, BYTES_LIT("pub-key")))
        self->public_key_file = value;
    else if (self->unknown.len == 0)
        self->unknown = name;
    return OK;
}

err token_options_parse(const char *text, struct buf *why, struct token_options *ret_options)
{
    struct token_options options = {.kind = TOKEN_KIND_NONE, .ttl_ns = TTL_DEFAULT_NS};
    struct bytes kind = bytes_of(text, strcspn(text, ","));
    if (bytes_equal(kind, BYTES_LIT("simple")))
        options.kind = TOKEN_KIND_SIMPLE;
    else if (bytes_equal(kind, BYTES_LIT("jwt")))
        options.kind = TOKEN_KIND_JWT;
    else if (kind.len > 0)
        return refuse_part(why, 1, "is not a token type; use simple or jwt");

    unsigned number = 2;
    for (const char *comma = strchr(text, ','); comma; comma = strchr(comma + 1, ','), number++) {
        struct bytes part = bytes_of(comma + 1, strcspn(comma + 1, ","));
        const uint8_t *equals = memchr(part.data, '=', part.len);
        if (!equals || equals != memrchr(part.data, '=', part.len))
            return refuse_part(why, number, "does not have the form NAME=VALUE");
        struct bytes name = bytes_of(part.data, (size_t)(equals - part.data));
        if (memmem(text, (size_t)(comma - text), comma, name.len + 2)) /* ",NAME=" */
            return refuse(why, name, "is given twice");
        if (options.kind == TOKEN_KIND_JWT)
            TRY(set_option(&options, name, bytes_skip(part, name.len + 1), why));
    }
    *ret_options = options;
    return OK;
}
