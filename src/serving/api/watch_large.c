/* Watch responses that are too large for one buffer. Their length is known, and their bytes are
 * read from the store as the socket takes them, so a client that does not read holds no memory. A
 * watch_keep protects the events. If the client is so slow that the keep ends, and a compaction
 * drops them, the stream is reset and the client must watch again.
 *
 *     head │ event │ event │ …          taken <= shown; between the two: `items`, by event */
#include "api/watch_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "front/store_source.h"

#include <stdlib.h>

#define READ_BUDGET 4096
/* What is kept for the next write. */
#define ITEMS_KEPT 64

struct place {
    size_t head;     /* bytes of it */
    uint64_t next;   /* seq to look for the next event from */
    uint64_t offset; /* in that event */
};

/* An event that has been offered to the socket. */
struct item {
    uint64_t next; /* seq behind it */
    size_t bytes;
};

struct large {
    struct front *front;
    struct watch_keep *keep;
    struct watch_keep_name name;
    struct watch_reader reader; /* its span lies behind the struct */
    struct place taken, shown;
    struct item cut;           /* the last event that did not fit its slice */
    uint64_t gap_from, gap_to; /* seqs without an event, which were read before a miss */
    struct item *items;
    unsigned item_count;
    size_t item_cap;
    size_t head_len;
    uint8_t head[WATCH_HEAD_BYTES_MAX];
    uint8_t span[];
};

/* Records each event once, even if the event spans several slices. */
static void push_item(struct large *self, uint64_t next, size_t bytes)
{
    if (self->item_count && self->items[self->item_count - 1].next == next)
        return;
    self->items = array_grow(self->items, self->item_count, &self->item_cap, sizeof(*self->items));
    self->items[self->item_count++] = (struct item){next, bytes};
}

/* Appends `run`, except for the first *skip bytes. Returns false if the slice is full. */
static bool put_run(struct rpc_slice *slice, struct bytes run, uint64_t *skip, uint64_t *put)
{
    if (*skip >= run.len) {
        *skip -= run.len;
        return true;
    }
    run = bytes_skip(run, (size_t)*skip);
    *skip = 0;
    size_t took = rpc_slice_put(slice, run);
    *put += took;
    return took == run.len;
}

static bool show_event(struct large *self, const struct watch_event *event, struct rpc_slice *slice)
{
    struct watch_event_parts parts;
    watch_event_split(event, &parts);
    struct bytes runs[] = {bytes_of(parts.head, parts.head_len), parts.kv,
                           bytes_of(parts.mid, parts.mid_len), parts.before};
    uint64_t skip = self->shown.offset;
    bool fits = true;
    for (unsigned i = 0; i < 4 && fits; i++)
        fits = put_run(slice, runs[i], &skip, &self->shown.offset);
    return fits;
}

/* The event at the shown place; *ret_found false: the end. An event is read again for each frame,
 * and checking it each time would cost the square of its size. So it is checked for its first frame
 * and for its last, without which the client has no event. */
static err read_event(struct large *self, const struct mvcc_view *view, size_t capacity,
                      struct watch_event *ret_event, bool *ret_found)
{
    struct watch_reader reader = self->reader;
    reader.next = self->shown.next == self->gap_from ? self->gap_to : self->shown.next;
    if (self->shown.offset > 0 && self->shown.offset + capacity < self->cut.bytes)
        reader.unchecked = self->cut.next - 1;
    *ret_found = false;
    while (!*ret_found && reader.next <= reader.last) {
        unsigned budget = READ_BUDGET;
        err e = watch_reader_next(&reader, view, &budget, ret_event, ret_found);
        if (err_is(e, ERR_AGAIN)) {
            self->gap_from = self->shown.next;
            self->gap_to = reader.next;
        }
        TRY(e);
    }
    return OK;
}

