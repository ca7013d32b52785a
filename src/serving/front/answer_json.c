/* A large answer at the gateway, of any size: JSON that is made as the client reads it.
 *
 * The message is composed with one mark in place of each walk's KeyValues, and written as JSON:
 *
 *     {"header":{…},"responses":[{"response_range":{…,"kvs":[{"key":"/w=="}],"count":"5"}}]}
 *
 * Then this text goes out piece by piece, with the walks' items where the marks are. It holds no
 * other bytes of users, so nothing in it can be taken for a mark. The answer's tail, if it has one,
 * follows in place of the text's last brace.
 *
 * A first pass only counts the bytes, for Content-Length. The pieces must not be HTTP chunks: etcd
 * sends an answer as a single chunk, and some clients read no second one. */
#include "front/answer_internal.h"

#include "base/budget.h"
#include "base/check.h"
#include "etcdserverpb.pb-c.h"
#include "wire/binary.h"
#include "wire/json.h"
#include "wire/numbers.h"

#include <stdlib.h>

#define SLICE_BYTES ((size_t)64 << 10)
/* Encoded bytes of the tail that one slice converts. */
#define TAIL_SLICE_BYTES ((size_t)8 << 10)
/* About this much is made ahead of a client that does not read. */
#define AHEAD_BYTES (4 * SLICE_BYTES)
/* A longer list goes out in chunks, because the first pass might read it from disk once more. */
#define COUNTED_BYTES_MAX ((size_t)64 << 20)

/* mvccpb.KeyValue{key: "\xff"}, and as JSON. */
static const uint8_t mark_kv[] = {KV_FIELD_KEY << 3 | WIRE_BYTES, 1, 0xff};
#define MARK_TEXT "{\"key\":\"/w==\"}"

struct answer_json {
    struct buf text;          /* with marks */
    size_t at;                /* through, of it */
    struct buf out;           /* not sent yet */
    struct answer_part *part; /* the walk that is being written, or the last one that was */
    uint64_t items;           /* of it */
    size_t tail_at;           /* bytes of the tail that are written */
    struct answer_item item;  /* that is written next, */
    bool has_item;            /* if it has been given already */
    bool in_walk;
    bool begun;      /* the first pass is over, and the response's head is out */
    uint64_t length; /* as counted by that pass */
};

/* Counts the answer's buffers as unread before they fill. An HTTP/2 client can ask for lists much
 * faster than they are made, so its further requests would otherwise be held back too late. */
static void count_buffers(struct answer *self)
{
    struct request *request = self->request;
    size_t bytes = self->walk_bytes + self->tail.len;
    request_set_credit(request, CREDIT_NONE);
    request->bytes += bytes < AHEAD_BYTES ? bytes : AHEAD_BYTES;
    request_set_credit(request, CREDIT_UNREAD);
}

void answer_json_begin(struct answer *self)
{
    count_buffers(self);
    self->json = calloc(1, sizeof(*self->json));
    CHECK(self->json);
    buf_init(&self->json->text, 0);
    buf_init(&self->json->out, 0);
    for (struct answer_walk *walk = self->walks; walk; walk = walk->next)
        if (walk->items)
            walk->bytes = wire_message_field_size(walk->field, sizeof(mark_kv));
}

void answer_json_done(struct answer_json *self)
{
    if (!self)
        return;
    buf_done(&self->text);
    buf_done(&self->out);
    free(self);
}

static err write_text(struct answer *self)
{
    struct buf message;
    buf_init(&message, 0);
    err e = buf_reserve(&message, self->len);
    for (const struct answer_part *part = self->parts; part && err_ok(e); part = part->next) {
        uint8_t *at = message.data + message.len;
        if (!part->walk) {
            e = buf_append(&message, part->literal);
            continue;
        }
        wire_put_message_field(at, part->walk->field, bytes_of(mark_kv, sizeof(mark_kv)));
        message.len += part->walk->bytes;
    }
    struct bytes whole = buf_bytes(&message);
    if (err_ok(e))
        e = request_write_json(self->request, &whole, 1, &self->json->text);
    if (err_ok(e) && self->tail.len)
        self->json->text.len -= strlen("}");
    buf_done(&message);
    return e;
}

/* Up to the next mark, or to the end. */
static err take_text(struct answer_json *self, struct answer_part *parts, bool *ret_end)
{
    struct bytes rest = bytes_skip(buf_bytes(&self->text), self->at);
    const uint8_t *mark = memmem(rest.data, rest.len, MARK_TEXT, strlen(MARK_TEXT));
    *ret_end = !mark;
    size_t len = mark ? (size_t)(mark - rest.data) : rest.len;
    TRY(buf_append(&self->out, bytes_of(rest.data, len)));
    self->at += len;
    if (!mark)
        return OK;
    self->at += strlen(MARK_TEXT);
    self->part = self->part ? self->part->next : parts;
    while (self->part && !self->part->walk)
        self->part = self->part->next;
    CHECK(self->part); /* as many as there are marks */
    self->items = 0;
    self->in_walk = true;
    return OK;
}

