#include "wire/pem.h"

#include "base/check.h"
#include "base/utf8.h"
#include "wire/base64.h"

#include <stdlib.h>

#define BEGIN  BYTES_LIT("-----BEGIN ")
#define END    BYTES_LIT("-----END ")
#define DASHES BYTES_LIT("-----")

void pem_reader_init(struct pem_reader *self, struct bytes text)
{
    *self = (struct pem_reader){.rest = utf8_skip_mark(text)};
}

static void space_clear(struct pem_reader *self)
{
    if (self->scratch)
        explicit_bzero(self->scratch, self->space_bytes);
    free(TAKE(self->scratch));
}

void pem_reader_done(struct pem_reader *self)
{
    space_clear(self);
}

/* Returns the line without its end and without the blanks before that. text is not empty. */
static struct bytes take_line(struct bytes *text)
{
    const uint8_t *newline = memchr(text->data, '\n', text->len);
    struct bytes line = bytes_of(text->data, newline ? (size_t)(newline - text->data) : text->len);
    *text = bytes_skip(*text, line.len + (newline ? 1 : 0));
    if (line.len > 0 && line.data[line.len - 1] == '\r')
        line.len--;
    while (line.len > 0 && (line.data[line.len - 1] == ' ' || line.data[line.len - 1] == '\t'))
        line.len--;
    return line;
}

/* Returns whether there were any. */
static bool skip_headers(struct bytes *body)
{
    bool found = false;
    for (struct bytes rest = *body; rest.len > 0; *body = rest, found = true) {
        struct bytes line = take_line(&rest);
        if (!memchr(line.data, ':', line.len))
            break;
    }
    return found;
}

static bool decode(struct pem_reader *self, struct bytes body, struct bytes *ret_der)
{
    space_clear(self);
    self->space_bytes = body.len + base64_capacity(body.len);
    self->scratch = malloc(self->space_bytes);
    CHECK(self->scratch);
    size_t digits = 0, len;
    for (size_t i = 0; i < body.len; i++) {
        uint8_t c = body.data[i];
        if (c == '-' || c == '_')
            return false; /* base64_read would take the alphabet for URLs */
        if (c != ' ' && c != '\t' && c != '\r' && c != '\n')
            self->scratch[digits++] = c;
    }
    uint8_t *der = self->scratch + body.len;
    if (digits % 4 != 0 || !err_ok(base64_read(bytes_of(self->scratch, digits), der, &len)))
        return false;
    *ret_der = bytes_of(der, len);
    return true;
}

static bool read_block(struct pem_reader *self, struct bytes begin_line, struct bytes body,
                       struct bytes end_line, struct pem_block *ret_block)
{
    struct pem_block block = {.label = bytes_skip(begin_line, BEGIN.len)};
    if (!bytes_equal(block.label, bytes_skip(end_line, END.len)) || block.label.len < DASHES.len)
        return false;
    block.label.len -= DASHES.len;
    block.has_headers = skip_headers(&body);
    if (memcmp(bytes_end(block.label), DASHES.data, DASHES.len) != 0 ||
        !decode(self, body, &block.der))
        return false;
    *ret_block = block;
    return true;
}

bool pem_reader_next(struct pem_reader *self, struct pem_block *ret_block)
{
    struct bytes begin_line = {0};
    const uint8_t *body = NULL; /* NULL: between blocks */
    while (self->rest.len > 0) {
        const struct bytes from_line = self->rest, line = take_line(&self->rest);
        if (bytes_has_prefix(line, BEGIN) || bytes_has_prefix(BEGIN, from_line)) {
            self->damaged += body != NULL;
            begin_line = line;
            body = self->rest.data;
        } else if (bytes_has_prefix(line, END)) {
            if (body && read_block(self, begin_line, bytes_of(body, (size_t)(line.data - body)),
                                   line, ret_block))
                return true;
            if (body && bytes_end(line) == bytes_end(from_line))
                break; /* the last line lacks its end */
            self->damaged++;
            body = NULL;
        }
    }
    if (body) {
        self->damaged++;
        self->cut_off = true;
    }
    return false;
}
