/* The walk's phases, and the function of each:
 *
 *     START ──> WALK ──────────────────> ROWS ──> ENDED      range_walk, range_rows
 *                └──> SORT ──> GIVE ─────────────┘           range_sort, range_give
 *
 * How the count is had, decided at the start (range_choose_count):
 *     KNOWN   the span is read at the view's own seq: from the index's live counts
 *     WALKED  the walk sees every key of the span anyway, or that is cheapest
 *     HINTED  the walk begins at known_from, and takes the keys before the span off known_count
 *     ROWS    today's count, less births and plus deaths since the seq read at */
#include "mvcc/range.h"

#include "base/budget.h"
#include "base/check.h"
#include "index/index_head.h"
#include "index/index_tree.h"
#include "mvcc/range_sort.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <stdlib.h>
#include <sys/param.h>

enum range_phase { RANGE_START, RANGE_WALK, RANGE_ROWS, RANGE_SORT, RANGE_GIVE, RANGE_ENDED };
enum range_counting { COUNT_KNOWN, COUNT_WALKED, COUNT_HINTED, COUNT_ROWS };

/* What going back in history, or reading a record for its key, counts against the budget. */
#define RANGE_BACK_COST 4
/* A run of dead keys is long if it fills more leaves than this. */
#define RANGE_JUMP_LEAVES 8

bool mvcc_range_has_filters(const struct mvcc_range_options *options)
{
    return options->min_mod_revision || options->max_mod_revision || options->min_create_revision ||
           options->max_create_revision;
}

void mvcc_range_init(struct mvcc_range *self, const struct mvcc_range_options *options,
                     uint64_t seq)
{
    *self = (struct mvcc_range){.options = *options, .seq = seq, .phase = RANGE_START};
    buf_init(&self->key, 0);
    self->sorted_max = UINT64_MAX;
    if (self->options.target != MVCC_TARGET_KEY && self->options.order == MVCC_ORDER_NONE) {
        self->options.order = MVCC_ORDER_ASCEND;
        if (options->limit > 0 && !mvcc_range_has_filters(options))
            self->sorted_max = (uint64_t)options->limit + 1;
    }
    self->descend =
        self->options.target == MVCC_TARGET_KEY && self->options.order == MVCC_ORDER_DESCEND;
}

void mvcc_range_done(struct mvcc_range *self)
{
    buf_done(&self->key);
    range_sort_done(self);
}

static bool range_is_sorted(const struct mvcc_range *self)
{
    return self->options.target != MVCC_TARGET_KEY;
}

static bool range_is_limited(const struct mvcc_range *self)
{
    return self->options.limit > 0;
}

/* ── Place in the tree ──────────────────────────────────────────────────────────────────────── */

static void range_make_key(struct mvcc_range *self)
{
    if (self->key_made)
        return;
    mvcc_cursor_copy_key(&self->at, &self->key);
    self->key_made = true;
}

struct bytes mvcc_range_key(struct mvcc_range *self)
{
    if (range_is_sorted(self))
        return BYTES_NONE;
    if (self->options.span.kind == MVCC_SPAN_KEY)
        return self->options.span.key;
    range_make_key(self);
    return buf_bytes(&self->key);
}

err mvcc_range_item_key(struct mvcc_range *self, const struct mvcc_view *view,
                        struct wire_kv *ret_kv)
{
    const struct mvcc_state *item = &self->item;
    if (range_is_sorted(self))
        return mvcc_view_read_key(view, item->seq, ret_kv, &self->fault);
    CHECK(item->has_meta);
    *ret_kv = (struct wire_kv){.key = mvcc_range_key(self),
                               .create = item->create,
                               .mod = item->main,
                               .version = item->version,
                               .lease = item->lease};
    revlog_slice_charge(ret_kv->key.len);
    return OK;
}

void mvcc_range_pause(struct mvcc_range *self)
{
    if (!self->view)
        return;
    if (self->phase == RANGE_WALK && mvcc_cursor_valid(&self->at))
        range_make_key(self);
    self->view = NULL;
}

