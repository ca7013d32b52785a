/* Choices, with their reasons:
 *  - Values of 512 bytes and more are lent to the socket. Copying them into one buffer first
 *    makes lists slower.
 *  - A list verifies each record's own checksum, not one for each block. A block's checksum
 *    would still read every byte, and neighbouring keys rarely share a block. */
#include "front/answer_internal.h"

#include "base/budget.h"
#include "base/check.h"
#include "base/prefetch.h"
#include "mvcc/store.h"
#include "wire/numbers.h"

#include <stdlib.h>
#include <sys/param.h>

/* Items shown to the output and not yet taken, at first; no more than fit one slice of output. */
#define RING_ITEMS 64U
/* Keys that sending looks at ahead of what it shows. */
#define RING_FILL_KEYS 256U
/* So many bytes that the ring copies count as one key more. */
#define RING_KEY_BYTES 64U
/* Tag and length of a KeyValue. */
#define FRAME_BYTES_MAX 16

static struct answer_item *ring_at(struct answer *self, unsigned i)
{
    return &self->ring[(self->ring_first + i) & (self->ring_cap - 1)];
}

static void release(struct request *request)
{
    struct answer *self = request->data;
    if (self->range_open)
        mvcc_range_done(&self->range);
    self->range_open = false;
    for (unsigned i = 0; i < self->ring_count; i++)
        free(ring_at(self, i)->stripped);
    buf_done(&self->stripped);
    free(self->ring);
    buf_done(&self->tail);
    answer_json_done(self->json);
    for (struct answer_walk *walk = self->walks; walk; walk = walk->next)
        answer_walk_forget(self, walk);
    if (request->conn)
        request->conn->base.held_bytes -= self->list_bytes;
    mvcc_pin_drop(request->front->config.pins, &self->pin);
}

struct answer *answer_new(struct request *request)
{
    struct answer *self = ARENA_NEW(&request->arena, struct answer);
    self->request = request;
    request->data = self;
    request->release = release;
    return self;
}

struct answer *answer_new_of_write(struct request *request)
{
    struct answer *self = answer_new(request);
    self->of_write = true;
    return self;
}

void answer_take_pin(struct answer *self, struct mvcc_pin *pin)
{
    CHECK(!self->pin.slot);
    self->pin = *pin;
    *pin = (struct mvcc_pin){0};
}

struct answer_walk *answer_walk(struct answer *self, const struct mvcc_range_options *options,
                                uint64_t seq, uint32_t field)
{
    struct answer_walk *walk = ARENA_NEW(&self->request->arena, struct answer_walk);
    walk->options = *options;
    walk->seq = seq;
    walk->field = field;
    buf_init(&walk->seqs, 0);
    if (self->last_walk)
        self->last_walk->next = walk;
    else
        self->walks = walk;
    self->last_walk = walk;
    return walk;
}

void answer_end_with(struct answer *self, struct buf *tail)
{
    self->tail = *tail;
    buf_init(tail, 0);
}

struct request *answer_request(const struct answer *self)
{
    return self->request;
}

/* ── Sending ────────────────────────────────────────────────────────────────────────────────── */

/* Checks the bytes from `from` to `to` of a value that lies in several frames. */
static err read_part(struct answer *self, const struct mvcc_view *view, uint64_t seq, size_t from,
                     size_t to, struct mvcc_record *ret_record)
{
    struct mvcc_check *check = &self->check;
    struct revlog_fault *fault = &self->range.fault;
    /* After a short write, bytes are shown again. The old checksum vouches for those that have
     * left, and a new one for the rest. */
    if (check->seq == seq && check->bytes != from) {
        TRY(mvcc_view_read_part(view, seq, SIZE_MAX, check, ret_record, fault));
        *check = (struct mvcc_check){0};
    }
    return mvcc_view_read_part(view, seq, to, check, ret_record, fault);
}

/* Gives the item's bytes. Their check ends before the last one is shown, without which the client
 * has no message. A large value meets too many short writes for a running checksum. */
