/* A merge sort that can stop after any comparison, and within one of long values.
 *
 *     key ──> carry ──merge──> runs[0] ─> runs[1] ─> runs[2] … each twice as long as the one before
 *
 * A run is a sorted chain of references. A new key is a run of one. If its position in runs[] is
 * taken, the two are merged and move on to the next position, like the carry in a binary counter.
 * So the resting run always holds the older keys. Of equal values the older key goes first, which
 * leaves them in key order.
 *
 * With a limit, no run is longer than the limit, and the last position takes only runs of that
 * length. A key that sorts after all of a full run is not collected at all.
 *
 * A reference in a sorted range takes 24 bytes, not 16. The references are linked, so the merge
 * sort needs no second array, can pause anywhere and keeps equal values in key order. */
#include "mvcc/range_sort.h"

#include "base/budget.h"
#include "base/check.h"

#include <stdlib.h>

#define REFS_FIRST 64U
#define RUNS       33
/* Small walks get this part of the memory. A walk is small if so many like it fit there. */
#define SMALL_PART  8
#define SMALL_WALKS 4
/* What counts as one key of the budget: steps that compare numbers, and bytes of values. */
#define STEPS_PER_KEY 8
#define BYTES_PER_KEY 2048
/* Reading the two values of a comparison. */
#define READ_COST 2
/* Compared at a stretch. */
#define BLOCK_BYTES ((size_t)64 << 10)

struct sort_ref {
    uint64_t value; /* what is sorted by; of VALUE its first 8 bytes */
    uint64_t seq;   /* of the change that shows */
    uint32_t next;  /* in its run; 0: the last */
};

struct sort_run {
    uint32_t first, last;
    uint64_t count;
};

struct range_sort {
    struct mvcc_range_pool *pool; /* NULL until it needs one */
    struct list in_line;          /* pool->line, if is_in_line */
    bool is_in_line;
    size_t space_bytes;
    struct sort_ref *refs; /* the first is not used */
    uint32_t cap, used;
    uint32_t free; /* those that were left out, a chain */
    unsigned last_place;
    struct sort_run runs[RUNS];
    struct sort_run carry;
    unsigned place;       /* that the carry goes to */
    struct sort_run made; /* of the two that are being merged */
    size_t compared;      /* bytes of the two values in question that are equal */
    unsigned steps;
    uint64_t matched;
    bool collected; /* only the runs are left to be merged */
};

static struct range_sort *sort_new(const struct mvcc_range_options *options)
{
    struct range_sort *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->used = 1;
    self->last_place = RUNS - 1;
    for (unsigned place = 0; options->limit > 0 && place < RUNS; place++) {
        if (options->limit <= INT64_C(1) << place) {
            self->last_place = place;
            break;
        }
    }
    return self;
}

/* ── Comparing ──────────────────────────────────────────────────────────────────────────────── */

/* It was checked when its key was collected. */
static err sort_value(const struct mvcc_view *view, uint64_t seq, struct bytes *ret_value,
                      struct revlog_fault *fault)
{
    struct mvcc_record record;
    struct wire_kv kv;
    TRY(revlog_peek(view->log, seq, &record, fault));
    TRY(mvcc_kv_decode(record.blob, &kv));
    *ret_value = kv.value;
    return OK;
}