static void range_seek_first(struct mvcc_range *self, const struct mvcc_view *view)
{
    const struct mvcc_span *span = &self->options.span;
    if (self->counting == COUNT_HINTED)
        mvcc_cursor_seek(&self->at, view->root, self->options.known_from);
    else if (!self->descend)
        mvcc_cursor_seek(&self->at, view->root, span->key);
    else
        mvcc_cursor_seek_before(&self->at, view->root, span->end, span->kind == MVCC_SPAN_FROM);
}

static void range_step(struct mvcc_range *self)
{
    self->key_made = false;
    if (self->descend)
        mvcc_cursor_prev(&self->at);
    else
        mvcc_cursor_next(&self->at);
}

/* Dead keys stay until a compaction, perhaps millions in a row. */
static void range_skip_dead(struct mvcc_range *self)
{
    struct mvcc_cursor *at = &self->at;
    int above = at->depth - 1;
    const struct tree_node *parent = above >= 0 ? at->path[above] : NULL;
    int slot = parent ? at->slot[above] : 0;
    mvcc_cursor_skip_dead(at, self->descend);
    if (parent && (at->depth != above + 1 || at->path[above] != parent ||
                   abs(at->slot[above] - slot) > RANGE_JUMP_LEAVES))
        self->has_jumped = true;
}

/* Back to the remembered key, in a newer root where it may be gone. */
static void range_seek_again(struct mvcc_range *self, const struct mvcc_view *view)
{
    struct bytes key = buf_bytes(&self->key);
    if (self->descend) {
        self->key.data[self->key.len] = 0;
        struct bytes bound = {key.data, key.len + !self->passed};
        mvcc_cursor_seek_before(&self->at, view->root, bound, false);
    } else {
        mvcc_cursor_seek(&self->at, view->root, key);
        if (self->passed && mvcc_cursor_valid(&self->at) &&
            mvcc_cursor_compare(&self->at, key) == 0)
            mvcc_cursor_next(&self->at);
    }
    self->passed = false;
    self->key_made = false;
}

/* To the first key that has not been looked at. */
static void range_place(struct mvcc_range *self, const struct mvcc_view *view)
{
    if (self->view != view) {
        mvcc_range_pause(self);
        if (self->key_made)
            range_seek_again(self, view);
        self->view = view;
    }
    if (self->passed && mvcc_cursor_valid(&self->at))
        range_step(self);
    self->passed = false;
}

/* ── Items ──────────────────────────────────────────────────────────────────────────────────── */

static err range_passes(struct mvcc_range *self, const struct mvcc_view *view,
                        struct mvcc_state *state, bool *ret_passes)
{
    const struct mvcc_range_options *options = &self->options;
    bool by_create = options->min_create_revision || options->max_create_revision;
    if ((options->keys_only && !range_is_sorted(self)) || by_create)
        TRY(mvcc_view_fill(view, state, &self->fault));
    *ret_passes = true;
    if (!mvcc_range_has_filters(options))
        return OK;
    *ret_passes =
        (!options->min_mod_revision || state->main >= options->min_mod_revision) &&
        (!options->max_mod_revision || state->main <= options->max_mod_revision) &&
        (!options->min_create_revision || state->create >= options->min_create_revision) &&
        (!options->max_create_revision || state->create <= options->max_create_revision);
    return OK;
}

/* One visible key. *ret_item: it is to be given now. */
static err range_take(struct mvcc_range *self, const struct mvcc_view *view,
                      struct mvcc_state *state, bool *ret_item)
{
    bool passes;
    *ret_item = false;
    if (self->counting == COUNT_HINTED) {
        if (mvcc_cursor_compare(&self->at, self->options.span.key) < 0) {
            self->count--;
            return OK;
        }
        self->counting = COUNT_KNOWN;
    }
    if (self->options.count_only || self->more || self->given == self->sorted_max)
        return OK;
    TRY(range_passes(self, view, state, &passes));
    if (!passes)
        return OK;
    if (range_is_sorted(self)) {
        TRY(range_sort_add(self, view, state));
        self->given++;
        return OK;
    }
    if (range_is_limited(self) && self->given == (uint64_t)self->options.limit) {
        self->more = true;
        return OK;
    }
    self->given++;
    self->item = *state;
    *ret_item = true;
    return OK;
}