static err shown_blob(struct answer *self, const struct answer_walk *walk,
                      const struct mvcc_view *view, const struct answer_item *item, uint64_t offset,
                      const struct rpc_slice *slice, struct bytes *ret_blob)
{
    uint64_t end = offset + rpc_slice_capacity(slice), head = item->len - item->blob_bytes;
    bool is_large = item->blob_bytes > WHOLE_BYTES;
    if (walk->options.keys_only || (end >= item->len && (is_large || offset == 0)) ||
        revlog_is_in_tail(view->log, item->seq))
        return answer_item_blob(self, walk, view, item, ret_blob);
    struct mvcc_record record;
    if (is_large || end <= head)
        TRY(revlog_peek(view->log, item->seq, &record, &self->range.fault));
    else
        TRY(read_part(self, view, item->seq, MAX(offset, head) - head, end - head, &record));
    *ret_blob = record.blob;
    return OK;
}

/* Shows one item from offset on; *ret_took of it went in. */
static err show_item(struct answer *self, const struct answer_walk *walk,
                     const struct mvcc_view *view, const struct answer_item *item, uint64_t offset,
                     struct rpc_slice *slice, uint64_t *ret_took)
{
    struct bytes blob;
    TRY(shown_blob(self, walk, view, item, offset, slice, &blob));
    uint8_t frame[2 * FRAME_BYTES_MAX];
    uint8_t numbers[6 * (1 + VARINT_BYTES_MAX)];
    struct bytes runs[3] = {BYTES_NONE, blob, BYTES_NONE};
    uint8_t *end;
    if (item->stripped) {
        end = wire_put_prefix(frame, walk->field, blob.len);
        runs[1].len = item->len - (size_t)(end - frame);
    } else if (walk->options.keys_only) {
        struct wire_kv kv;
        TRY(mvcc_kv_decode(blob, &kv));
        struct wire_kv plain = answer_strip(&kv), rest = plain;
        rest.key = BYTES_NONE;
        end = wire_put_prefix(frame, walk->field, wire_kv_size(&plain));
        end = wire_put_prefix(end, KV_FIELD_KEY, kv.key.len);
        runs[1] = kv.key;
        runs[2] = bytes_of(numbers, (size_t)(wire_put_kv(numbers, &rest) - numbers));
    } else {
        end = wire_put_prefix(frame, walk->field, blob.len);
        /* Otherwise the kernel's copy waits for memory, one value after the other. */
        prefetch_start(blob);
    }
    runs[0] = bytes_of(frame, (size_t)(end - frame));
    uint64_t took = 0;
    for (int i = 0; i < 3; i++) {
        if (offset >= runs[i].len) {
            offset -= runs[i].len;
            continue;
        }
        struct bytes run = bytes_skip(runs[i], (size_t)offset);
        size_t went = rpc_slice_put(slice, run);
        took += went;
        offset = 0;
        if (went < run.len)
            break;
    }
    *ret_took = took;
    return OK;
}

static void ring_grow(struct answer *self)
{
    unsigned cap = self->ring_cap ? self->ring_cap * 2 : RING_ITEMS;
    struct answer_item *grown = malloc(cap * sizeof(*grown));
    CHECK(grown);
    for (unsigned i = 0; i < self->ring_count; i++)
        grown[i] = *ring_at(self, i);
    free(self->ring);
    self->ring = grown;
    self->ring_cap = cap;
    self->ring_first = 0;
}

/* Adds the next items of the walk that is being shown, possibly none. It takes many at a time,
 * because the walk has to find its place in the index again after each frame. */