/* Counts most of a value without encoding it: base64 makes four bytes of three. Returns the rest,
 * which is empty only if the value is. */
static struct bytes count_value(struct answer_json *self, struct bytes value)
{
    size_t triples = value.len ? (value.len - 1) / 3 : 0;
    self->length += 4 * triples;
    return bytes_of(value.data, value.len - 3 * triples);
}

static err write_item(struct answer *self, const struct mvcc_view *view,
                      const struct answer_item *item)
{
    struct answer_json *json = self->json;
    const struct answer_walk *walk = json->part->walk;
    struct bytes blob;
    struct wire_kv stored;
    TRY(answer_item_blob(self, walk, view, item, &blob));
    TRY(mvcc_kv_decode(blob, &stored));
    struct wire_kv shown = answer_strip(&stored);
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.key = field_of_bytes(shown.key);
    kv.create_revision = shown.create;
    kv.mod_revision = shown.mod;
    kv.version = shown.version;
    kv.lease = shown.lease;
    if (!walk->options.keys_only)
        kv.value = field_of_bytes(json->begun ? stored.value : count_value(json, stored.value));
    if (json->items++)
        TRY(buf_append(&json->out, BYTES_LIT(",")));
    return wire_json_write(&kv.base, WIRE_JSON_GATEWAY, &json->out);
}

/* Converts the tail's next elements as a message of their own, {"name":[…]}, and joins the lists.
 */
static err write_tail(struct answer *self, bool *ret_end)
{
    struct answer_json *json = self->json;
    struct bytes rest = bytes_skip(buf_bytes(&self->tail), json->tail_at);
    struct bytes piece = bytes_of(rest.data, 0);
    struct wire_field_iter iter = wire_field_iter_of(rest);
    struct wire_field field;
    while (piece.len < TAIL_SLICE_BYTES && wire_field_iter_next(&iter, &field))
        piece.len = (size_t)(iter.at - rest.data);
    AUTO(buf_done) struct buf text = {0};
    TRY(request_write_json(self->request, &piece, 1, &text));
    const uint8_t *opening = memchr(text.data, json->tail_at ? '[' : '{', text.len);
    CHECK(opening);
    json->tail_at += piece.len;
    *ret_end = piece.len == rest.len;
    if (!*ret_end)
        text.len -= strlen("]}");
    TRY(buf_append(&json->out, BYTES_LIT(",")));
    return buf_append(&json->out, bytes_skip(buf_bytes(&text), (size_t)(opening + 1 - text.data)));
}

static err fill(struct answer *self, const struct mvcc_view *view, unsigned *budget, bool *ret_end)
{
    struct answer_json *json = self->json;
    *ret_end = false;
    if (json->text.len == 0)
        TRY(write_text(self));
    while (!*ret_end && *budget > 0 && json->out.len < SLICE_BYTES) {
        if (!json->in_walk) {
            TRY(take_text(json, self->parts, ret_end));
            continue;
        }
        if (!json->has_item)
            TRY(answer_next_item(self, json->part, view, budget, &json->item, &json->has_item));
        if (json->has_item)
            TRY(write_item(self, view, &json->item));
        json->has_item = false;
        budget_spend(budget, 1);
        json->in_walk = json->items < json->part->walk->items;
    }
    return *ret_end && self->tail.len ? write_tail(self, ret_end) : OK;
}

static void count_piece(struct answer *self, bool is_last)
{
    struct answer_json *json = self->json;
    json->length += json->out.len;
    buf_clear(&json->out);
    if (!is_last && self->walk_bytes <= COUNTED_BYTES_MAX)
        return;
    request_begin_json(self->request, is_last ? json->length : HTTP_LENGTH_UNKNOWN);
    *json = (struct answer_json){.text = json->text, .out = json->out, .begun = true};
    self->filling = NULL;
}

bool answer_json_run(struct request *request)
{
    struct answer *self = request->data;
    struct answer_json *json = self->json;
    struct front *front = request->front;
    if (!request_writable(request)) {
        list_remove(&request->node); /* until it is again */
        return true;
    }
    bool end = false;
    err e = mvcc_pin_touch(&self->pin, io_loop_now_ms(front->config.loop));
    if (err_ok(e)) {
        struct revlog_slice slice;
        unsigned budget = ANSWER_BUDGET;
        front_slice_begin(request, &slice, &budget);
        e = revlog_slice_end(&slice, fill(self, front_view(front)->mvcc, &budget, &end));
    }
    if (self->range_open)
        mvcc_range_pause(&self->range);
    if (e.code && !json->begun) {
        answer_fail(self, e);
        return false;
    }
    if (e.code) {
        request_break_json(request, e);
        return false;
    }
    if (!json->begun) {
        count_piece(self, end);
        return true;
    }
    if (json->out.len < SLICE_BYTES && !end)
        return true;
    http_response_body(request->exchange, buf_bytes(&json->out));
    buf_clear(&json->out);
    if (end)
        request_end_json(request);
    return !end;
}
