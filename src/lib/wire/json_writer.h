/* Writes JSON on one line, without blanks, and places the commas.
 *
 *     struct json_writer json = json_writer_of(&out);
 *     json_begin_object(&json, NULL);
 *     json_put_text(&json, "name", name);
 *     json_begin_array(&json, "ids");
 *     json_put_uint(&json, NULL, id);
 *     json_end_array(&json);
 *     json_end_object(&json);
 *     return json.failure;
 *
 * `name` is not escaped. It is NULL at the top, inside an array, and after json_put_name.
 * After the first failure, which is ERR_LIMIT of the buffer, all calls do nothing. The caller may
 * send and clear the buffer between any two calls, so a long answer can go out in slices.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "wire/json.h"

#include <stdio.h>

struct json_writer {
    struct buf *out;
    enum wire_json_form form; /* of strings and messages */
    bool needs_comma;
    err failure;
};

/* Appends to `out`, in the form of Go's encoding/json. */
static inline struct json_writer json_writer_of(struct buf *out)
{
    return (struct json_writer){.out = out, .form = WIRE_JSON_GO};
}

void json_begin_object(struct json_writer *self, const char *name);
void json_end_object(struct json_writer *self);
void json_begin_array(struct json_writer *self, const char *name);
void json_end_array(struct json_writer *self);
/* Begins an object with the message's fields. More may follow. */
void json_begin_message(struct json_writer *self, const char *name, const ProtobufCMessage *msg);

/* For a name that may need escapes. Its value follows. */
void json_put_name(struct json_writer *self, struct bytes name);

void json_put_null(struct json_writer *self, const char *name);
void json_put_bool(struct json_writer *self, const char *name, bool value);
void json_put_int(struct json_writer *self, const char *name, int64_t value);
void json_put_uint(struct json_writer *self, const char *name, uint64_t value);
void json_put_text(struct json_writer *self, const char *name, const char *text);
void json_put_texts(struct json_writer *self, const char *name, const char *const *texts,
                    size_t count);
void json_put_string(struct json_writer *self, const char *name, struct bytes text);
/* For the text of a decoded string field, in which C0 80 stands for a NUL. */
void json_put_decoded(struct json_writer *self, const char *name, struct bytes text);
void json_put_base64(struct json_writer *self, const char *name, struct bytes data);
void json_put_message(struct json_writer *self, const char *name, const ProtobufCMessage *msg);
/* A value that is JSON already. */
void json_put_raw(struct json_writer *self, const char *name, struct bytes json);
/* A finite number in printf's format, and the same in quotes. */
void json_put_number(struct json_writer *self, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define json_put_quoted(self, name, format, ...) \
    json_put_number(self, name, "\"" format "\"", __VA_ARGS__)

/* Ends the line. Returns the first failure. */
err json_end_line(struct json_writer *self);
/* Ends the line and prints the buffer, which must have no limit. */
void json_print_line(struct json_writer *self, FILE *to);
/* Appends {NAME:TEXT}. */
err json_write_pair(const char *name, const char *text, enum wire_json_form form, struct buf *out);
