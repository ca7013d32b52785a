#include "api/answer_internal.h"

#include "base/budget.h"
#include "base/check.h"
#include "mvcc/store.h"

#include <stdlib.h>

/* Items that a walk keeps from measuring to sending. */
#define KEPT_MAX 64
/* Keys without an item that sending does not look at again. */
#define GAP_KEYS 500
/* Items shown to the output and not yet taken, at first; no more than fit one slice of output. */
#define RING_ITEMS 64U
/* Tag and length of a KeyValue. */
#define FRAME_BYTES_MAX 16
/* Values up to this size are checked as a whole whenever they are shown, larger ones piece by
 * piece. */
#define WHOLE_BYTES ((size_t)64 << 10)
/* So many bytes that are read count as one key. */
#define READ_COST_BYTES 4096

static void release(struct request *request)
{
    struct answer *self = request->data;
    if (self->range_open)
        mvcc_range_done(&self->range);
    self->range_open = false;
    free(self->ring);
    answer_json_done(self->json);
    for (struct answer_walk *walk = self->walks; walk; walk = walk->next)
        buf_done(&walk->seqs);
    if (request->conn)
        request->conn->list_bytes -= self->list_bytes;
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

struct request *answer_request(const struct answer *self)
{
    return self->request;
}

/* ── Measuring ──────────────────────────────────────────────────────────────────────────────── */

/* Fields 1 to 4, the lease too where the answer was sorted by value (as etcd 3.7 does). */
struct wire_kv answer_strip(const struct answer_walk *walk, const struct mvcc_kv *kv)
{
    return (struct wire_kv){.key = kv->key,
                            .create_revision = kv->create,
                            .mod_revision = kv->mod,
                            .version = kv->version,
                            .lease = walk->options.target == MVCC_TARGET_VALUE ? kv->lease : 0};
}

static void note(struct answer *self, struct answer_notes *notes, uint64_t item, struct bytes bytes)
{
    struct answer_note *one = ARENA_NEW(&self->request->arena, struct answer_note);
    *one = (struct answer_note){.item = item, .bytes = bytes};
    if (notes->last)
        notes->last->next = one;
    else
        notes->first = one;
    notes->last = one;
}

/* What a write replaced is read before its answer begins. Where the stored bytes are damaged the
 * write holds all the same: its answer then names the key and its revision, without a value. */
static err item_check_replaced(struct answer *self, struct answer_walk *walk,
                               const struct mvcc_view *view, unsigned *budget)
{
    struct answer_item *item = &self->item;
    struct mvcc_record record;
    err e = OK;
    while (*budget > 0 && err_ok(e) && self->check.bytes < item->blob_bytes) {
        size_t before = self->check.bytes;
        e = mvcc_view_read_part(view, item->seq, before + WHOLE_BYTES, &self->check, &record,
                                &self->range.fault);
        budget_spend(budget, (self->check.bytes - before) / READ_COST_BYTES);
    }
    if (!err_is(e, ERR_CORRUPT))
        return e;
    struct arena *arena = &self->request->arena;
    front_note_damage(self->request->front, &self->range.fault);
    struct wire_kv kv = {.key = walk->options.span.kind == MVCC_SPAN_KEY
                                    ? walk->options.span.key
                                    : mvcc_range_key(&self->range),
                         .mod_revision = self->range.item.main};
    item->plain = bytes_of(arena_alloc_bytes(arena, wire_kv_size(&kv)), wire_kv_size(&kv));
    wire_put_kv((uint8_t *)(uintptr_t)item->plain.data, &kv);
    note(self, &walk->lost, walk->items, item->plain);
    return OK;
}

/* A KeyValue without its value. */
static err plain_bytes(const struct answer_walk *walk, struct bytes blob, uint64_t *ret_bytes)
{
    struct mvcc_kv kv;
    TRY(mvcc_kv_decode(blob, &kv));
    struct wire_kv plain = answer_strip(walk, &kv);
    *ret_bytes = wire_kv_size(&plain);
    return OK;
}

/* *ret_done false: the budget is used up; it goes on there. */
static err item_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                        unsigned *budget, bool *ret_done)
{
    struct answer_item *item = &self->item;
    struct mvcc_record record;
    uint64_t inner = item->blob_bytes;
    *ret_done = true;
    if (walk->is_replaced) {
        TRY(item_check_replaced(self, walk, view, budget));
        *ret_done = item->plain.data || self->check.bytes == item->blob_bytes;
        if (item->plain.data)
            inner = item->plain.len;
    } else if (walk->options.keys_only) {
        budget_spend(budget, item->blob_bytes / READ_COST_BYTES);
        TRY(mvcc_view_read(view, item->seq, &record, &self->range.fault));
        TRY(plain_bytes(walk, record.blob, &inner));
    }
    item->len = wire_message_field_size(walk->field, inner);
    return OK;
}

