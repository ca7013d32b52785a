#include "rpc/h2_strays.h"

void h2_strays_init(struct h2_strays *self)
{
    *self = (struct h2_strays){.rest_bytes = NGHTTP2_CLIENT_MAGIC_LEN};
}

/* The head: length (24 bits), type, flags, a reserved bit and the stream (31 bits). Malformed
 * frames are passed on, for nghttp2 to refuse. */
static void begin_frame(struct h2_strays *self, const uint8_t *head)
{
    uint8_t type = head[3];
    uint32_t id = bytes_get_be32(head + 5) & INT32_MAX;
    self->rest_bytes = bytes_get_be32(head) >> 8;
    if (type == NGHTTP2_HEADERS && id > self->opened_id)
        self->opened_id = id;
    self->is_stray = id > self->opened_id && self->rest_bytes == sizeof(uint32_t) &&
                     (type == NGHTTP2_RST_STREAM || type == NGHTTP2_WINDOW_UPDATE);
}

static size_t take_payload(struct h2_strays *self, struct bytes *in)
{
    size_t n = in->len < self->rest_bytes ? in->len : self->rest_bytes;
    self->rest_bytes -= (uint32_t)n;
    *in = bytes_skip(*in, n);
    return n;
}

static struct bytes collect_head(struct h2_strays *self, struct bytes *in)
{
    size_t missing = H2_FRAME_HEAD_BYTES - self->head_len;
    size_t n = in->len < missing ? in->len : missing;
    memcpy(self->head + self->head_len, in->data, n);
    *in = bytes_skip(*in, n);
    self->head_len += (uint8_t)n;
    if (n < missing)
        return BYTES_NONE;
    self->head_len = 0;
    begin_frame(self, self->head);
    return self->is_stray ? BYTES_NONE : bytes_of(self->head, H2_FRAME_HEAD_BYTES);
}

struct bytes h2_strays_pass(struct h2_strays *self, struct bytes *in)
{
    if (self->rest_bytes == 0 && (self->head_len > 0 || in->len < H2_FRAME_HEAD_BYTES))
        return collect_head(self, in);
    struct bytes run = *in;
    run.len = take_payload(self, in);
    if (self->is_stray && run.len > 0)
        return BYTES_NONE;
    while (in->len >= H2_FRAME_HEAD_BYTES) {
        begin_frame(self, in->data);
        *in = bytes_skip(*in, H2_FRAME_HEAD_BYTES);
        if (self->is_stray)
            break;
        run.len += H2_FRAME_HEAD_BYTES + take_payload(self, in);
    }
    return run;
}
