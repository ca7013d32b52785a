#include "watch/watch_match.h"

#include "base/hash.h"

/* ── Ranges ─────────────────────────────────────────────────────────────────────────────────── */

/* A number:  1 bit: is an interval | 4 bits: size class | 27 bits: place in the slab */
#define PLACE_BITS       27
#define PLACE_MASK       ((UINT32_C(1) << PLACE_BITS) - 1)
#define CLASSES          (WATCH_RANGE_SLABS / 2)
#define CLASS_STEP_BYTES ((size_t)8)
#define INLINE_BYTES_MAX (CLASSES * CLASS_STEP_BYTES)

struct watch_interval {
    uint32_t left, right, most, walked;
    struct watch_range range;
};

static bool is_interval(uint32_t number)
{
    return number >> PLACE_BITS >= CLASSES;
}

static void *item_at(const struct watch_ranges *self, uint32_t number)
{
    return watch_slab_at(&self->slabs[number >> PLACE_BITS], number & PLACE_MASK);
}

static struct watch_interval *interval_at(const struct watch_ranges *self, uint32_t number)
{
    return item_at(self, number);
}

struct watch_range *watch_ranges_at(const struct watch_ranges *self, uint32_t number)
{
    return is_interval(number) ? &interval_at(self, number)->range : item_at(self, number);
}

/* The allocation that holds the bytes of a long range; NULL for any other. */
static uint8_t *long_bytes(const struct watch_range *self)
{
    uint8_t *bytes = NULL;
    size_t end_len = self->end_len < WATCH_END_OPEN ? self->end_len : 0;
    if (self->key_len + end_len > INLINE_BYTES_MAX)
        memcpy(&bytes, self + 1, sizeof(bytes));
    return bytes;
}

static const uint8_t *range_bytes(const struct watch_range *self)
{
    const uint8_t *bytes = long_bytes(self);
    return bytes ? bytes : (const uint8_t *)(self + 1);
}

struct mvcc_span watch_range_span(const struct watch_range *self)
{
    struct mvcc_span span = {.key = bytes_of(range_bytes(self), self->key_len),
                             .kind = MVCC_SPAN_KEY};
    if (self->end_len == WATCH_END_OPEN) {
        span.kind = MVCC_SPAN_FROM;
    } else if (self->end_len != WATCH_END_NONE) {
        span.kind = MVCC_SPAN_RANGE;
        span.end = bytes_of(range_bytes(self) + self->key_len, self->end_len);
    }
    return span;
}

/* As bytes_compare of the ends; open ones are greatest. */
static int end_compare(const struct watch_range *a, const struct mvcc_span *b)
{
    bool a_open = a->end_len == WATCH_END_OPEN, b_open = b->kind == MVCC_SPAN_FROM;
    if (a_open || b_open)
        return (int)a_open - (int)b_open;
    return bytes_compare(bytes_of(range_bytes(a) + a->key_len, a->end_len), b->end);
}

static int interval_compare(const struct watch_range *a, const struct mvcc_span *b)
{
    int order = bytes_compare(bytes_of(range_bytes(a), a->key_len), b->key);
    return order ? order : end_compare(a, b);
}

static bool ends_above(const struct watch_range *self, struct bytes key)
{
    return self->end_len == WATCH_END_OPEN ||
           bytes_compare(key, bytes_of(range_bytes(self) + self->key_len, self->end_len)) < 0;
}

static size_t stored_end_len(const struct mvcc_span *span)
{
    return span->kind == MVCC_SPAN_RANGE ? span->end.len : 0;
}

static size_t range_cost_bytes(const struct mvcc_span *span)
{
    return sizeof(struct watch_interval) + span->key.len + stored_end_len(span);
}

static uint32_t range_new(struct watch_ranges *self, const struct mvcc_span *span)
{
    size_t end_len = stored_end_len(span);
    size_t len = span->key.len + end_len;
    CHECK(len > 0); /* an empty key has become one zero byte */
    uint32_t class = len > INLINE_BYTES_MAX ? 0 : (uint32_t)((len - 1) / CLASS_STEP_BYTES);
    uint32_t slab = span->kind == MVCC_SPAN_KEY ? class : CLASSES + class;
    uint32_t place = watch_slab_alloc(&self->slabs[slab]);
    CHECK(place <= PLACE_MASK); /* twice WATCHERS_MAX */
    uint32_t number = slab << PLACE_BITS | place;
    struct watch_range *range = watch_ranges_at(self, number);
    range->refs = 1;
    range->key_len = (uint32_t)span->key.len;
    range->end_len = span->kind == MVCC_SPAN_RANGE  ? (uint32_t)end_len
                     : span->kind == MVCC_SPAN_FROM ? WATCH_END_OPEN
                                                    : WATCH_END_NONE;
    uint8_t *bytes = (uint8_t *)(range + 1);
    if (len > INLINE_BYTES_MAX) {
        bytes = malloc(len);
        CHECK(bytes);
        memcpy(range + 1, &bytes, sizeof(bytes));
    }
    memcpy(bytes, span->key.data, span->key.len);
    if (end_len)
        memcpy(bytes + span->key.len, span->end.data, end_len);
    self->bytes += range_cost_bytes(span);
    if (self->interest)
        watch_interest_add(self->interest, span);
    return number;
}

