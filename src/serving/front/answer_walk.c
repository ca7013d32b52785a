/* The walks of an answer: measuring their items, and finding the items again for sending.
 *
 * Choices, with their reasons:
 *  - A list of keys alone is made from the index, a leaf at a time: in measuring, and above 32
 *    KiB again in sending. Sorted or filtered lists and keys above 1 KiB are read from the ends
 *    of their records. Those walks remember only seqs, and a client that does not read must
 *    hold no copies of long keys.
 *  - A list remembers up to 16,384 items between measuring and sending, in 8 bytes each. That
 *    saves the second walk of the key index. It takes one of the front's shares for them, and
 *    walks twice if none is free, so that the memory is bounded.
 *  - A list of keys alone that has to read the log keeps its encoded items instead, in as many
 *    shares as they need. It leaves half of the shares to the other lists. */
#include "front/answer_internal.h"

#include "base/budget.h"
#include "base/check.h"
#include "conns/bounds.h"
#include "mvcc/store.h"

#include <stdlib.h>
#include <sys/param.h>

/* Items that a walk keeps from measuring to sending. */
#define KEPT_MAX 64
/* Items of which it keeps only a word each, which spares sending a second walk of the index. A walk
 * that is sorted or filtered does so for any number. */
#define SEQS_MAX 16384
/* A word is a seq, and above it the length of the blob: 0 if that does not fit. */
#define WORD_BLOB_BYTES_MAX (UINT64_MAX / (MVCC_SEQ_MAX + 1))
/* At least what rpc frames ahead of the socket: a slice and a frame. */
#define END_BYTES ((size_t)288 << 10)
/* Keys without an item that sending does not look at again. */
#define GAP_KEYS 500
/* Longer keys are sent from the log, so that a client that does not read holds no copies of them.
 */
#define COPIED_KEY_BYTES_MAX 1024
static_assert(MVCC_RUN_KEY_BYTES_MAX <= COPIED_KEY_BYTES_MAX, "runs are copied");

/* etcd 3.7 leaves out the lease too. Vitess would then take a held lock for free. */
struct wire_kv answer_strip(const struct wire_kv *kv)
{
    struct wire_kv plain = *kv;
    plain.value = BYTES_NONE;
    return plain;
}

static bool walk_is_picked(const struct answer_walk *walk)
{
    const struct mvcc_range_options *options = &walk->options;
    return options->target != MVCC_TARGET_KEY || mvcc_range_has_filters(options);
}