/* The same once more, for sending: no value is read again for it. */
static err item_measure_again(struct answer *self, const struct answer_walk *walk,
                              const struct mvcc_view *view, struct answer_item *item)
{
    struct bytes blob;
    uint64_t inner = item->blob_bytes;
    if (self->lost && self->lost->item == self->given) {
        item->plain = self->lost->bytes;
        inner = item->plain.len;
        self->lost = self->lost->next;
    } else if (walk->options.keys_only) {
        TRY(answer_item_blob(self, walk, view, item, &blob));
        TRY(plain_bytes(walk, blob, &inner));
    }
    item->len = wire_message_field_size(walk->field, inner);
    return OK;
}

static struct answer_item item_of(const struct mvcc_state *state)
{
    return (struct answer_item){.seq = state->seq, .blob_bytes = state->blob_bytes};
}

/* The walk's next item, measured. */
static err walk_next(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                     unsigned *budget, struct answer_item *ret_item, enum mvcc_range_step *ret_step)
{
    if (!self->item_open) {
        TRY(mvcc_range_run(&self->range, view, budget, ret_step));
        if (*ret_step != MVCC_RANGE_ITEM)
            return OK;
        self->item = item_of(&self->range.item);
        self->check = (struct mvcc_check){0};
        self->item_open = true;
    }
    bool done;
    TRY(item_measure(self, walk, view, budget, &done));
    *ret_step = done ? MVCC_RANGE_ITEM : MVCC_RANGE_MORE;
    self->item_open = !done;
    *ret_item = self->item;
    return OK;
}

static void walk_close(struct answer *self)
{
    if (self->range_open)
        mvcc_range_done(&self->range);
    self->range_open = self->item_open = false;
}

static bool walk_is_picked(const struct answer_walk *walk)
{
    const struct mvcc_range_options *options = &walk->options;
    return options->target != MVCC_TARGET_KEY || options->min_mod_revision ||
           options->max_mod_revision || options->min_create_revision ||
           options->max_create_revision;
}

static void keep_seq(struct answer_walk *walk, uint64_t seq)
{
    CHECK(err_ok(buf_append(&walk->seqs, bytes_of(&seq, sizeof(seq)))));
}

/* The key has a zero behind it, which makes it the end of a range that includes it. */
static void keep_gap(struct answer *self, struct answer_walk *walk)
{
    struct bytes key = mvcc_range_key(&self->range);
    uint8_t *copy = arena_alloc_bytes(&self->request->arena, key.len + 1);
    memcpy(copy, key.data, key.len);
    copy[key.len] = 0;
    note(self, &walk->gaps, walk->items, bytes_of(copy, key.len));
}

/* Before walk->items counts it; the array grows by doubling. */
static void walk_keep(struct answer *self, struct answer_walk *walk, const struct answer_item *item)
{
    size_t count = walk->items;
    bool picked = walk_is_picked(walk);
    if (!picked && self->looked_at > GAP_KEYS)
        keep_gap(self, walk);
    if (count >= KEPT_MAX) {
        for (size_t i = 0; picked && walk->kept && i < count; i++)
            keep_seq(walk, walk->kept[i].seq);
        if (picked)
            keep_seq(walk, item->seq);
        walk->kept = NULL;
        return;
    }
    if ((count & (count - 1)) == 0) {
        struct answer_item *grown =
            ARENA_ARRAY(&self->request->arena, struct answer_item, count ? count * 2 : 1);
        if (count)
            memcpy(grown, walk->kept, count * sizeof(*grown));
        walk->kept = grown;
    }
    CHECK(walk->kept);
    walk->kept[count] = *item;
}