static err show(struct large *self, const struct mvcc_view *view, struct rpc_slice *slice)
{
    struct place *at = &self->shown;
    struct bytes head = bytes_of(self->head + at->head, self->head_len - at->head);
    at->head += rpc_slice_put(slice, head);
    bool fits = at->head == self->head_len;
    while (fits && rpc_slice_capacity(slice) > 0) {
        struct watch_event event;
        bool found;
        TRY(read_event(self, view, rpc_slice_capacity(slice), &event, &found));
        if (!found)
            return OK;
        push_item(self, event.seq + 1, watch_event_size(&event, event.kv.len, event.before.len));
        fits = show_event(self, &event, slice);
        at->next = fits ? event.seq + 1 : event.seq;
        if (fits)
            at->offset = 0;
        else
            self->cut = self->items[self->item_count - 1];
    }
    return OK;
}

static err produce(void *ctx, struct rpc_slice *slice)
{
    struct large *self = ctx;
    struct front *front = self->front;
    front_guard_enter(front);
    const struct mvcc_view *view = front_view(front)->mvcc;
    err e =
        watch_keep_touch(self->keep, view, self->shown.next, io_loop_now_ms(front->config.loop));
    if (err_ok(e))
        e = show(self, view, slice);
    front_guard_leave(front);
    return e;
}

static void advance(void *ctx, size_t n)
{
    struct large *self = ctx;
    struct place *at = &self->taken;
    size_t head = self->head_len - at->head;
    head = n < head ? n : head;
    at->head += head;
    n -= head;
    for (unsigned i = 0; n > 0; i++) {
        CHECK(i < self->item_count); /* what was taken was shown */
        uint64_t left = self->items[i].bytes - at->offset;
        if (n < left) {
            at->offset += n;
            break;
        }
        n -= (size_t)left;
        at->offset = 0;
        at->next = self->items[i].next;
    }
    self->shown = self->taken;
    self->item_count = 0;
    if (self->item_cap > ITEMS_KEPT) {
        free(self->items);
        self->items = NULL;
        self->item_cap = 0;
    }
}

static void let_go(struct front *front, struct watch_keep *keep, struct watch_keep_name *name)
{
    list_remove(&name->node);
    if (watch_keep_unref(keep))
        watch_front_wake(watch_front_of(front)); /* a compaction may wait for it */
}

static void release(void *ctx)
{
    struct large *self = ctx;
    let_go(self->front, self->keep, &self->name);
    free(self->items);
    free(self);
}

static const struct rpc_data_source_ops source_ops = {produce, advance, release};

/* Copies the reader's span into `scratch`. */
static void keep_span(struct watch_reader *reader, uint8_t *scratch)
{
    struct mvcc_span *span = &reader->span;
    memcpy(scratch, span->key.data, span->key.len);
    if (span->end.len)
        memcpy(scratch + span->key.len, span->end.data, span->end.len);
    span->end = bytes_of(scratch + span->key.len, span->end.len);
    span->key = bytes_of(scratch, span->key.len);
}

/* Takes ownership of `keep`. */
static void send_source(struct request *request, const struct watch_reader *reader,
                        const struct watch_head *head, size_t bytes, struct watch_keep *keep)
{
    const struct mvcc_span *span = &reader->span;
    struct large *self = calloc(1, sizeof(*self) + span->key.len + span->end.len);
    CHECK(self);
    self->front = request->front;
    self->reader = *reader;
    keep_span(&self->reader, self->span);
    self->head_len = watch_head_put(request, head, self->head);
    self->taken = self->shown = (struct place){.next = reader->next};
    self->keep = keep;
    self->name.reader = request_reader(request);
    watch_keep_name(keep, &self->name);
    struct rpc_data_source source = {
        .len = self->head_len + bytes, .ops = &source_ops, .ctx = self};
    call_metrics_message(request->method, true, source.len);
    top_note_sent(request, source.len);
    source = store_source_wrap(request->conn, &source);
    rpc_call_send_source(request->call, &source);
}

/* ── At the gateway ───────────────────────────────────────────────────────────────────────────── */

/* Appends the next events, for one slice of work. */
static err gather(struct watch_reader *reader, const struct mvcc_view *view, unsigned *budget,
                  struct buf *out)
{
    size_t enough = out->len + WATCH_EVENTS_BYTES_MAX;
    while (*budget > 0 && out->len < enough && reader->next <= reader->last) {
        struct watch_event event;
        bool found;
        TRY(watch_reader_next(reader, view, budget, &event, &found));
        if (!found)
            continue;
        TRY(buf_reserve(out, watch_event_size(&event, event.kv.len, event.before.len)));
        uint8_t *at = out->data + out->len;
        out->len += (size_t)(watch_event_put(&event, at) - at);
    }
    return OK;
}