/* *ret_done false: they are equal so far, and the budget is used up. */
static err sort_compare_values(struct mvcc_range *self, const struct mvcc_view *view, uint64_t a,
                               uint64_t b, unsigned *budget, int *ret_order, bool *ret_done)
{
    struct range_sort *sort = self->sort;
    struct bytes value_a, value_b;
    TRY(sort_value(view, a, &value_a, &self->fault));
    TRY(sort_value(view, b, &value_b, &self->fault));
    budget_spend(budget, READ_COST);
    size_t len = value_a.len < value_b.len ? value_a.len : value_b.len;
    int order = 0;
    for (size_t from = sort->compared; order == 0 && sort->compared < len;) {
        if (*budget == 0 && sort->compared > from) {
            *ret_done = false;
            return OK;
        }
        size_t n = len - sort->compared < BLOCK_BYTES ? len - sort->compared : BLOCK_BYTES;
        order = memcmp(value_a.data + sort->compared, value_b.data + sort->compared, n);
        sort->compared += n;
        budget_spend(budget, n / BYTES_PER_KEY);
    }
    *ret_order = order ? order : (value_a.len > value_b.len) - (value_a.len < value_b.len);
    *ret_done = true;
    return OK;
}

/* By their numbers alone: 0 where values may differ further on. */
static int sort_order(const struct mvcc_range *self, const struct sort_ref *a,
                      const struct sort_ref *b)
{
    int order = (a->value > b->value) - (a->value < b->value);
    return self->options.order == MVCC_ORDER_DESCEND ? -order : order;
}

/* Is a given out before b, which is older? */
static err sort_is_before(struct mvcc_range *self, const struct mvcc_view *view,
                          const struct sort_ref *a, const struct sort_ref *b, unsigned *budget,
                          bool *ret_before, bool *ret_done)
{
    int order = sort_order(self, a, b);
    *ret_done = true;
    if (order == 0 && self->options.target == MVCC_TARGET_VALUE) {
        TRY(sort_compare_values(self, view, a->seq, b->seq, budget, &order, ret_done));
        if (self->options.order == MVCC_ORDER_DESCEND)
            order = -order;
    } else if (++self->sort->steps % STEPS_PER_KEY == 0) {
        budget_spend(budget, 1);
    }
    *ret_before = order < 0;
    return OK;
}

/* ── Runs ───────────────────────────────────────────────────────────────────────────────────── */

static void run_join(struct range_sort *self, struct sort_run *run, struct sort_run *more)
{
    if (more->count == 0)
        return;
    if (run->count)
        self->refs[run->last].next = more->first;
    else
        run->first = more->first;
    run->last = more->last;
    run->count += more->count;
    *more = (struct sort_run){0};
}

static void run_move_first(struct range_sort *self, struct sort_run *run, struct sort_run *from)
{
    struct sort_run one = {from->first, from->first, 1};
    from->first = self->refs[one.first].next;
    from->count--;
    self->refs[one.first].next = 0;
    run_join(self, run, &one);
}

static void run_drop(struct range_sort *self, struct sort_run *run)
{
    if (run->count) {
        self->refs[run->last].next = self->free;
        self->free = run->first;
    }
    *run = (struct sort_run){0};
}

/* The carry and the run at its place, into the carry. *ret_done false: the budget is used up. */
static err sort_merge(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                      bool *ret_done)
{
    struct range_sort *sort = self->sort;
    struct sort_run *older = &sort->runs[sort->place], *newer = &sort->carry, *made = &sort->made;
    uint64_t max = self->options.limit > 0 ? (uint64_t)self->options.limit : UINT64_MAX;
    *ret_done = false;
    while (older->count + newer->count > 0 && made->count < max) {
        bool one = older->count == 0 || newer->count == 0;
        if (one && made->count + older->count + newer->count <= max) {
            run_join(sort, made, older->count ? older : newer);
            break;
        }
        if (*budget == 0)
            return OK;
        bool before = older->count == 0, done = true;
        if (!one)
            TRY(sort_is_before(self, view, &sort->refs[newer->first], &sort->refs[older->first],
                               budget, &before, &done));
        else if (++sort->steps % STEPS_PER_KEY == 0)
            budget_spend(budget, 1);
        if (!done)
            return OK;
        sort->compared = 0;
        run_move_first(sort, made, before ? newer : older);
    }
    run_drop(sort, older);
    run_drop(sort, newer);
    *newer = *made;
    *made = (struct sort_run){0};
    *ret_done = true;
    return OK;
}

