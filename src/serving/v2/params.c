/* The parameters of a request of the v2 API: query and form together, the form first. */
#include "v2/v2_internal.h"

#include "base/array.h"
#include "base/number.h"
#include "base/percent.h"
#include "rpc/http_target.h"

/* Parameters beyond this many are no request of a client. */
#define FIELDS_MAX 64

struct form_field {
    struct bytes name, value;
};

struct form {
    struct form_field fields[FIELDS_MAX];
    unsigned count;
};

/* Percent-decoded, in the arena. Fails: ERR_SYNTAX. */
static err unescape(struct arena *arena, struct bytes text, bool plus_is_blank,
                    struct bytes *ret_text)
{
    if (text.len && !memchr(text.data, '%', text.len) && !memchr(text.data, '+', text.len)) {
        *ret_text = arena_copy(arena, text);
        return OK;
    }
    uint8_t *out = arena_alloc_bytes(arena, text.len + 1);
    size_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '+' && plus_is_blank) {
            c = ' ';
        } else if (c == '%') {
            int escaped = percent_escape(bytes_skip(text, i));
            if (escaped < 0)
                return ERR_SYNTAX;
            c = (uint8_t)escaped;
            i += 2;
        }
        out[n++] = c;
    }
    *ret_text = bytes_of(out, n);
    return OK;
}

static struct bytes before(struct bytes text, uint8_t mark, struct bytes *ret_rest)
{
    const uint8_t *at = text.len ? memchr(text.data, mark, text.len) : NULL;
    size_t len = at ? (size_t)(at - text.data) : text.len;
    *ret_rest = bytes_skip(text, at ? len + 1 : len);
    return bytes_of(text.data, len);
}

static bool begins_with_field(struct bytes text, const char *name)
{
    size_t len = strlen(name);
    return text.len > len && text.data[len] == '=' && memcmp(text.data, name, len) == 0;
}

/* With a write's lifetime or one of its conditions. */
static bool begins_with_companion(struct bytes text)
{
    return begins_with_field(text, "ttl") || begins_with_field(text, "prevExist") ||
           begins_with_field(text, "prevIndex") || begins_with_field(text, "prevValue");
}

/* etcd 3.3 also ends a field at ';', and Apache Celix relies on that. Other clients leave a ';' in
 * a value unescaped. So it is text if the request separates its fields in another way. */
static bool separates_by_semicolons(struct bytes form, struct bytes query)
{
    struct bytes text = form.len ? form : query, rest;
    return !(form.len && query.len) && before(text, '&', &rest).len == text.len;
}

/* Within a value, a ';' is text unless a companion follows. */
static struct bytes before_semicolon(struct bytes all, struct bytes *ret_rest)
{
    bool is_value = begins_with_field(all, "value") || begins_with_field(all, "prevValue");
    for (*ret_rest = all;;) {
        size_t len = all.len - ret_rest->len;
        len += before(*ret_rest, ';', ret_rest).len;
        if (len == all.len || !is_value || begins_with_companion(*ret_rest))
            return bytes_of(all.data, len);
    }
}

/* name=value&name=value. Fails: ERR_SYNTAX, ERR_LIMIT. */
static err form_add(struct form *self, struct arena *arena, struct bytes text, bool by_semicolons)
{
    while (text.len) {
        struct bytes pair =
            by_semicolons ? before_semicolon(text, &text) : before(text, '&', &text);
        struct bytes value;
        if (pair.len == 0)
            continue;
        struct bytes name = before(pair, '=', &value);
        if (self->count == FIELDS_MAX)
            return ERR_LIMIT;
        struct form_field *field = &self->fields[self->count++];
        TRY(unescape(arena, name, true, &field->name));
        TRY(unescape(arena, value, true, &field->value));
    }
    return OK;
}

static bool form_get(const struct form *self, const char *name, struct bytes *ret_value)
{
    for (unsigned i = 0; i < self->count; i++) {
        if (bytes_equal(self->fields[i].name, bytes_str(name))) {
            *ret_value = self->fields[i].value;
            return true;
        }
    }
    *ret_value = BYTES_NONE;
    return false;
}

#define REFUSE(error_, ...)                      \
    return (struct v2_refusal)                   \
    {                                            \
        error_, arena_printf(arena, __VA_ARGS__) \
    }