/* True if no further key would be returned or counted. */
static bool range_has_enough(const struct mvcc_range *self)
{
    return self->counting != COUNT_WALKED && self->counting != COUNT_HINTED &&
           (self->more || self->options.count_only || self->given == self->sorted_max);
}

static void range_walked(struct mvcc_range *self)
{
    self->view = NULL;
    self->key_made = false;
    if (range_is_sorted(self) && !self->options.count_only)
        self->phase = RANGE_SORT;
    else
        self->phase = self->counting == COUNT_ROWS ? RANGE_ROWS : RANGE_ENDED;
}

/* True if the walk goes on only to count. */
static bool range_only_counts(const struct mvcc_range *self)
{
    return self->counting == COUNT_WALKED && (self->options.count_only || self->more);
}

/* A revision such that each live key that was created before it existed at the walk's seq. It is
 * that of the change at seq, which may be in the middle of a transaction. 0: that change is gone.
 */
static err range_read_revision(struct mvcc_range *self, const struct mvcc_view *view,
                               int64_t *ret_revision)
{
    struct revlog_row row = {0};
    err e = self->seq ? revlog_row(view->log, self->seq, &row, &self->fault) : OK;
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return e;
    *ret_revision = row.main;
    return OK;
}

/* For a key that has changed since the walk's seq: a shortcut, which may miss. *revision is that of
 * range_read_revision, or -1 before the first call. */
static err range_surely_existed(struct mvcc_range *self, const struct mvcc_view *view,
                                const struct mvcc_head *head, int64_t *revision, bool *ret_existed)
{
    if (mvcc_head_is_live(head)) {
        if (*revision < 0)
            TRY(range_read_revision(self, view, revision));
        *ret_existed = head->create < *revision;
        return OK;
    }
    struct revlog_row death = {0};
    err e = revlog_row(view->log, head->seq, &death, &self->fault);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return e;
    *ret_existed = death.prev && death.prev <= self->seq; /* only a live key can be deleted */
    return OK;
}

static err range_walk(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                      bool *ret_item)
{
    range_place(self, view);
    *ret_item = false;
    bool sorts = range_is_sorted(self) && !self->options.count_only;
    int64_t counted_below = -1; /* not read yet */
    while (*budget > 0) {
        if (range_has_enough(self) || mvcc_range_is_past(self, &self->at)) {
            range_walked(self);
            return OK;
        }
        bool ready = true;
        if (sorts)
            TRY(range_sort_prepare(self, view, budget, &ready));
        if (!ready)
            return OK;
        struct mvcc_head head;
        struct mvcc_state state;
        bool found;
        mvcc_cursor_head(&self->at, &head);
        bool is_counted = false;
        if (head.seq > self->seq && range_only_counts(self))
            TRY(range_surely_existed(self, view, &head, &counted_below, &is_counted));
        if (is_counted) {
            budget_spend(budget, 1);
            self->count++;
            range_step(self);
            continue;
        }
        budget_spend(budget, head.seq <= self->seq ? 1 : RANGE_BACK_COST);
        TRY(mvcc_view_resolve(view, &head, self->seq, &state, &found, &self->fault));
        if (found) {
            TRY(range_take(self, view, &state, ret_item));
            self->count += self->counting == COUNT_WALKED;
        }
        if (*ret_item) {
            self->passed = true;
            return OK;
        }
        range_step(self);
        if (!found && self->seq == view->seq)
            range_skip_dead(self);
    }
    return OK;
}

/* ── Runs of keys ─────────────────────────────────────────────────────────────────────────────── */

static size_t kv_size(size_t key_bytes, const struct mvcc_head *head)
{
    return wire_message_field_size(KV_FIELD_KEY, key_bytes) +
           wire_varint_field_size(KV_FIELD_CREATE_REVISION, (uint64_t)head->create) +
           wire_varint_field_size(KV_FIELD_MOD_REVISION, (uint64_t)head->main) +
           wire_varint_field_size(KV_FIELD_VERSION, (uint64_t)head->version) +
           wire_varint_field_size(KV_FIELD_LEASE, (uint64_t)head->lease);
}