/* Whether sending walks the index again for all that it shows. */
static bool walk_is_of_index(const struct answer_walk *walk)
{
    return walk->options.keys_only && !walk_is_picked(walk);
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

/* Checks the item's value, as far as the budget allows. */
static err item_check(struct answer *self, const struct mvcc_view *view, unsigned *budget)
{
    const struct answer_item *item = &self->item;
    struct mvcc_record record;
    uint64_t now_ms = io_loop_now_ms(self->request->front->config.loop);
    if (self->check.bytes == 0 &&
        (item->blob_bytes <= WHOLE_BYTES || !revlog_is_resident(view->log, item->seq, now_ms))) {
        TRY(revlog_check_soon(view->log, item->seq, &self->range.fault));
        self->check.bytes = item->blob_bytes;
    }
    for (; *budget > 0 && self->check.bytes < item->blob_bytes; budget_spend(budget, 1))
        TRY(mvcc_view_read_part(view, item->seq, self->check.bytes + WHOLE_BYTES, &self->check,
                                &record, &self->range.fault));
    return OK;
}

bool answer_is_small(const struct request *request, size_t bytes)
{
    return bytes <= ANSWER_SMALL_BYTES &&
           (request->exchange ||
            bytes <= rpc_pool_call_unsent_bytes_max(request->front->conns.pool));
}

bool answer_stays_small(struct answer *self, size_t bytes)
{
    self->is_large = self->is_large || !answer_is_small(self->request, bytes);
    return !self->is_large;
}

static bool may_stay_small(struct answer *self, const struct answer_walk *walk)
{
    return answer_stays_small(self, self->walk_bytes + walk->bytes + self->item.len);
}

/* See answer.h. A write cannot be repeated, and the gateway cannot ask for a repetition.
 * Beside a wait for the disk, a second check costs nothing. */
static bool leaves_check_to_sending(const struct answer *self, const struct answer_walk *walk,
                                    const struct mvcc_view *view)
{
    uint64_t now_ms = io_loop_now_ms(self->request->front->config.loop);
    return walk->shares && walk->items < SEQS_MAX && !self->of_write && !self->request->exchange &&
           !self->has_fetched && self->item.blob_bytes <= WHOLE_BYTES &&
           !revlog_is_damaged(view->log, NULL) &&
           revlog_is_resident(view->log, self->item.seq, now_ms);
}

/* Whether the walk may add the item to those that it keeps encoded. */
static bool keeps_encoded(struct answer *self, struct answer_walk *walk,
                          const struct mvcc_view *view, size_t key_bytes)
{
    struct front *front = self->request->front;
    if (walk->encoded.len != walk->bytes)
        return false;
    if (may_stay_small(self, walk))
        return true;
    bool reads_log = walk_is_picked(walk) || walk->seq < view->seq;
    if (!reads_log || self->request->exchange || key_bytes > COPIED_KEY_BYTES_MAX)
        return false;
    for (; walk->bytes + self->item.len > walk->shares * REMEMBERING_WALK_BYTES; walk->shares++) {
        if (front->remembering_walks >= front->config.bounds->remembering_walks / 2)
            return false;
        front->remembering_walks++;
    }
    return true;
}

static void return_shares(struct answer *self, struct answer_walk *walk)
{
    buf_done(&walk->encoded);
    self->request->front->remembering_walks -= walk->shares;
    walk->shares = 0;
}

static err key_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view)
{
    struct wire_kv kv;
    TRY(mvcc_range_item_key(&self->range, view, &kv));
    struct wire_kv plain = answer_strip(&kv);
    size_t inner = wire_kv_size(&plain);
    self->item.len = wire_message_field_size(walk->field, inner);
    /* What sending will read from the log is checked while an error can still have a text. */
    bool is_read = walk->options.target != MVCC_TARGET_KEY;
    if (!is_read && (kv.key.len > COPIED_KEY_BYTES_MAX || !walk_is_of_index(walk)))
        TRY(mvcc_view_read_key(view, self->item.seq, &kv, &self->range.fault));
    if (!keeps_encoded(self, walk, view, kv.key.len)) {
        return_shares(self, walk);
        return OK;
    }
    struct buf *out = &walk->encoded;
    TRY(buf_reserve(out, self->item.len));
    wire_put_kv(wire_put_prefix(out->data + out->len, walk->field, inner), &plain);
    out->len += self->item.len;
    return OK;
}

/* *ret_done false: the budget is used up; it goes on there. */
static err item_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                        unsigned *budget, bool *ret_done)
{
    struct answer_item *item = &self->item;
    *ret_done = true;
    if (walk->options.keys_only)
        return key_measure(self, walk, view);
    item->len = wire_message_field_size(walk->field, item->blob_bytes);
    if (may_stay_small(self, walk)) {
        TRY(revlog_prefetch(view->log, item->seq));
        walk->unchecked = walk->items + 1;
        return OK;
    }
    if (leaves_check_to_sending(self, walk, view)) {
        walk->has_left_checks = true;
        return OK;
    }
    TRY(item_check(self, view, budget));
    *ret_done = self->check.bytes == item->blob_bytes;
    return OK;
}

/* Items are made in place: copying one whose fields were just written stalls the processor. */
static void item_init(struct answer_item *self, const struct mvcc_state *state)
{
    *self = (struct answer_item){.seq = state->seq, .blob_bytes = state->blob_bytes};
}

/* Finds and measures the walk's next item, in self->item. */
static err walk_next(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                     unsigned *budget, enum mvcc_range_step *ret_step)
{
    if (!self->item_open) {
        TRY(mvcc_range_run(&self->range, view, budget, ret_step));
        if (*ret_step != MVCC_RANGE_ITEM)
            return OK;
        item_init(&self->item, &self->range.item);
        self->check = (struct mvcc_check){0};
        self->item_open = true;
    }
    bool done;
    TRY(item_measure(self, walk, view, budget, &done));
    *ret_step = done ? MVCC_RANGE_ITEM : MVCC_RANGE_MORE;
    self->item_open = !done;
    return OK;
}

static void walk_close(struct answer *self)
{
    if (self->range_open)
        mvcc_range_done(&self->range);
    self->range_open = self->item_open = false;
}

static void keep_seq(struct answer_walk *walk, const struct answer_item *item)
{
    uint64_t blob_bytes = item->blob_bytes <= WORD_BLOB_BYTES_MAX ? item->blob_bytes : 0;
    uint64_t word = blob_bytes * (MVCC_SEQ_MAX + 1) + item->seq;
    CHECK(err_ok(buf_append(&walk->seqs, bytes_of(&word, sizeof(word)))));
}