static err ring_fill(struct answer *self, const struct mvcc_view *view)
{
    struct answer_part *part = self->shown.part;
    uint64_t left = part->walk->items - self->shown.items;
    unsigned budget = RING_FILL_KEYS;
    if (self->ring_count == self->ring_cap)
        ring_grow(self);
    for (; left > 0 && budget > 0 && self->ring_count < self->ring_cap; left--) {
        struct answer_item *next = ring_at(self, self->ring_count);
        bool found;
        TRY(answer_next_item(self, part, view, &budget, next, &found));
        if (!found)
            break;
        self->ring_count++;
        if (next->stripped) {
            answer_item_extend(self, &budget, next);
            left -= next->followers;
            budget_spend(&budget, (unsigned)(next->len / RING_KEY_BYTES));
        }
        if (revlog_slice_is_spent())
            break;
    }
    return OK;
}

struct ring_ahead {
    struct answer *answer;
    const struct revlog *log;
    unsigned at;
};

/* The kernel has dropped a value since it was measured, and then probably those after it too. */
static bool expect_next(void *ctx)
{
    struct ring_ahead *self = ctx;
    if (++self->at >= self->answer->ring_count)
        return false;
    revlog_expect(self->log, ring_at(self->answer, self->at)->seq);
    return true;
}

/* Shows on from the next item of the walk; *ret_space false: the slice is full. */
static err show_walk(struct answer *self, const struct mvcc_view *view, struct rpc_slice *slice,
                     bool *ret_space)
{
    struct answer_place *at = &self->shown;
    while (at->items < at->part->walk->items) {
        /* A sparse walk may look at many keys for its next item: that much must be shown. */
        while (self->ring_shown == self->ring_count)
            TRY(ring_fill(self, view));
        const struct answer_item *shown = ring_at(self, self->ring_shown);
        uint64_t took;
        err e = show_item(self, at->part->walk, view, shown, at->offset, slice, &took);
        if (err_is(e, ERR_AGAIN) && !at->part->walk->options.keys_only)
            revlog_slice_look_ahead(expect_next,
                                    &(struct ring_ahead){self, view->log, self->ring_shown});
        TRY(e);
        at->offset += took;
        if (at->offset < shown->len) {
            *ret_space = false;
            return OK;
        }
        at->offset = 0;
        at->items += 1 + shown->followers;
        self->ring_shown++;
        if (revlog_slice_is_spent())
            return ERR_AGAIN;
    }
    return OK;
}

static err show_literal(struct answer *self, struct rpc_slice *slice, bool *ret_space)
{
    struct answer_place *at = &self->shown;
    struct bytes rest = bytes_skip(at->part->literal, (size_t)at->offset);
    size_t took = rpc_slice_put(slice, rest);
    at->offset += took;
    *ret_space = took == rest.len;
    return OK;
}

static err produce(void *ctx, struct rpc_slice *slice)
{
    struct answer *self = ctx;
    struct front *front = self->request->front;
    front_guard_enter(front);
    const struct mvcc_view *view = front_view(front)->mvcc;
    err e = OK;
    if (self->walks)
        e = mvcc_pin_touch(&self->pin, io_loop_now_ms(front->config.loop));
    if (e.code && !self->of_write)
        e = ERR_DECLINED;
    bool fits = true;
    while (self->shown.part && fits && err_ok(e)) {
        e = self->shown.part->walk ? show_walk(self, view, slice, &fits)
                                   : show_literal(self, slice, &fits);
        if (fits && err_ok(e))
            self->shown = (struct answer_place){.part = self->shown.part->next};
    }
    if (self->range_open)
        mvcc_range_pause(&self->range);
    front_guard_leave(front);
    return err_is(e, ERR_CORRUPT) && !self->of_write ? ERR_DECLINED : e;
}

