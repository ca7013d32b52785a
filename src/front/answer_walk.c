/* The walks of an answer: measuring their items, and finding the items again for sending. */
#include "front/answer_internal.h"

#include "base/budget.h"
#include "base/check.h"
#include "conns/bounds.h"
#include "mvcc/store.h"

/* Items that a walk keeps from measuring to sending. */
#define KEPT_MAX 64
/* Items of which it keeps only a word each, which spares sending a second walk of the index. A walk
 * that is sorted or filtered does so for any number. */
#define SEQS_MAX 16384
/* A word is a seq, and above it the length of the blob: 0 if that does not fit. */
#define WORD_BLOB_BYTES_MAX (UINT64_MAX / (MVCC_SEQ_MAX + 1))
/* Keys without an item that sending does not look at again. */
#define GAP_KEYS 500
/* Records that measuring reads between two looks at the clock. */
#define CLOCK_ITEMS 16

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

/* Checks the item's value, as far as the budget allows. */
static err item_check(struct answer *self, const struct mvcc_view *view, unsigned *budget)
{
    const struct answer_item *item = &self->item;
    struct mvcc_record record;
    if (item->blob_bytes <= WHOLE_BYTES && self->check.bytes == 0) {
        self->check.bytes = item->blob_bytes;
        budget_spend(budget, item->blob_bytes / READ_COST_BYTES);
        return revlog_check(view->log, item->seq, &self->range.fault);
    }
    while (*budget > 0 && self->check.bytes < item->blob_bytes) {
        size_t before = self->check.bytes;
        TRY(mvcc_view_read_part(view, item->seq, before + WHOLE_BYTES, &self->check, &record,
                                &self->range.fault));
        budget_spend(budget, (self->check.bytes - before) / READ_COST_BYTES);
    }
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
    if (walk->options.keys_only) {
        budget_spend(budget, item->blob_bytes / READ_COST_BYTES);
        TRY(mvcc_view_read(view, item->seq, &record, &self->range.fault));
        TRY(plain_bytes(walk, record.blob, &inner));
    } else if (self->walk_bytes + walk->bytes + inner <= ANSWER_SMALL_BYTES) {
        walk->unchecked = walk->items + 1;
    } else {
        TRY(item_check(self, view, budget));
        *ret_done = self->check.bytes == item->blob_bytes;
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
    if (walk->options.keys_only) {
        TRY(answer_item_blob(self, walk, view, item, &blob));
        TRY(plain_bytes(walk, blob, &inner));
    }
    item->len = wire_message_field_size(walk->field, inner);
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
        bool is_cold =
            cold_note(&self->cold, self->request, view, self->item.seq, self->item.blob_bytes);
        if (is_cold) /* the worker checks it */
            self->check.bytes = self->item.blob_bytes;
        if (is_cold && (walk->options.keys_only || cold_is_full(self->cold))) {
            *ret_step = MVCC_RANGE_MORE;
            return OK;
        }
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

static bool walk_is_picked(const struct answer_walk *walk)
{
    const struct mvcc_range_options *options = &walk->options;
    return options->target != MVCC_TARGET_KEY || options->min_mod_revision ||
           options->max_mod_revision || options->min_create_revision ||
           options->max_create_revision;
}

static void keep_seq(struct answer_walk *walk, const struct answer_item *item)
{
    uint64_t blob_bytes = item->blob_bytes <= WORD_BLOB_BYTES_MAX ? item->blob_bytes : 0;
    uint64_t word = blob_bytes * (MVCC_SEQ_MAX + 1) + item->seq;
    CHECK(err_ok(buf_append(&walk->seqs, bytes_of(&word, sizeof(word)))));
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
    self->request->front->remembering_walks -= walk->remembers;
    walk->remembers = false;
}

/* Whether a walk that could find its items again keeps the one with this number all the same. */
static bool walk_remembers(struct answer *self, struct answer_walk *walk, size_t count)
{
    struct front *front = self->request->front;
    if (count == KEPT_MAX && front->remembering_walks < front->config.bounds->remembering_walks) {
        front->remembering_walks++;
        walk->remembers = true;
    } else if (count == SEQS_MAX) {
        answer_walk_forget(self, walk);
    }
    return walk->remembers;
}

/* Before walk->items counts it; the array grows by doubling. */
static void walk_keep(struct answer *self, struct answer_walk *walk, const struct answer_item *item)
{
    size_t count = walk->items;
    bool picked = walk_is_picked(walk);
    if (!picked && (self->looked_at > GAP_KEYS || self->range.has_jumped))
        keep_gap(self, walk);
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

/* Measuring reads each record. If the records are not in memory and mincore cannot say so, a whole
 * budget of them would stop the loop for seconds. */
static bool reads_too_long(const struct answer *self, const struct answer_walk *walk)
{
    return walk->items % CLOCK_ITEMS == 0 && walk->items > walk->unchecked &&
           front_is_late(self->request->front);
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
        TRY(walk_next(self, walk, view, budget, &step));
        self->looked_at += before - *budget;
        if (step == MVCC_RANGE_MORE)
            return OK;
        if (step == MVCC_RANGE_END)
            break;
        walk_keep(self, walk, &self->item);
        self->looked_at = 0;
        self->range.has_jumped = false;
        walk->items++;
        walk->bytes += self->item.len;
        walk->last_seq = self->item.seq;
        if (*budget == 0 || reads_too_long(self, walk))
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
    if (walk->options.keys_only)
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

static err next_by_seq(struct answer *self, const struct answer_walk *walk,
                       const struct mvcc_view *view, struct answer_item *ret_item)
{
    uint64_t word;
    memcpy(&word, walk->seqs.data + self->given * sizeof(word), sizeof(word));
    struct mvcc_state state = {.seq = word & MVCC_SEQ_MAX,
                               .blob_bytes = (uint32_t)(word / (MVCC_SEQ_MAX + 1))};
    if (!state.blob_bytes)
        TRY(mvcc_view_state_of(view, state.seq, &state, &self->range.fault));
    item_init(ret_item, &state);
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
    item_init(ret_item, &self->range.item);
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
    if (self->of_write)
        request_fail_text(self->request, (enum grpc_status)err_grpc_code(e),
                          bytes_str(arena_printf(&self->request->arena,
                                                 "etcdserver: the request was applied, but what it "
                                                 "asked to read cannot be: %s",
                                                 err_text(e))));
    else
        request_fail(self->request, e);
}