/* Brings the carry to its place. */
static err sort_settle(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                       bool *ret_done)
{
    struct range_sort *sort = self->sort;
    *ret_done = true;
    while (sort->carry.count + sort->made.count > 0) {
        if (sort->runs[sort->place].count == 0 && sort->made.count == 0) {
            sort->runs[sort->place] = sort->carry;
            sort->carry = (struct sort_run){0};
            return OK;
        }
        TRY(sort_merge(self, view, budget, ret_done));
        if (!*ret_done)
            return OK;
        sort->place += sort->place < sort->last_place;
    }
    return OK;
}

/* ── Collecting ─────────────────────────────────────────────────────────────────────────────── */

void mvcc_sort_budget_init(struct mvcc_sort_budget *self, size_t max_bytes)
{
    *self = (struct mvcc_sort_budget){.lock = PTHREAD_MUTEX_INITIALIZER,
                                      .small.max_bytes = max_bytes / SMALL_PART,
                                      .large.max_bytes = max_bytes - max_bytes / SMALL_PART};
    list_init(&self->small.line);
    list_init(&self->large.line);
}

/* For an older revision, the view's count is only a guess. Either pool bounds the memory. */
static struct mvcc_range_pool *pool_for(const struct mvcc_range *self, const struct mvcc_view *view)
{
    struct mvcc_sort_budget *budget = self->options.space;
    uint64_t keys_max = budget->small.max_bytes / SMALL_WALKS / sizeof(struct sort_ref);
    bool is_small = (self->options.limit > 0 && (uint64_t)self->options.limit <= keys_max) ||
                    mvcc_root_count(view->root, &self->options.span) <= keys_max;
    return is_small ? &budget->small : &budget->large;
}

/* One range may always exceed the shared memory. The others keep theirs and wait until it is
 * done. */
static bool space_take(struct mvcc_range *self, const struct mvcc_view *view, size_t bytes)
{
    struct mvcc_sort_budget *budget = self->options.space;
    struct range_sort *sort = self->sort;
    if (!budget || sort->cap == 0)
        return true;
    if (!sort->pool)
        sort->pool = pool_for(self, view);
    struct mvcc_range_pool *pool = sort->pool;
    pthread_mutex_lock(&budget->lock);
    bool fits = pool->used_bytes + bytes <= pool->max_bytes;
    if (!fits && !sort->is_in_line) {
        sort->is_in_line = true;
        list_push(&pool->line, &sort->in_line);
    }
    bool may_take = fits || pool->line.next == &sort->in_line;
    if (may_take) {
        pool->used_bytes += bytes;
        sort->space_bytes += bytes;
    }
    pthread_mutex_unlock(&budget->lock);
    if (!may_take && self->options.lacked_space)
        *self->options.lacked_space = true;
    return may_take;
}

static bool sort_grow(struct mvcc_range *self, const struct mvcc_view *view)
{
    struct range_sort *sort = self->sort;
    CHECK(sort->cap <= UINT32_MAX / 2);
    uint32_t cap = sort->cap ? sort->cap * 2 : REFS_FIRST;
    if (!space_take(self, view, (cap - sort->cap) * sizeof(sort->refs[0])))
        return false;
    sort->refs = reallocarray(sort->refs, cap, sizeof(sort->refs[0]));
    CHECK(sort->refs);
    sort->cap = cap;
    return true;
}

err range_sort_prepare(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                       bool *ret_ready)
{
    if (!self->sort)
        self->sort = sort_new(&self->options);
    struct range_sort *sort = self->sort;
    TRY(sort_settle(self, view, budget, ret_ready));
    if (*ret_ready && !sort->free && sort->used >= sort->cap)
        *ret_ready = sort_grow(self, view);
    if (!*ret_ready)
        *budget = 0;
    return OK;
}