/* Moves the taken place within its part by at most n bytes; returns how many. */
static uint64_t take_from_part(struct answer *self, uint64_t n)
{
    struct answer_place *at = &self->taken;
    uint64_t took = 0;
    if (!at->part->walk) {
        uint64_t left = at->part->literal.len - at->offset;
        took = n < left ? n : left;
        at->offset += took;
        return took;
    }
    while (took < n && at->items < at->part->walk->items) {
        CHECK(self->ring_count > 0); /* what was taken was shown */
        uint64_t left = ring_at(self, 0)->len - at->offset;
        uint64_t step = n - took < left ? n - took : left;
        took += step;
        at->offset += step;
        if (step < left)
            break;
        at->offset = 0;
        at->items += 1 + ring_at(self, 0)->followers;
        free(ring_at(self, 0)->stripped);
        self->ring_first = (self->ring_first + 1) & (self->ring_cap - 1);
        self->ring_count--;
    }
    return took;
}

static bool part_is_taken(const struct answer_place *at)
{
    return at->part->walk ? at->items == at->part->walk->items
                          : at->offset == at->part->literal.len;
}

static void advance(void *ctx, size_t n)
{
    struct answer *self = ctx;
    while (self->taken.part) {
        n -= (size_t)take_from_part(self, n);
        if (!part_is_taken(&self->taken))
            break;
        self->taken = (struct answer_place){.part = self->taken.part->next};
    }
    CHECK(n == 0);
    self->shown = self->taken;
    self->ring_shown = 0;
}

static void source_release(void *ctx)
{
    struct answer *self = ctx;
    mvcc_pin_drop(self->request->front->config.pins, &self->pin);
    request_source_released(self->request);
}

static const struct rpc_data_source_ops source_ops = {produce, advance, source_release};

static err gather_item(struct answer *self, const struct answer_walk *walk,
                       const struct mvcc_view *view, const struct answer_item *item,
                       struct buf *out)
{
    struct bytes blob;
    TRY(answer_item_blob(self, walk, view, item, &blob));
    TRY(buf_reserve(out, FRAME_BYTES_MAX + blob.len));
    uint8_t *at = wire_put_message_field(out->data + out->len, walk->field, blob);
    out->len = (size_t)(at - out->data);
    return OK;
}

/* All in one buffer: for small answers, and at the gateway for those without long lists. */
static err gather(struct answer *self, const struct mvcc_view *view, struct buf *out)
{
    buf_clear(out);
    for (struct answer_part *part = self->parts; part; part = part->next) {
        if (!part->walk) {
            TRY(buf_append(out, part->literal));
            continue;
        }
        uint64_t items = 0;
        while (items < part->walk->items) {
            unsigned budget = ANSWER_BUDGET;
            struct answer_item item;
            bool found;
            TRY(answer_next_item(self, part, view, &budget, &item, &found));
            if (!found)
                continue;
            TRY(gather_item(self, part->walk, view, &item, out));
            items++;
        }
    }
    CHECK(out->len == self->len);
    return OK;
}

static void send_gathered(struct answer *self, const struct mvcc_view *view)
{
    struct buf own, *out = &self->request->front->scratch;
    buf_init(&own, 0);
    if (self->len > ANSWER_SMALL_BYTES)
        out = &own;
    err e = gather(self, view, out);
    struct bytes all = buf_bytes(out);
    if (e.code)
        answer_fail(self, e);
    else
        request_answer(self->request, &all, 1);
    buf_done(&own);
}

/* Pins what the answer reads, because it will take longer than this guard. */
static void answer_pin(struct answer *self)
{
    struct front *front = self->request->front;
    uint64_t oldest = UINT64_MAX;
    for (struct answer_walk *walk = self->walks; walk; walk = walk->next)
        oldest = walk->seq < oldest ? walk->seq : oldest;
    if (oldest == UINT64_MAX)
        return;
    uint64_t now_ms = io_loop_now_ms(front->config.loop);
    if (!self->pin.slot)
        request_pin(self->request, oldest, &self->pin);
    else if (self->pin.seq < oldest)
        (void)mvcc_pin_move(&self->pin, oldest, now_ms); /* if broken, the next touch fails */
}

static void count_lists(struct answer *self)
{
    self->list_bytes = self->tail.len;
    for (const struct answer_walk *walk = self->walks; walk; walk = walk->next)
        self->list_bytes += walk->seqs.cap + walk->encoded.cap;
    if (self->request->conn)
        self->request->conn->base.held_bytes += self->list_bytes;
}