static void kv_put(uint8_t *at, const struct tree_node *leaf, unsigned slot,
                   const struct mvcc_head *head)
{
    size_t key_bytes = tree_key_bytes(leaf, slot);
    at = wire_put_prefix(at, KV_FIELD_KEY, key_bytes);
    tree_key_write(leaf, slot, at);
    at = wire_put_varint_field(at + key_bytes, KV_FIELD_CREATE_REVISION, (uint64_t)head->create);
    at = wire_put_varint_field(at, KV_FIELD_MOD_REVISION, (uint64_t)head->main);
    at = wire_put_varint_field(at, KV_FIELD_VERSION, (uint64_t)head->version);
    wire_put_varint_field(at, KV_FIELD_LEASE, (uint64_t)head->lease);
}

/* How many keys after the last item are in its leaf, in the span and below the limit. */
static unsigned range_near_count(const struct mvcc_range *self)
{
    const struct mvcc_range_options *options = &self->options;
    if (self->phase != RANGE_WALK || !self->view || !self->passed || self->descend ||
        mvcc_range_has_filters(options) || self->at.death.seq)
        return 0;
    const struct tree_node *leaf = self->at.path[self->at.depth];
    unsigned first = self->at.slot[self->at.depth] + 1U, end = leaf->count;
    bool equal;
    if (options->span.kind == MVCC_SPAN_RANGE)
        end = tree_lower(leaf, first, options->span.end, &equal);
    uint64_t left = range_is_limited(self) ? (uint64_t)options->limit - self->given : UINT64_MAX;
    return left ? (unsigned)MIN(end - first, left - 1) : 0;
}

struct mvcc_key_run mvcc_range_run_keys(struct mvcc_range *self, uint64_t count_max, uint32_t field,
                                        struct buf *out)
{
    struct mvcc_key_run run = {0};
    unsigned near = range_near_count(self);
    if (near == 0)
        return run;
    const struct tree_node *leaf = self->at.path[self->at.depth];
    unsigned first = self->at.slot[self->at.depth] + 1U;
    for (; run.count < MIN(near, count_max); run.count++) {
        unsigned slot = first + run.count;
        size_t key_bytes = tree_key_bytes(leaf, slot);
        struct mvcc_head head;
        head_decode(tree_word(leaf, slot), &head);
        if (head.seq > self->seq || !mvcc_head_is_live(&head) || key_bytes > MVCC_RUN_KEY_BYTES_MAX)
            break;
        size_t inner = kv_size(key_bytes, &head), len = wire_message_field_size(field, inner);
        run.bytes += len;
        if (!out)
            continue;
        CHECK(err_ok(buf_reserve(out, len)));
        kv_put(wire_put_prefix(out->data + out->len, field, inner), leaf, slot, &head);
        out->len += len;
    }
    self->at.slot[self->at.depth] += (uint16_t)run.count;
    self->key_made = false;
    self->given += run.count;
    self->count += self->counting == COUNT_WALKED ? run.count : 0;
    return run;
}

/* ── Counting ───────────────────────────────────────────────────────────────────────────────── */

static bool span_is_all(const struct mvcc_span *span)
{
    return span->kind == MVCC_SPAN_FROM &&
           (span->key.len == 0 || (span->key.len == 1 && span->key.data[0] == 0));
}

static bool hint_is_near(const struct mvcc_range *self, const struct mvcc_view *view,
                         uint64_t keys_max)
{
    struct mvcc_span between = {self->options.known_from, self->options.span.key, MVCC_SPAN_RANGE};
    return between.key.len > 0 && !self->descend &&
           mvcc_root_count(view->root, &between) <= keys_max;
}