/* *ret_done: the walk is measured. */
static err walk_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                        unsigned *budget, bool *ret_done)
{
    if (!self->range_open) {
        mvcc_range_init(&self->range, &walk->options, walk->seq);
        self->range_open = true;
    }
    *ret_done = false;
    while (true) {
        enum mvcc_range_step step = MVCC_RANGE_MORE;
        struct answer_item item = {0};
        unsigned before = *budget;
        TRY(walk_next(self, walk, view, budget, &item, &step));
        self->looked_at += before - *budget;
        if (step == MVCC_RANGE_MORE)
            return OK;
        if (step == MVCC_RANGE_END)
            break;
        walk_keep(self, walk, &item);
        self->looked_at = 0;
        walk->items++;
        walk->bytes += item.len;
        walk->last_seq = item.seq;
        if (*budget == 0)
            return OK;
    }
    walk->count = self->range.count;
    walk->more = self->range.more;
    walk_close(self);
    *ret_done = true;
    return OK;
}

/* ── Sending ────────────────────────────────────────────────────────────────────────────────── */

err answer_item_blob(struct answer *self, const struct answer_walk *walk,
                     const struct mvcc_view *view, const struct answer_item *item,
                     struct bytes *ret_blob)
{
    struct mvcc_record record = {.blob = item->plain};
    struct mvcc_check none = {0};
    if (walk->options.keys_only) /* measuring has checked it, and its value is not shown */
        TRY(mvcc_view_read_part(view, item->seq, 0, &none, &record, &self->range.fault));
    else if (!item->plain.data)
        TRY(mvcc_view_read(view, item->seq, &record, &self->range.fault));
    *ret_blob = record.blob;
    return OK;
}

/* As far as the slice can take it from offset on. Where a large one turns out to be damaged, that
 * is before its last half is shown: the client never has it whole. */
static err shown_blob(struct answer *self, const struct answer_walk *walk,
                      const struct mvcc_view *view, struct answer_shown *shown, uint64_t offset,
                      const struct rpc_slice *slice, struct bytes *ret_blob)
{
    const struct answer_item *item = &shown->item;
    if (item->blob_bytes <= WHOLE_BYTES || item->plain.data || walk->options.keys_only)
        return answer_item_blob(self, walk, view, item, ret_blob);
    struct mvcc_record record;
    size_t end = (size_t)offset + rpc_slice_room(slice);
    TRY(mvcc_view_read_part(view, item->seq, 2 * end, &shown->check, &record, &self->range.fault));
    *ret_blob = record.blob;
    return OK;
}