/* The gateway writes whole messages. */
static void send_gathered(struct request *request, struct watch_reader reader,
                          const struct watch_head *head, size_t event_bytes)
{
    uint8_t bytes[WATCH_HEAD_BYTES_MAX];
    struct buf events;
    buf_init(&events, 0);
    err e = event_bytes > GATEWAY_ANSWER_BYTES_MAX ? ERR_LIMIT : OK;
    while (err_ok(e) && reader.next <= reader.last) {
        unsigned budget = READ_BUDGET;
        e = gather(&reader, front_view(request->front)->mvcc, &budget, &events);
    }
    struct bytes parts[] = {bytes_of(bytes, watch_head_put(request, head, bytes)),
                            buf_bytes(&events)};
    if (err_is(e, ERR_CORRUPT))
        request_fail(request, e);
    else if (e.code)
        request_fail(request, err_is(e, ERR_LIMIT) ? ERR_RESPONSE_TOO_LARGE : ERR_UNHEALTHY);
    else
        request_send(request, parts, 2);
    buf_done(&events);
}

/* ── In parts ───────────────────────────────────────────────────────────────────────────────── */

struct watch_parts {
    struct watch_head head;
    struct watch_keep *keep;
    struct watch_keep_name name;
    struct watch_reader ahead; /* measures; its span lies behind the struct */
    uint64_t first, last;      /* seqs of the part being measured */
    size_t bytes;              /* of it; 0: none yet */
    size_t event_bytes;        /* of all events */
    size_t left;               /* of those, not sent yet */
    size_t limit;
    bool is_one_line; /* at the gateway, unless the client takes fragments */
    struct buf line;  /* its JSON so far */
    uint8_t span[];
};

struct watch_parts *watch_parts_new(struct request *request, const struct watch_delivery *delivery,
                                    size_t limit)
{
    const struct mvcc_span *span = &delivery->reader.span;
    struct watch_parts *self = calloc(1, sizeof(*self) + span->key.len + span->end.len);
    CHECK(self);
    self->head =
        (struct watch_head){.revision = delivery->revision, .watch_id = delivery->watch_id};
    self->ahead = delivery->reader;
    keep_span(&self->ahead, self->span);
    self->left = self->event_bytes = delivery->bytes;
    self->limit = limit;
    self->is_one_line = !(delivery->flags & WATCH_FRAGMENT) || delivery->bytes < limit;
    buf_init(&self->line, 0);
    self->keep = watch_keep_from(watch_front_of(request->front)->hub, delivery);
    self->name.reader = request_reader(request);
    watch_keep_name(self->keep, &self->name);
    return self;
}

void watch_parts_free(struct watch_parts *self, struct front *front)
{
    if (!self)
        return;
    if (watch_front_of(front)->json_writer == self)
        watch_front_of(front)->json_writer = NULL;
    buf_done(&self->line);
    let_go(front, self->keep, &self->name);
    free(self);
}

static void send_part(struct watch_parts *self, struct request *request)
{
    struct watch_reader part = self->ahead;
    part.next = self->first;
    part.last = self->last;
    CHECK(self->bytes <= self->left);
    self->left -= self->bytes;
    self->head.fragment = self->left > 0;
    if (request->call)
        send_source(request, &part, &self->head, self->bytes, watch_keep_ref(self->keep));
    else
        send_gathered(request, part, &self->head, self->bytes);
    self->bytes = 0;
}

/* Adds the event to the fragment. Returns false if the event does not fit. */
static bool part_add(struct watch_parts *self, const struct watch_event *event)
{
    size_t bytes = watch_event_size(event, event->kv.len, event->before.len);
    if (self->bytes && self->bytes + bytes >= self->limit)
        return false;
    if (!self->bytes)
        self->first = event->seq;
    self->last = event->seq;
    self->bytes += bytes;
    return true;
}