/* ── Keys ───────────────────────────────────────────────────────────────────────────────────── */

static struct bytes key_of(const struct watch_ranges *self, uint32_t number)
{
    const struct watch_range *range = item_at(self, number);
    return bytes_of(range_bytes(range), range->key_len);
}

static uint64_t key_hash(const void *ctx, uint32_t number)
{
    const struct watch_ranges *self = ctx;
    return hash_bytes(self->seed, key_of(self, number));
}

static bool key_is(const void *ctx, uint32_t number, const void *wanted)
{
    return bytes_equal(key_of(ctx, number), *(const struct bytes *)wanted);
}

uint32_t watch_ranges_key(const struct watch_ranges *self, struct bytes key)
{
    return watch_table_find(&self->table, hash_bytes(self->seed, key), key_is, self, &key);
}

static uint32_t key_get(struct watch_ranges *self, const struct mvcc_span *span)
{
    uint32_t number = watch_ranges_key(self, span->key);
    if (number) {
        watch_ranges_at(self, number)->refs++;
        return number;
    }
    number = range_new(self, span);
    watch_table_add(&self->table, number, key_hash, self);
    return number;
}

/* ── Intervals ──────────────────────────────────────────────────────────────────────────────── */

static uint64_t priority(const struct watch_ranges *self, uint32_t number)
{
    return hash_mix(self->seed ^ number, 0xd6e8feb86659fd93ULL);
}

static void node_settle(const struct watch_ranges *self, uint32_t number)
{
    struct watch_interval *node = interval_at(self, number);
    uint32_t most = number;
    uint32_t below[] = {node->left, node->right};
    node->walked = node->range.watchers[WATCH_LIST_WALKED] != 0;
    for (unsigned i = 0; i < 2; i++) {
        if (!below[i])
            continue;
        node->walked += interval_at(self, below[i])->walked;
        uint32_t theirs = interval_at(self, below[i])->most;
        struct mvcc_span span = watch_range_span(watch_ranges_at(self, most));
        if (end_compare(watch_ranges_at(self, theirs), &span) > 0)
            most = theirs;
    }
    node->most = most;
}

static uint32_t rotate(const struct watch_ranges *self, uint32_t number, bool left_up)
{
    struct watch_interval *node = interval_at(self, number);
    uint32_t up = left_up ? node->left : node->right;
    struct watch_interval *child = interval_at(self, up);
    if (left_up) {
        node->left = child->right;
        child->right = number;
    } else {
        node->right = child->left;
        child->left = number;
    }
    node_settle(self, number);
    node_settle(self, up);
    return up;
}

static uint32_t tree_insert(const struct watch_ranges *self, uint32_t at, uint32_t number,
                            const struct mvcc_span *span)
{
    if (!at) {
        node_settle(self, number);
        return number;
    }
    struct watch_interval *node = interval_at(self, at);
    bool left = interval_compare(&node->range, span) > 0;
    if (left)
        node->left = tree_insert(self, node->left, number, span);
    else
        node->right = tree_insert(self, node->right, number, span);
    uint32_t child = left ? node->left : node->right;
    if (priority(self, child) > priority(self, at))
        return rotate(self, at, left);
    node_settle(self, at);
    return at;
}

/* Sinks the node to where it has one child at most, and takes it out. */
static uint32_t tree_sink(const struct watch_ranges *self, uint32_t at)
{
    struct watch_interval *node = interval_at(self, at);
    if (!node->left || !node->right)
        return node->left ? node->left : node->right;
    bool left_up = priority(self, node->left) > priority(self, node->right);
    uint32_t up = rotate(self, at, left_up);
    struct watch_interval *top = interval_at(self, up);
    if (left_up)
        top->right = tree_sink(self, at);
    else
        top->left = tree_sink(self, at);
    node_settle(self, up);
    return up;
}

static uint32_t tree_remove(const struct watch_ranges *self, uint32_t at, uint32_t number,
                            const struct mvcc_span *span)
{
    CHECK(at);
    if (at == number)
        return tree_sink(self, at);
    struct watch_interval *node = interval_at(self, at);
    if (interval_compare(&node->range, span) > 0)
        node->left = tree_remove(self, node->left, number, span);
    else
        node->right = tree_remove(self, node->right, number, span);
    node_settle(self, at);
    return at;
}

