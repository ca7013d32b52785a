/* Why a JSON text was refused, in the words of Go's protojson, which etcd's gateway passes on. */
#include "wire/json.h"

#include "wire/json_scan.h"

#include <ctype.h>

#define TOKEN_BYTES_MAX 128

/* A string with its quotes, a word, or one character. */
static const char *token_at(const uint8_t *at, const uint8_t *end, struct arena *arena)
{
    size_t capacity = (size_t)(end - at), len = 1;
    if (*at == '"') {
        while (len < capacity && at[len] != '"')
            len += at[len] == '\\' ? 2 : 1;
        len++;
    }
    while (len < capacity && json_is_word(*at) && json_is_word(at[len]))
        len++;
    len = len < capacity ? len : capacity;
    bool is_cut = len > TOKEN_BYTES_MAX;
    return arena_printf(arena, "%.*s%s", is_cut ? TOKEN_BYTES_MAX : (int)len, (const char *)at,
                        is_cut ? "..." : "");
}

/* Columns count characters. */
static const char *place_of(const uint8_t *begin, const uint8_t *at, struct arena *arena)
{
    size_t line = 1, column = 1;
    for (; begin < at; begin++) {
        line += *begin == '\n';
        column = *begin == '\n' ? 1 : column + ((*begin & 0xc0) != 0x80);
    }
    return arena_printf(arena, "(line %zu:%zu)", line, column);
}

static const char *camel_name(const char *name, struct arena *arena)
{
    char *camel = arena_alloc(arena, strlen(name) + 1);
    for (size_t from = 0, to = 0; name[from]; from++)
        if (name[from] != '_')
            camel[to++] = (char)(from && name[from - 1] == '_' ? toupper(name[from]) : name[from]);
    return camel;
}

static const char *type_name(const ProtobufCFieldDescriptor *field)
{
    static const char *const names[PROTOBUF_C_TYPE_MESSAGE + 1] = {
        [PROTOBUF_C_TYPE_INT32] = "int32",   [PROTOBUF_C_TYPE_INT64] = "int64",
        [PROTOBUF_C_TYPE_UINT32] = "uint32", [PROTOBUF_C_TYPE_UINT64] = "uint64",
        [PROTOBUF_C_TYPE_BOOL] = "bool",     [PROTOBUF_C_TYPE_ENUM] = "enum",
        [PROTOBUF_C_TYPE_STRING] = "string", [PROTOBUF_C_TYPE_BYTES] = "bytes"};
    return names[field->type] ? names[field->type] : "number";
}

const char *json_explain(const struct json_scan *self, const uint8_t *begin, err e)
{
    struct arena *arena = self->builder->arena;
    const struct json_fault *fault = &self->fault;
    const uint8_t *at = fault->at ? fault->at : self->at;
    if (err_is(e, ERR_LIMIT))
        return WIRE_JSON_LIMIT_REASON;
    while (at != self->end && isspace(*at))
        at++;
    if (err_is(e, ERR_TORN) || at == self->end)
        return "unexpected EOF";
    const char *place = place_of(begin, at, arena), *token = token_at(at, self->end, arena);
    switch (fault->kind) {
    case JSON_FAULT_VALUE:
        return arena_printf(arena, "proto: %s: invalid value for %s field %s: %s", place,
                            type_name(fault->field), camel_name(fault->field->name, arena), token);
    case JSON_FAULT_DUPLICATE:
        return arena_printf(arena, "proto: %s: duplicate field %s", place, token);
    case JSON_FAULT_ONEOF:
        return arena_printf(arena, "proto: %s: error parsing %s, oneof is already set", place,
                            token);
    case JSON_FAULT_TOKEN:
        break;
    }
    return arena_printf(arena, "proto: syntax error %s: unexpected token %s", place, token);
}