static struct answer_part *part_add(struct answer *self)
{
    struct answer_part *part = ARENA_NEW(&self->request->arena, struct answer_part);
    if (self->last_part)
        self->last_part->next = part;
    else
        self->parts = part;
    self->last_part = part;
    return part;
}

/* True: there is more to do. */
static bool answer_send(struct answer *self, const struct mvcc_view *view)
{
    struct request *request = self->request;
    count_lists(self);
    if (request->exchange && !answer_stays_small(self, self->walk_bytes + self->tail.len))
        answer_json_begin(self);
    self->compose(self, self->ctx);
    if (self->tail.len && !self->json) {
        part_add(self)->literal = buf_bytes(&self->tail);
        self->len += self->tail.len;
    }
    if (!self->json && (request->exchange || answer_stays_small(self, self->len))) {
        send_gathered(self, view);
        return false;
    }
    err e = answer_check_start(self, view);
    if (e.code) {
        answer_fail(self, e);
        return false;
    }
    answer_pin(self);
    if (self->json) {
        call_metrics_message(request->method, true, self->len + self->walk_bytes + self->tail.len);
        front_add_job(request, answer_json_run);
        return true;
    }
    self->taken = self->shown = (struct answer_place){.part = self->parts};
    struct rpc_data_source source = {.len = self->len, .ops = &source_ops, .ctx = self};
    request_answer_source(request, &source);
    return false;
}

static err measure(struct answer *self, const struct mvcc_view *view, unsigned *budget)
{
    TRY(mvcc_pin_touch(&self->pin, io_loop_now_ms(self->request->front->config.loop)));
    TRY(revlog_slice_checked());
    while (self->measuring) {
        bool done;
        TRY(answer_walk_measure(self, self->measuring, view, budget, &done));
        if (!done)
            break;
        self->walk_bytes += self->measuring->bytes;
        self->measuring = self->measuring->next;
    }
    return OK;
}

/* A slice of measuring. */
static bool answer_job(struct request *request)
{
    struct answer *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    unsigned budget = ANSWER_BUDGET;
    struct revlog_slice slice;
    front_slice_begin(request, &slice, &budget);
    err e = revlog_slice_end(&slice, measure(self, view, &budget));
    if (self->range_open)
        mvcc_range_pause(&self->range);
    if (e.code) {
        answer_fail(self, e);
        return false;
    }
    self->has_fetched |= front_is_fetching_for(request);
    return self->measuring || front_is_fetching_for(request) || answer_send(self, view);
}

static bool has_ranges(const struct answer *self)
{
    const struct answer_walk *walk = self->walks;
    while (walk && walk->options.span.kind == MVCC_SPAN_KEY)
        walk = walk->next;
    return walk != NULL;
}

void answer_start(struct answer *self, void (*compose)(struct answer *self, void *ctx), void *ctx)
{
    struct request *request = self->request;
    self->compose = compose;
    self->ctx = ctx;
    self->measuring = self->walks;
    bool waits =
        front_is_fetching_for(request) || (has_ranges(self) && front_is_late(request->front));
    if (!waits && (!answer_job(request) || self->json))
        return;
    answer_pin(self);
    front_add_job(request, answer_job);
}

uint8_t *answer_literal(struct answer *self, size_t n)
{
    uint8_t *at = arena_alloc_bytes(&self->request->arena, n);
    part_add(self)->literal = bytes_of(at, n);
    self->len += n;
    return at;
}

void answer_splice(struct answer *self, struct answer_walk *walk)
{
    if (walk->bytes == 0)
        return;
    if (walk->encoded.len == walk->bytes && !self->json)
        part_add(self)->literal = buf_bytes(&walk->encoded);
    else
        part_add(self)->walk = walk;
    self->len += walk->bytes;
}