static struct mvcc_state kept_seq(const struct answer_walk *walk, uint64_t item)
{
    uint64_t word;
    memcpy(&word, walk->seqs.data + item * sizeof(word), sizeof(word));
    return (struct mvcc_state){.seq = word & MVCC_SEQ_MAX,
                               .blob_bytes = (uint32_t)(word / (MVCC_SEQ_MAX + 1))};
}

/* Checks the last values so far. Damage that sending found there would close the connection, which
 * may carry other calls. A value that has just been evicted is left to sending all the same. */
static err walk_check_end(struct answer *self, struct answer_walk *walk,
                          const struct mvcc_view *view)
{
    err e = OK;
    uint64_t item = walk->has_left_checks ? walk->items : 0;
    for (size_t bytes = 0; err_ok(e) && item > 0 && bytes < END_BYTES;) {
        const struct mvcc_state state = kept_seq(walk, --item);
        bytes += state.blob_bytes;
        if (state.blob_bytes && state.blob_bytes <= WHOLE_BYTES)
            e = revlog_check_soon(view->log, state.seq, &self->range.fault);
    }
    walk->has_left_checks = false;
    return err_is(e, ERR_AGAIN) ? OK : e;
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

void answer_walk_forget(struct answer *self, struct answer_walk *walk)
{
    buf_done(&walk->seqs);
    return_shares(self, walk);
}

/* Whether a walk that could find its items again keeps the one with this number all the same. */
static bool walk_remembers(struct answer *self, struct answer_walk *walk, size_t count)
{
    struct front *front = self->request->front;
    if (count == KEPT_MAX && front->remembering_walks < front->config.bounds->remembering_walks) {
        front->remembering_walks++;
        walk->shares = 1;
    } else if (count == SEQS_MAX) {
        answer_walk_forget(self, walk);
    }
    return walk->shares > 0;
}

/* Before walk->items counts it; the array grows by doubling. */
static void walk_keep(struct answer *self, struct answer_walk *walk, const struct answer_item *item)
{
    size_t count = walk->items;
    bool picked = walk_is_picked(walk);
    if (!picked && (self->looked_at > GAP_KEYS || self->range.has_jumped))
        keep_gap(self, walk);
    if (count + 1 == (uint64_t)walk->options.limit)
        walk->last_key = arena_copy(&self->request->arena, mvcc_range_key(&self->range));
    if (walk_is_of_index(walk))
        return;
    if (count >= KEPT_MAX) {
        bool keeps_seqs = picked || walk_remembers(self, walk, count);
        for (size_t i = 0; keeps_seqs && walk->kept && i < count; i++)
            keep_seq(walk, &walk->kept[i]);
        if (keeps_seqs)
            keep_seq(walk, item);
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

static void key_run_measure(struct answer *self, struct answer_walk *walk, unsigned *budget)
{
    struct buf *out = walk->encoded.len == walk->bytes ? &walk->encoded : NULL;
    struct mvcc_key_run run = mvcc_range_run_keys(&self->range, *budget, walk->field, out);
    *budget -= run.count;
    walk->items += run.count;
    walk->bytes += run.bytes;
}

err answer_walk_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                        unsigned *budget, bool *ret_done)
{
    if (!self->range_open) {
        mvcc_range_init(&self->range, &walk->options, walk->seq);
        self->range_open = true;
    }
    *ret_done = false;
    while (true) {
        enum mvcc_range_step step = MVCC_RANGE_MORE;
        unsigned before = *budget;
        err e = walk_next(self, walk, view, budget, &step);
        self->looked_at += before - *budget;
        TRY(e);
        if (step == MVCC_RANGE_MORE)
            return OK;
        if (step == MVCC_RANGE_END || walk->items == SEQS_MAX)
            TRY(walk_check_end(self, walk, view));
        if (step == MVCC_RANGE_END)
            break;
        walk_keep(self, walk, &self->item);
        self->looked_at = 0;
        self->range.has_jumped = false;
        walk->items++;
        walk->bytes += self->item.len;
        if (walk_is_of_index(walk))
            key_run_measure(self, walk, budget);
        if (*budget == 0)
            return OK;
    }
    walk->count = self->range.count;
    walk->more = self->range.more;
    walk_close(self);
    *ret_done = true;
    return OK;
}

err answer_item_blob(struct answer *self, const struct answer_walk *walk,
                     const struct mvcc_view *view, const struct answer_item *item,
                     struct bytes *ret_blob)
{
    struct mvcc_record record;
    if (item->stripped)
        record.blob = bytes_of(item->stripped, item->blob_bytes);
    else if (walk->options.keys_only)
        TRY(mvcc_view_read_keys_only(view, item->seq, &record, &self->range.fault));
    else
        TRY(mvcc_view_read(view, item->seq, &record, &self->range.fault));
    *ret_blob = record.blob;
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

/* Makes an item for sending. kv: of a walk of keys alone. */
static err item_again(struct answer *self, const struct answer_walk *walk,
                      const struct mvcc_state *state, const struct wire_kv *kv,
                      struct answer_item *ret_item)
{
    item_init(ret_item, state);
    if (!walk->options.keys_only) {
        ret_item->len = wire_message_field_size(walk->field, state->blob_bytes);
        return OK;
    }
    struct wire_kv plain = answer_strip(kv);
    size_t inner = wire_kv_size(&plain);
    ret_item->len = wire_message_field_size(walk->field, inner);
    if (kv->key.len > COPIED_KEY_BYTES_MAX)
        return OK;
    buf_clear(&self->stripped);
    TRY(buf_reserve(&self->stripped, inner));
    self->stripped.len = inner;
    wire_put_kv(self->stripped.data, &plain);
    ret_item->stripped = self->stripped.data;
    ret_item->blob_bytes = (uint32_t)inner;
    return OK;
}

static err next_by_seq(struct answer *self, const struct answer_walk *walk,
                       const struct mvcc_view *view, struct answer_item *ret_item)
{
    struct mvcc_state state = kept_seq(walk, self->given);
    if (!state.blob_bytes)
        TRY(mvcc_view_state_of(view, state.seq, &state, &self->range.fault));
    struct wire_kv kv = {0};
    if (walk->options.keys_only)
        TRY(mvcc_view_read_key(view, state.seq, &kv, &self->range.fault));
    return item_again(self, walk, &state, &kv, ret_item);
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
    struct wire_kv kv = {0};
    if (walk->options.keys_only)
        TRY(mvcc_range_item_key(&self->range, view, &kv)); /* not sorted, so it cannot miss */
    return item_again(self, walk, &self->range.item, &kv, ret_item);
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
    }
    bool found = true;
    if (walk->kept)
        *ret_item = walk->kept[self->given];
    else if (walk->seqs.len)
        TRY(next_by_seq(self, walk, view, ret_item));
    else
        TRY(next_by_range(self, walk, view, budget, ret_item, &found));
    self->given += found;
    *ret_found = found;
    return OK;
}

void answer_item_extend(struct answer *self, unsigned *budget, struct answer_item *item)
{
    const struct answer_walk *walk = self->filling->walk;
    if (walk_is_of_index(walk)) {
        uint64_t left = (self->gap ? self->gap->item : walk->items) - self->given;
        struct mvcc_key_run run =
            mvcc_range_run_keys(&self->range, MIN(left, *budget), walk->field, &self->stripped);
        *budget -= run.count;
        self->given += run.count;
        item->followers = run.count;
        item->len += run.bytes;
    }
    item->stripped = malloc(self->stripped.len);
    CHECK(item->stripped);
    memcpy(item->stripped, self->stripped.data, self->stripped.len);
}

err answer_check_start(struct answer *self, const struct mvcc_view *view)
{
    for (struct answer_part *part = self->parts; part; part = part->next) {
        for (uint64_t left = part->walk ? part->walk->unchecked : 0; left > 0;) {
            unsigned budget = ANSWER_BUDGET;
            struct answer_item item;
            struct bytes blob;
            bool found;
            TRY(answer_next_item(self, part, view, &budget, &item, &found));
            if (found)
                TRY(answer_item_blob(self, part->walk, view, &item, &blob));
            left -= found;
        }
    }
    walk_close(self);
    self->filling = NULL;
    return OK;
}

void answer_fail(struct answer *self, err e)
{
    walk_close(self); /* other sorted ranges must not wait until the client has read the error */
    if (self->of_write && err_is(e, ERR_TIMEOUT))
        e = ERR_TIMED_OUT; /* sent as Unknown; after Unavailable, some clients repeat a write */
    if (self->of_write)
        request_fail_text(self->request, (enum grpc_status)err_grpc_code(e),
                          bytes_str(arena_printf(&self->request->arena,
                                                 "etcdserver: the request was applied, but what it "
                                                 "asked to read cannot be: %s",
                                                 err_text(e))));
    else
        request_fail(self->request, e);
}