static uint32_t interval_get(struct watch_ranges *self, const struct mvcc_span *span)
{
    for (uint32_t at = self->root; at;) {
        struct watch_interval *node = interval_at(self, at);
        int order = interval_compare(&node->range, span);
        if (order == 0) {
            node->range.refs++;
            return at;
        }
        at = order > 0 ? node->left : node->right;
    }
    uint32_t number = range_new(self, span);
    self->root = tree_insert(self, self->root, number, span);
    return number;
}

void watch_ranges_set_first(struct watch_ranges *self, uint32_t number, enum watch_list list,
                            uint32_t watcher)
{
    struct watch_range *range = watch_ranges_at(self, number);
    int by = (watcher != 0) - (range->watchers[list] != 0);
    range->watchers[list] = watcher;
    if (!by || list != WATCH_LIST_WALKED || !is_interval(number))
        return;
    struct mvcc_span span = watch_range_span(range);
    for (uint32_t at = self->root;;) {
        struct watch_interval *node = interval_at(self, at);
        node->walked += (uint32_t)by;
        if (at == number)
            return;
        at = interval_compare(&node->range, &span) > 0 ? node->left : node->right;
    }
}

struct stab {
    enum watch_list list;
    struct bytes key;
    uint32_t *found;
    unsigned count, max;
};

/* Visits the subtree's nodes behind `after` (NULL: all) in order. False: the search is over. */
static bool tree_stab(const struct watch_ranges *self, uint32_t at, const struct mvcc_span *after,
                      struct stab *stab)
{
    bool only_walked = stab->list == WATCH_LIST_WALKED;
    while (at) {
        const struct watch_interval *node = interval_at(self, at);
        const struct watch_range *range = &node->range;
        if ((only_walked && !node->walked) ||
            !ends_above(watch_ranges_at(self, node->most), stab->key))
            break;
        if (!after || interval_compare(range, after) > 0) {
            if (!tree_stab(self, node->left, after, stab) ||
                bytes_compare(bytes_of(range_bytes(range), range->key_len), stab->key) > 0)
                return false; /* what follows begins later still */
            if ((!only_walked || range->watchers[stab->list]) && ends_above(range, stab->key))
                stab->found[stab->count++] = at;
            if (stab->count == stab->max)
                return false;
            after = NULL;
        }
        at = node->right;
    }
    return true;
}

unsigned watch_ranges_stab(const struct watch_ranges *self, enum watch_list list, struct bytes key,
                           uint32_t after, unsigned max, uint32_t *ret_found)
{
    CHECK(max > 0);
    struct stab stab = {.list = list, .key = key, .found = ret_found, .max = max};
    struct mvcc_span span;
    if (after)
        span = watch_range_span(watch_ranges_at(self, after));
    (void)tree_stab(self, self->root, after ? &span : NULL, &stab);
    return stab.count;
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

void watch_ranges_init(struct watch_ranges *self, uint64_t seed, struct watch_interest *interest)
{
    *self = (struct watch_ranges){.seed = seed, .interest = interest};
    for (size_t i = 0; i < CLASSES; i++) {
        size_t capacity = (i + 1) * CLASS_STEP_BYTES;
        watch_slab_init(&self->slabs[i], sizeof(struct watch_range) + capacity);
        watch_slab_init(&self->slabs[CLASSES + i], sizeof(struct watch_interval) + capacity);
    }
}

void watch_ranges_done(struct watch_ranges *self)
{
    for (uint32_t slab = 0; slab < WATCH_RANGE_SLABS; slab++) {
        /* Long ranges are of class 0. A free range has no length. */
        for (uint32_t place = 1; slab % CLASSES == 0 && place < self->slabs[slab].next; place++)
            free(long_bytes(watch_ranges_at(self, slab << PLACE_BITS | place)));
        watch_slab_done(&self->slabs[slab]);
    }
    watch_table_done(&self->table);
    if (self->interest)
        watch_interest_clear(self->interest);
}

uint32_t watch_ranges_get(struct watch_ranges *self, const struct mvcc_span *span)
{
    return span->kind == MVCC_SPAN_KEY ? key_get(self, span) : interval_get(self, span);
}

void watch_ranges_ref(struct watch_ranges *self, uint32_t number)
{
    watch_ranges_at(self, number)->refs++;
}

void watch_ranges_unref(struct watch_ranges *self, uint32_t number)
{
    struct watch_range *range = watch_ranges_at(self, number);
    CHECK(range->refs > 0);
    if (--range->refs > 0)
        return;
    struct mvcc_span span = watch_range_span(range);
    self->bytes -= range_cost_bytes(&span);
    if (self->interest)
        watch_interest_remove(self->interest, &span);
    if (is_interval(number))
        self->root = tree_remove(self, self->root, number, &span);
    else
        watch_table_remove(&self->table, number, key_hash, self);
    free(long_bytes(range));
    watch_slab_free(&self->slabs[number >> PLACE_BITS], number & PLACE_MASK);
}