/* Adds events to the line, and leaves their list open: {"result":{"header":{…},"events":[{…},{…} */
static err json_add(struct watch_parts *self, struct request *request, struct bytes events)
{
    bool first = self->line.len == 0;
    uint8_t head[WATCH_HEAD_BYTES_MAX];
    struct bytes message[] = {
        bytes_of(head, first ? watch_head_put(request, &self->head, head) : 0), events};
    size_t skip = first ? 0 : strlen("{\"events\":[");
    TRY(buf_append(&self->line, bytes_str(first ? "{\"result\":" : ",")));
    struct buf text;
    buf_init(&text, 0);
    err e = request_write_json(request, message, 2, &text);
    if (err_ok(e))
        e = buf_append(&self->line, bytes_of(text.data + skip, text.len - skip - strlen("]}")));
    buf_done(&text);
    return e;
}

/* The line is sent whole, because a client may parse each HTTP chunk by itself. A front builds one
 * line at a time, because no limit on unread output counts it yet. */
static err json_run(struct watch_parts *self, struct request *request, unsigned *budget,
                    bool *ret_done)
{
    struct watch_front *watch = watch_front_of(request->front);
    if (watch->json_writer && watch->json_writer != self)
        return OK;
    watch->json_writer = self;
    struct buf events;
    buf_init(&events, 0);
    struct revlog_slice slice;
    front_slice_begin(request, &slice, budget);
    err e = revlog_slice_end(
        &slice, gather(&self->ahead, front_view(request->front)->mvcc, budget, &events));
    if (err_ok(e) && events.len)
        e = json_add(self, request, buf_bytes(&events));
    self->left -= events.len;
    buf_done(&events);
    if (e.code || self->ahead.next <= self->ahead.last)
        return e;
    if (self->left)
        return ERR_NOT_FOUND; /* fewer than were measured */
    TRY(buf_append(&self->line, BYTES_LIT("]}}\n")));
    call_metrics_message(request->method, true, self->event_bytes);
    top_note_sent(request, self->line.len);
    if (request->exchange)
        http_response_body(request->exchange, buf_bytes(&self->line));
    *ret_done = true;
    return OK;
}

err watch_parts_run(struct watch_parts *self, struct request *request, unsigned *budget,
                    bool *ret_waits, bool *ret_done)
{
    struct front *front = request->front;
    const struct mvcc_view *view = front_view(front)->mvcc;
    *ret_waits = front_is_fetching_for(request);
    *ret_done = false;
    TRY(watch_keep_touch(self->keep, view, self->bytes ? self->first : self->ahead.next,
                         io_loop_now_ms(front->config.loop)));
    if (self->is_one_line && !*ret_waits)
        return json_run(self, request, budget, ret_done);
    while (*budget > 0 && !*ret_waits && !*ret_done) {
        struct watch_reader before = self->ahead;
        struct watch_event event;
        bool found;
        struct revlog_slice slice;
        front_slice_begin(request, &slice, budget);
        TRY(revlog_slice_end(&slice,
                             watch_reader_next(&self->ahead, view, budget, &event, &found)));
        if (slice.miss)
            return OK;
        bool full = found && !part_add(self, &event);
        if (full)
            self->ahead = before; /* it begins the next one */
        if (!full && self->bytes < self->left) {
            if (!found && self->ahead.next > self->ahead.last)
                return ERR_NOT_FOUND; /* fewer than were measured */
            continue;
        }
        *ret_waits = !request_writable(request);
        if (*ret_waits) {
            self->ahead = full ? before : self->ahead;
            return OK;
        }
        send_part(self, request);
        *ret_done = self->left == 0;
        if (!request->call) /* writing JSON has used up the slice, and may have ended the request */
            *budget = 0;
    }
    return OK;
}

void watch_send_large(struct request *request, const struct watch_delivery *delivery)
{
    struct watch_head head = {.revision = delivery->revision, .watch_id = delivery->watch_id};
    if (request->call)
        send_source(request, &delivery->reader, &head, delivery->bytes,
                    watch_keep_from(watch_front_of(request->front)->hub, delivery));
    else
        send_gathered(request, delivery->reader, &head, delivery->bytes);
}