static err sort_make_ref(struct mvcc_range *self, const struct mvcc_view *view,
                         struct mvcc_state *state, struct sort_ref *ret_ref)
{
    struct sort_ref ref = {.seq = state->seq};
    if (self->options.target == MVCC_TARGET_MOD) {
        ref.value = (uint64_t)state->main;
    } else if (self->options.target == MVCC_TARGET_VALUE) {
        struct mvcc_record record;
        struct wire_kv kv;
        TRY(mvcc_range_read(self, view, state->seq, &record));
        TRY(mvcc_kv_decode(record.blob, &kv));
        for (size_t i = 0; i < 8 && i < kv.value.len; i++)
            ref.value |= (uint64_t)kv.value.data[i] << (56 - 8 * i);
    } else {
        TRY(mvcc_view_fill(view, state, &self->fault));
        ref.value =
            (uint64_t)(self->options.target == MVCC_TARGET_CREATE ? state->create : state->version);
    }
    *ret_ref = ref;
    return OK;
}

/* True if `limit` keys already sort before this one. */
static bool sort_is_beyond(const struct mvcc_range *self, const struct sort_ref *ref)
{
    const struct range_sort *sort = self->sort;
    const struct sort_run *best = &sort->runs[sort->last_place];
    if (self->options.limit <= 0 || best->count < (uint64_t)self->options.limit)
        return false;
    int order = sort_order(self, ref, &sort->refs[best->last]);
    return order > 0 || (order == 0 && self->options.target != MVCC_TARGET_VALUE);
}

err range_sort_add(struct mvcc_range *self, const struct mvcc_view *view, struct mvcc_state *state)
{
    struct range_sort *sort = self->sort;
    struct sort_ref ref;
    TRY(sort_make_ref(self, view, state, &ref));
    sort->matched++;
    if (sort_is_beyond(self, &ref))
        return OK;
    uint32_t at = sort->free;
    if (at)
        sort->free = sort->refs[at].next;
    else
        at = sort->used++;
    sort->refs[at] = ref;
    sort->carry = (struct sort_run){at, at, 1};
    sort->place = 0;
    return OK;
}

/* ── Giving out ─────────────────────────────────────────────────────────────────────────────── */

err range_sort_run(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                   bool *ret_sorted)
{
    struct range_sort *sort = self->sort;
    *ret_sorted = true;
    if (!sort) /* no key was there */
        return OK;
    if (!sort->collected) {
        TRY(sort_settle(self, view, budget, ret_sorted));
        if (!*ret_sorted)
            return OK;
        sort->collected = true;
        sort->place = 0;
    }
    for (; sort->place <= sort->last_place; sort->place++) {
        TRY(sort_merge(self, view, budget, ret_sorted));
        if (!*ret_sorted)
            return OK;
    }
    self->more = sort->matched > sort->carry.count;
    return OK;
}

err range_sort_give(struct mvcc_range *self, const struct mvcc_view *view, unsigned *budget,
                    bool *ret_item)
{
    struct range_sort *sort = self->sort;
    *ret_item = false;
    if (!sort || sort->carry.count == 0)
        return OK;
    --*budget;
    const struct sort_ref *ref = &sort->refs[sort->carry.first];
    TRY(mvcc_view_state_of(view, ref->seq, &self->item, &self->fault));
    sort->carry.first = ref->next;
    sort->carry.count--;
    *ret_item = true;
    return OK;
}

void range_sort_done(struct mvcc_range *self)
{
    struct range_sort *sort = self->sort;
    struct mvcc_sort_budget *budget = self->options.space;
    if (!sort)
        return;
    if (sort->pool) {
        pthread_mutex_lock(&budget->lock);
        sort->pool->used_bytes -= sort->space_bytes;
        if (sort->is_in_line)
            list_remove(&sort->in_line);
        pthread_mutex_unlock(&budget->lock);
    }
    free(sort->refs);
    free(sort);
    self->sort = NULL;
}