/* Shows one item from offset on; *ret_took of it went in. */
static err show_item(struct answer *self, const struct answer_walk *walk,
                     const struct mvcc_view *view, struct answer_shown *shown, uint64_t offset,
                     struct rpc_slice *slice, uint64_t *ret_took)
{
    struct bytes blob;
    TRY(shown_blob(self, walk, view, shown, offset, slice, &blob));
    uint8_t frame[2 * FRAME_BYTES_MAX];
    uint8_t numbers[6 * (1 + WIRE_VARINT_BYTES_MAX)];
    struct bytes runs[3] = {BYTES_NONE, blob, BYTES_NONE};
    uint8_t *end;
    if (walk->options.keys_only) {
        struct mvcc_kv kv;
        TRY(mvcc_kv_decode(blob, &kv));
        struct wire_kv plain = answer_strip(walk, &kv), rest = plain;
        rest.key = BYTES_NONE;
        end = wire_put_prefix(frame, walk->field, wire_kv_size(&plain));
        end = wire_put_prefix(end, 1, kv.key.len);
        runs[1] = kv.key;
        runs[2] = bytes_of(numbers, (size_t)(wire_put_kv(numbers, &rest) - numbers));
    } else {
        end = wire_put_prefix(frame, walk->field, blob.len);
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

/* The range of a walk that is sent, from the beginning or from behind a gap. */
static void walk_open(struct answer *self, const struct answer_walk *walk)
{
    struct mvcc_range_options options = walk->options;
    options.skip_count = true;
    if (self->gap && self->gap->item == self->given) {
        struct bytes key = self->gap->bytes;
        if (options.order == MVCC_ORDER_DESCEND) {
            options.span.kind = MVCC_SPAN_RANGE;
            options.span.end = bytes_of(key.data, key.len + 1);
        } else {
            options.span.key = key;
        }
        self->gap = self->gap->next;
    }
    mvcc_range_init(&self->range, &options, walk->seq);
    self->range_open = true;
}

static err next_by_seq(struct answer *self, const struct answer_walk *walk,
                       const struct mvcc_view *view, struct answer_item *ret_item)
{
    uint64_t seq;
    struct mvcc_state state;
    memcpy(&seq, walk->seqs.data + self->given * sizeof(seq), sizeof(seq));
    TRY(mvcc_view_state_of(view, seq, &state, &self->range.fault));
    *ret_item = item_of(&state);
    return item_measure_again(self, walk, view, ret_item);
}

static err next_by_range(struct answer *self, const struct answer_walk *walk,
                         const struct mvcc_view *view, unsigned *budget,
                         struct answer_item *ret_item, bool *ret_found)
{
    if (self->gap && self->gap->item == self->given)
        walk_close(self);
    if (!self->range_open)
        walk_open(self, walk);
    enum mvcc_range_step step;
    TRY(mvcc_range_run(&self->range, view, budget, &step));
    *ret_found = step == MVCC_RANGE_ITEM;
    if (step == MVCC_RANGE_END)
        return ERR_CORRUPT; /* fewer than were measured at this seq */
    if (step == MVCC_RANGE_MORE)
        return OK;
    *ret_item = item_of(&self->range.item);
    return item_measure_again(self, walk, view, ret_item);
}

err answer_next_item(struct answer *self, struct answer_part *part, const struct mvcc_view *view,
                     unsigned *budget, struct answer_item *ret_item, bool *ret_found)
{
    const struct answer_walk *walk = part->walk;
    if (self->filling != part) {
        walk_close(self);
        self->filling = part;
        self->given = 0;
        self->gap = walk->gaps.first;
        self->lost = walk->lost.first;
    }
    *ret_found = true;
    if (walk->kept)
        *ret_item = walk->kept[self->given];
    else if (walk->seqs.len)
        TRY(next_by_seq(self, walk, view, ret_item));
    else
        TRY(next_by_range(self, walk, view, budget, ret_item, ret_found));
    self->given += *ret_found;
    return OK;
}

static struct answer_shown *ring_at(struct answer *self, unsigned i)
{
    return &self->ring[(self->ring_first + i) & (self->ring_cap - 1)];
}

/* As many as one slice of output can show. */
static void ring_push(struct answer *self, const struct answer_item *item)
{
    if (self->ring_count == self->ring_cap) {
        unsigned cap = self->ring_cap ? self->ring_cap * 2 : RING_ITEMS;
        struct answer_shown *grown = malloc(cap * sizeof(*grown));
        CHECK(grown);
        for (unsigned i = 0; i < self->ring_count; i++)
            grown[i] = *ring_at(self, i);
        free(self->ring);
        self->ring = grown;
        self->ring_cap = cap;
        self->ring_first = 0;
    }
    self->ring_count++;
    *ring_at(self, self->ring_count - 1) = (struct answer_shown){.item = *item};
}

/* Shows on from the next item of the walk; *ret_room false: the slice is full. */
static err show_walk(struct answer *self, const struct mvcc_view *view, struct rpc_slice *slice,
                     bool *ret_room)
{
    struct answer_place *at = &self->shown;
    while (at->items < at->part->walk->items) {
        while (self->ring_shown == self->ring_count) {
            /* A sparse walk may look at many keys for its next item: that much must be shown. */
            unsigned budget = ANSWER_BUDGET;
            struct answer_item item;
            bool found;
            TRY(answer_next_item(self, at->part, view, &budget, &item, &found));
            if (found)
                ring_push(self, &item);
        }
        struct answer_shown *shown = ring_at(self, self->ring_shown);
        uint64_t took;
        TRY(show_item(self, at->part->walk, view, shown, at->offset, slice, &took));
        at->offset += took;
        if (at->offset < shown->item.len) {
            *ret_room = false;
            return OK;
        }
        at->offset = 0;
        at->items++;
        self->ring_shown++;
    }
    return OK;
}

static err show_literal(struct answer *self, struct rpc_slice *slice, bool *ret_room)
{
    struct answer_place *at = &self->shown;
    struct bytes rest = bytes_skip(at->part->literal, (size_t)at->offset);
    size_t took = rpc_slice_put(slice, rest);
    at->offset += took;
    *ret_room = took == rest.len;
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
    bool room = true;
    while (self->shown.part && room && err_ok(e)) {
        e = self->shown.part->walk ? show_walk(self, view, slice, &room)
                                   : show_literal(self, slice, &room);
        if (room && err_ok(e))
            self->shown = (struct answer_place){.part = self->shown.part->next};
    }
    if (self->range_open)
        mvcc_range_pause(&self->range);
    if (err_is(e, ERR_CORRUPT))
        front_note_damage(front, &self->range.fault);
    front_guard_leave(front);
    return e;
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
        uint64_t left = ring_at(self, 0)->item.len - at->offset;
        uint64_t step = n - took < left ? n - took : left;
        took += step;
        at->offset += step;
        if (step < left)
            break;
        at->offset = 0;
        at->items++;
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
    TRY(buf_reserve(out, item->len));
    uint8_t *at = out->data + out->len;
    if (walk->options.keys_only) {
        struct mvcc_kv kv;
        TRY(mvcc_kv_decode(blob, &kv));
        struct wire_kv plain = answer_strip(walk, &kv);
        at = wire_put_kv(wire_put_prefix(at, walk->field, wire_kv_size(&plain)), &plain);
    } else {
        at = wire_put_message_field(at, walk->field, blob);
    }
    out->len = (size_t)(at - out->data);
    return OK;
}

/* All in one buffer: for small answers, and at the gateway for those without walks. */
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

void answer_fail(struct answer *self, err e)
{
    if (err_is(e, ERR_CORRUPT))
        front_note_damage(self->request->front, &self->range.fault);
    if (self->of_write)
        request_fail_text(self->request, (enum grpc_status)err_grpc_code(e),
                          bytes_str(arena_printf(&self->request->arena,
                                                 "etcdserver: the request was applied, but what it "
                                                 "asked to read cannot be: %s",
                                                 err_text(e))));
    else
        request_fail(self->request, e);
}

/* What the answer reads must stay while it takes more than this slice. */
static void answer_pin(struct answer *self)
{
    struct front *front = self->request->front;
    uint64_t oldest = UINT64_MAX;
    for (struct answer_walk *walk = self->walks; walk; walk = walk->next)
        oldest = walk->seq < oldest ? walk->seq : oldest;
    if (!self->pin.slot && oldest != UINT64_MAX)
        mvcc_pin_take(front->config.pins, oldest, io_loop_now_ms(front->config.loop), &self->pin);
}

static void count_lists(struct answer *self)
{
    for (const struct answer_walk *walk = self->walks; walk; walk = walk->next)
        self->list_bytes += walk->seqs.cap;
    if (self->request->conn)
        self->request->conn->list_bytes += self->list_bytes;
}

/* True: there is more to do. */
static bool answer_send(struct answer *self, const struct mvcc_view *view)
{
    struct request *request = self->request;
    count_lists(self);
    if (request->exchange && self->walk_bytes > ANSWER_SMALL_BYTES)
        answer_json_begin(self);
    self->compose(self, self->ctx);
    if (self->json) {
        answer_pin(self);
        front_add_job(request, answer_json_run);
        return true;
    }
    if (self->len <= ANSWER_SMALL_BYTES || request->exchange) {
        send_gathered(self, view);
        return false;
    }
    answer_pin(self);
    self->taken = self->shown = (struct answer_place){.part = self->parts};
    struct rpc_data_source source = {.len = self->len, .ops = &source_ops, .ctx = self};
    request_answer_source(request, &source);
    return false;
}

/* A slice of measuring. */
static bool answer_job(struct request *request)
{
    struct answer *self = request->data;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    unsigned budget = ANSWER_BUDGET;
    err e = mvcc_pin_touch(&self->pin, io_loop_now_ms(request->front->config.loop));
    while (self->measuring && err_ok(e)) {
        bool done;
        e = walk_measure(self, self->measuring, view, &budget, &done);
        if (!err_ok(e) || !done)
            break;
        self->walk_bytes += self->measuring->bytes;
        self->measuring = self->measuring->next;
    }
    if (self->range_open)
        mvcc_range_pause(&self->range);
    if (e.code) {
        answer_fail(self, e);
        return false;
    }
    return self->measuring || answer_send(self, view);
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
    bool waits = has_ranges(self) && front_is_late(request->front);
    if (!waits && (!answer_job(request) || request->job))
        return;
    answer_pin(self);
    front_add_job(request, answer_job);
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
    part_add(self)->walk = walk;
    self->len += walk->bytes;
}
