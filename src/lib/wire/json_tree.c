#include "wire/json_tree.h"

#include "base/buf.h"
#include "base/check.h"
#include "wire/json_scan.h"

#include <stdlib.h>

struct reader {
    struct json_scan scan;
    struct buf open; /* the items so far of all open arrays and objects, the innermost last */
};

static err read_value(struct reader *self, unsigned depth_max, struct json *value);

static int by_name_and_place(const void *a, const void *b)
{
    const struct json *left = *(const struct json *const *)a;
    const struct json *right = *(const struct json *const *)b;
    int order = bytes_compare(left->name, right->name);
    return order ? order : (left > right) - (left < right);
}

/* Most objects are small, and comparing all their names is cheaper than sorting them. */
static bool may_repeat(const struct json *members, size_t count)
{
    if (count > 8)
        return true;
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < i; j++)
            if (bytes_equal(members[i].name, members[j].name))
                return true;
    return false;
}

/* Keeps the last member of each name, and returns how many are left. It sorts, because a directory
 * of the v2 store may have a million members. */
static size_t drop_repeated(struct json *members, size_t count)
{
    struct json **sorted = calloc(count, sizeof(struct json *));
    CHECK(sorted);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &members[i];
    qsort(sorted, count, sizeof(struct json *), by_name_and_place);
    for (size_t i = 1; i < count; i++)
        if (bytes_equal(sorted[i - 1]->name, sorted[i]->name))
            sorted[i - 1]->kind = JSON_ABSENT;
    free(sorted);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (members[i].kind != JSON_ABSENT)
            members[kept++] = members[i];
    return kept;
}

static err read_items(struct reader *self, unsigned depth_max, struct json *value)
{
    const bool named = value->kind == JSON_OBJECT;
    const uint8_t close = named ? '}' : ']';
    const size_t outer_bytes = self->open.len;
    bool more;
    if (depth_max == 0)
        return ERR_LIMIT;
    TRY(json_take(&self->scan, named ? '{' : '['));
    TRY(json_first(&self->scan, close, &more));
    while (more) {
        struct json item = {0};
        if (named) {
            TRY(json_string(&self->scan, &item.name));
            TRY(json_take(&self->scan, ':'));
        }
        TRY(read_value(self, depth_max - 1, &item));
        TRY(buf_append(&self->open, bytes_of(&item, sizeof(item))));
        TRY(json_more(&self->scan, close, &more));
    }
    size_t count = (self->open.len - outer_bytes) / sizeof(struct json);
    if (count == 0)
        return OK;
    struct json *items = ARENA_ARRAY(self->scan.builder->arena, struct json, count);
    memcpy(items, self->open.data + outer_bytes, count * sizeof(*items));
    self->open.len = outer_bytes;
    value->items = items;
    value->count =
        (uint32_t)(named && may_repeat(items, count) ? drop_repeated(items, count) : count);
    return OK;
}

static enum json_kind scalar_kind(struct bytes text)
{
    if (text.data[0] == 'n')
        return JSON_NULL;
    if (text.data[0] == 't' || text.data[0] == 'f')
        return text.data[0] == 't' ? JSON_TRUE : JSON_FALSE;
    for (size_t i = 1; i < text.len; i++)
        if (text.data[i] < '0' || text.data[i] > '9')
            return JSON_REAL;
    return JSON_INTEGER;
}

static err read_value(struct reader *self, unsigned depth_max, struct json *value)
{
    uint8_t first;
    TRY(json_peek(&self->scan, &first));
    if (first == '"') {
        value->kind = JSON_STRING;
        return json_string(&self->scan, &value->text);
    }
    const uint8_t *begin = self->scan.at;
    const bool is_scalar = first != '{' && first != '[';
    value->kind = first == '{' ? JSON_OBJECT : JSON_ARRAY;
    TRY(is_scalar ? json_skip(&self->scan, 0) : read_items(self, depth_max, value));
    value->text = bytes_of(begin, (size_t)(self->scan.at - begin));
    if (is_scalar)
        value->kind = scalar_kind(value->text);
    return OK;
}

static err read_text(struct bytes text, unsigned depth_max, bool whole, struct arena *arena,
                     const struct json **ret_value)
{
    struct builder builder = {.arena = arena, .space_bytes = SIZE_MAX};
    struct reader self = {
        .scan = {.at = text.data, .end = bytes_end(text), .builder = &builder, .lenient = true}};
    struct json *value = ARENA_NEW(arena, struct json);
    uint8_t next;
    err e = text.len > UINT32_MAX ? ERR_LIMIT : read_value(&self, depth_max, value);
    buf_done(&self.open);
    TRY(e);
    if (whole && err_ok(json_peek(&self.scan, &next)))
        return ERR_SYNTAX;
    *ret_value = value;
    return OK;
}

err json_read(struct bytes text, unsigned depth_max, struct arena *arena,
              const struct json **ret_value)
{
    err e = read_text(text, depth_max, true, arena, ret_value);
    return err_is(e, ERR_TORN) ? ERR_SYNTAX : e;
}

err json_read_first(struct bytes text, unsigned depth_max, struct arena *arena,
                    const struct json **ret_value)
{
    return read_text(text, depth_max, false, arena, ret_value);
}

const struct json *json_get(const struct json *self, const char *name)
{
    static const struct json absent = {.kind = JSON_ABSENT};
    const struct bytes wanted = bytes_str(name);
    for (size_t i = 0; i < json_object_count(self); i++)
        if (bytes_equal(self->items[i].name, wanted))
            return &self->items[i];
    return &absent;
}

bool json_is_set(const struct json *self)
{
    return self->kind != JSON_ABSENT && self->kind != JSON_NULL;
}

struct bytes json_text(const struct json *self)
{
    return self->kind == JSON_STRING ? self->text : BYTES_NONE;
}

size_t json_array_count(const struct json *self)
{
    return self->kind == JSON_ARRAY ? self->count : 0;
}

size_t json_object_count(const struct json *self)
{
    return self->kind == JSON_OBJECT ? self->count : 0;
}

static bool is_negative(const struct json *self)
{
    return self->kind == JSON_INTEGER && self->text.data[0] == '-';
}

static uint64_t magnitude_of(const struct json *self)
{
    bool negative;
    uint64_t magnitude;
    if (self->kind != JSON_INTEGER)
        return 0;
    return err_ok(json_integer(self->text, &negative, &magnitude)) ? magnitude : UINT64_MAX;
}

int64_t json_int64(const struct json *self)
{
    uint64_t magnitude = magnitude_of(self);
    if (magnitude > INT64_MAX)
        return is_negative(self) ? INT64_MIN : INT64_MAX;
    return is_negative(self) ? -(int64_t)magnitude : (int64_t)magnitude;
}

uint64_t json_uint64(const struct json *self)
{
    return is_negative(self) ? 0 : magnitude_of(self);
}