static void range_choose_count(struct mvcc_range *self, const struct mvcc_view *view)
{
    const struct mvcc_range_options *options = &self->options;
    self->counting = COUNT_KNOWN;
    if (options->skip_count)
        return;
    uint64_t now = mvcc_root_count(view->root, &options->span);
    self->count = now;
    if (self->seq == view->seq)
        return;
    uint64_t rows = view->seq - self->seq;
    bool walks_all =
        !options->count_only &&
        (!range_is_limited(self) || (range_is_sorted(self) && self->sorted_max == UINT64_MAX));
    if (!walks_all && hint_is_near(self, view, now < rows ? now : rows)) {
        self->counting = COUNT_HINTED;
        self->count = options->known_count;
        return;
    }
    uint64_t cost = span_is_all(&options->span) ? rows : rows * RANGE_BACK_COST;
    if (walks_all || now * RANGE_BACK_COST <= cost) {
        self->counting = COUNT_WALKED;
        self->count = 0;
        return;
    }
    self->counting = COUNT_ROWS;
    self->rows_next = self->seq + 1;
    self->rows_end = view->seq;
}

static err range_count_row(struct mvcc_range *self, const struct mvcc_view *view,
                           const struct revlog_row *row, unsigned *budget)
{
    budget_spend(budget, 1);
    if (!row->birth && !row->death)
        return OK;
    if (!span_is_all(&self->options.span)) {
        struct mvcc_record record;
        struct bytes key;
        budget_spend(budget, RANGE_BACK_COST);
        TRY(mvcc_view_read_keys_only(view, row->seq, &record, &self->fault));
        TRY(mvcc_record_key(&record, &key));
        if (!mvcc_span_has(&self->options.span, key))
            return OK;
    }
    /* Going back in time, undo each birth and each death. */
    self->count += row->death ? 1 : (uint64_t)-1;
    return OK;
}

static err range_rows(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget)
{
    struct revlog_rows rows;
    revlog_rows_begin(&rows, view->log, self->rows_next, self->rows_end);
    while (*budget > 0) {
        struct revlog_row row;
        bool found;
        TRY(revlog_rows_next(&rows, &row, &found, &self->fault));
        if (!found) {
            self->phase = RANGE_ENDED;
            return OK;
        }
        TRY(range_count_row(self, view, &row, budget));
        self->rows_next = row.seq + 1;
    }
    return OK;
}

/* ── The machine ────────────────────────────────────────────────────────────────────────────── */

/* One key: no walk. */
static err range_single(struct mvcc_range *self, const struct mvcc_view *view, bool *ret_item)
{
    struct mvcc_state state;
    bool found;
    bool passes = false;
    TRY(mvcc_view_find(view, self->options.span.key, self->seq, &state, &found, &self->fault));
    if (found && !self->options.count_only)
        TRY(range_passes(self, view, &state, &passes));
    self->count = found && !self->options.skip_count;
    *ret_item = passes;
    if (passes)
        self->item = state;
    self->phase = RANGE_ENDED;
    return OK;
}

static err range_start(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                       bool *ret_item)
{
    *ret_item = false;
    if (self->options.span.kind == MVCC_SPAN_KEY) {
        budget_spend(budget, 1);
        return range_single(self, view, ret_item);
    }
    range_choose_count(self, view);
    self->phase = RANGE_WALK;
    self->view = view;
    range_seek_first(self, view);
    return OK;
}

err mvcc_range_run(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                   enum mvcc_range_step *ret_step)
{
    CHECK(self->seq <= view->seq);
    bool item = false;
    while (*budget > 0 && self->phase != RANGE_ENDED && !item) {
        switch ((enum range_phase)self->phase) {
        case RANGE_START:
            TRY(range_start(self, view, budget, &item));
            break;
        case RANGE_WALK:
            TRY(range_walk(self, view, budget, &item));
            break;
        case RANGE_ROWS:
            TRY(range_rows(self, view, budget));
            break;
        case RANGE_SORT:
            TRY(range_sort_run(self, view, budget, &item));
            if (item)
                self->phase = RANGE_GIVE;
            item = false;
            break;
        case RANGE_GIVE:
            TRY(range_sort_give(self, view, budget, &item));
            if (!item)
                self->phase = self->counting == COUNT_ROWS ? RANGE_ROWS : RANGE_ENDED;
            break;
        case RANGE_ENDED:
            break;
        }
    }
    if (item)
        *ret_step = MVCC_RANGE_ITEM;
    else
        *ret_step = self->phase == RANGE_ENDED ? MVCC_RANGE_END : MVCC_RANGE_MORE;
    return OK;
}