static struct v2_refusal take_numbers(struct arena *arena, const struct form *form,
                                      struct v2_params *params)
{
    struct bytes text;
    if (form_get(form, "prevIndex", &text) &&
        !number_from_bytes(text, 10, UINT64_MAX, &params->prev_index))
        REFUSE(V2_INDEX, "invalid value for \"prevIndex\"");
    if (form_get(form, "waitIndex", &text) &&
        !number_from_bytes(text, 10, UINT64_MAX, &params->wait_index))
        REFUSE(V2_INDEX, "invalid value for \"waitIndex\"");
    return (struct v2_refusal){V2_OK, NULL};
}

static struct v2_refusal take_flags(struct arena *arena, const struct form *form,
                                    struct v2_params *params)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {{"recursive", &params->recursive}, {"sorted", &params->sorted},
                 {"wait", &params->wait},           {"dir", &params->dir},
                 {"quorum", &params->quorum},       {"stream", &params->stream}};
    struct bytes text;
    for (size_t i = 0; i < COUNT(flags); i++)
        if (form_get(form, flags[i].name, &text) && !bool_from_bytes(text, flags[i].flag))
            REFUSE(V2_FIELD, "invalid value for \"%s\"", flags[i].name);
    return (struct v2_refusal){V2_OK, NULL};
}

static struct v2_refusal take_conditions(struct arena *arena, const struct form *form,
                                         struct v2_params *params)
{
    struct bytes text;
    if (form_get(form, "prevValue", &params->prev_value) && params->prev_value.len == 0)
        REFUSE(V2_PREV_VALUE, "\"prevValue\" cannot be empty");
    if (form_get(form, "noValueOnSuccess", &text) && !bool_from_bytes(text, &params->no_value))
        REFUSE(V2_FIELD, "invalid value for \"noValueOnSuccess\"");
    form_get(form, "ttl", &text);
    params->has_ttl = text.len > 0;
    if (params->has_ttl && !number_from_bytes(text, 10, UINT64_MAX, &params->ttl_s))
        REFUSE(V2_TTL, "invalid value for \"ttl\"");
    params->has_prev_exist = form_get(form, "prevExist", &text);
    if (params->has_prev_exist && !bool_from_bytes(text, &params->prev_exist))
        REFUSE(V2_FIELD, "invalid value for prevExist");
    if (form_get(form, "refresh", &text) && !bool_from_bytes(text, &params->refresh))
        REFUSE(V2_FIELD, "invalid value for refresh");
    form_get(form, "value", &params->value);
    if (params->refresh && params->value.len)
        REFUSE(V2_REFRESH_VALUE, "A value was provided on a refresh");
    if (params->refresh && !params->has_ttl)
        REFUSE(V2_REFRESH_TTL, "No TTL value set");
    return (struct v2_refusal){V2_OK, NULL};
}

struct bytes v2_clean_path(struct arena *arena, struct bytes path)
{
    struct bytes clean = http_path_clean(path, arena);
    clean.len -= clean.len > 1 && clean.data[clean.len - 1] == '/';
    return clean;
}

struct v2_refusal v2_params_parse(struct arena *arena, const struct v2_asked *asked,
                                  struct v2_params *ret_params)
{
    struct v2_params params = {.path = BYTES_NONE};
    struct form *form = ARENA_NEW(arena, struct form);
    bool by_semicolons = separates_by_semicolons(asked->form, asked->query);
    err e = form_add(form, arena, asked->form, by_semicolons);
    if (err_ok(e))
        e = form_add(form, arena, asked->query, by_semicolons);
    struct bytes path = BYTES_NONE;
    if (err_ok(e))
        e = unescape(arena, asked->path, false, &path);
    if (err_ok(e) && path.len && memchr(path.data, '\0', path.len))
        e = ERR_SYNTAX;
    if (e.code)
        REFUSE(V2_FORM, "%s", err_is(e, ERR_LIMIT) ? "too many fields" : "invalid URL escape");
    params.path = v2_clean_path(arena, path);
    if (params.path.len > V2_PATH_BYTES_MAX)
        REFUSE(V2_FORM, "the key is longer than %d bytes", V2_PATH_BYTES_MAX);
    struct v2_refusal refusal = take_numbers(arena, form, &params);
    if (refusal.error == V2_OK)
        refusal = take_flags(arena, form, &params);
    if (refusal.error == V2_OK && params.wait && !asked->is_get)
        REFUSE(V2_FIELD, "\"wait\" can only be used with GET requests");
    if (refusal.error == V2_OK)
        refusal = take_conditions(arena, form, &params);
    *ret_params = params;
    return refusal;
}
