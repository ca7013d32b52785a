#include "wire/json_writer.h"

#include "base/check.h"
#include "base/number.h"
#include "wire/base64.h"

#include <float.h>
#include <stdarg.h>

static void append(struct json_writer *self, struct bytes text)
{
    if (err_ok(self->failure))
        self->failure = buf_append(self->out, text);
}

/* Writes what precedes a value. False after a failure. */
static bool begin_value(struct json_writer *self, const char *name)
{
    if (self->needs_comma)
        append(self, BYTES_LIT(","));
    if (name) {
        append(self, BYTES_LIT("\""));
        append(self, bytes_str(name));
        append(self, BYTES_LIT("\":"));
    }
    self->needs_comma = true;
    return err_ok(self->failure);
}

void json_put_name(struct json_writer *self, struct bytes name)
{
    json_put_string(self, NULL, name);
    append(self, BYTES_LIT(":"));
    self->needs_comma = false;
}

void json_put_raw(struct json_writer *self, const char *name, struct bytes json)
{
    if (begin_value(self, name))
        append(self, json);
}

void json_begin_object(struct json_writer *self, const char *name)
{
    json_put_raw(self, name, BYTES_LIT("{"));
    self->needs_comma = false;
}

void json_end_object(struct json_writer *self)
{
    append(self, BYTES_LIT("}"));
    self->needs_comma = true;
}

void json_begin_array(struct json_writer *self, const char *name)
{
    json_put_raw(self, name, BYTES_LIT("["));
    self->needs_comma = false;
}

void json_end_array(struct json_writer *self)
{
    append(self, BYTES_LIT("]"));
    self->needs_comma = true;
}

void json_begin_message(struct json_writer *self, const char *name, const ProtobufCMessage *msg)
{
    json_put_message(self, name, msg);
    if (self->failure.code)
        return;
    self->out->len--; /* the closing brace */
    self->needs_comma = self->out->data[self->out->len - 1] != '{';
}

void json_put_null(struct json_writer *self, const char *name)
{
    json_put_raw(self, name, BYTES_LIT("null"));
}

void json_put_bool(struct json_writer *self, const char *name, bool value)
{
    json_put_raw(self, name, value ? BYTES_LIT("true") : BYTES_LIT("false"));
}

void json_put_int(struct json_writer *self, const char *name, int64_t value)
{
    char text[NUMBER_DECIMALS_MAX + 1];
    json_put_raw(self, name, bytes_of(text, (size_t)(number_put_signed(text, value) - text)));
}

void json_put_uint(struct json_writer *self, const char *name, uint64_t value)
{
    char text[NUMBER_DECIMALS_MAX];
    json_put_raw(self, name, bytes_of(text, (size_t)(number_put(text, value) - text)));
}

void json_put_number(struct json_writer *self, const char *name, const char *format, ...)
{
    char text[DBL_MAX_10_EXP + 32];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    CHECK(len > 0 && (size_t)len < sizeof(text));
    json_put_raw(self, name, bytes_str(text));
}

void json_put_string(struct json_writer *self, const char *name, struct bytes text)
{
    if (begin_value(self, name))
        self->failure = wire_json_write_string(text, self->form, self->out);
}

void json_put_decoded(struct json_writer *self, const char *name, struct bytes text)
{
    if (begin_value(self, name))
        self->failure = wire_json_write_decoded_string(text, self->form, self->out);
}

void json_put_text(struct json_writer *self, const char *name, const char *text)
{
    json_put_string(self, name, bytes_str(text));
}

void json_put_texts(struct json_writer *self, const char *name, const char *const *texts,
                    size_t count)
{
    json_begin_array(self, name);
    for (size_t i = 0; i < count; i++)
        json_put_text(self, NULL, texts[i]);
    json_end_array(self);
}

void json_put_base64(struct json_writer *self, const char *name, struct bytes data)
{
    json_put_raw(self, name, BYTES_LIT("\""));
    if (err_ok(self->failure))
        self->failure = base64_write(data, self->out);
    append(self, BYTES_LIT("\""));
}

void json_put_message(struct json_writer *self, const char *name, const ProtobufCMessage *msg)
{
    if (begin_value(self, name))
        self->failure = wire_json_write(msg, self->form, self->out);
}

err json_end_line(struct json_writer *self)
{
    append(self, BYTES_LIT("\n"));
    self->needs_comma = false;
    return self->failure;
}

void json_print_line(struct json_writer *self, FILE *to)
{
    CHECK(err_ok(json_end_line(self)));
    (void)fwrite(self->out->data, 1, self->out->len, to);
}

err json_write_pair(const char *name, const char *text, enum wire_json_form form, struct buf *out)
{
    struct json_writer json = {out, form};
    json_begin_object(&json, NULL);
    json_put_text(&json, name, text);
    json_end_object(&json);
    return json.failure;
}
