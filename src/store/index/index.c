#include "index/index.h"

#include "base/array.h"
#include "base/check.h"
#include "index/index_head.h"
#include "index/index_retire.h"
#include "index/index_slab.h"
#include "index/index_tree.h"

#include <stdlib.h>

#define LADDER_CAP_FIRST 4
/* Finding a ladder's head costs about as much as so many rows of a sweep. */
#define TRIM_COST 8

/* A root from before a mass deletion. If a node or head is replaced that is old enough to be part
 * of the newest such root, it waits here instead of being retired. That protects the older roots
 * too, because they are released first. */
struct kept_root {
    struct kept_root *next; /* newer */
    uint64_t batch;         /* of its newest nodes */
    uint64_t last_seq;      /* of the deletion */
    struct retire_bag *held;
};

struct mvcc_index {
    struct tree tree;
    struct slab *slab; /* for heads and nodes */
    struct retire_box retired;
    struct head_ladder *ladders; /* of heads in the root being built */
    struct head_ladder *trim_at; /* the next one that mvcc_index_trim looks at */
    uint64_t ladder_bytes;
    uint64_t long_key_bytes;
    struct kept_root *oldest_kept, *newest_kept;
    bool is_shared; /* a root with keys has been published or kept */
};

/* What a retired item is, in its address's lowest bits. */
enum index_item { ITEM_NODE, ITEM_NARROW, ITEM_WIDE, ITEM_LADDER };

static size_t ladder_bytes(const struct head_ladder *ladder)
{
    return sizeof(*ladder) + ladder->cap * sizeof(uint64_t) + ladder->key_bytes;
}

static struct bytes ladder_key(const struct head_ladder *ladder)
{
    return bytes_of(ladder->seqs + ladder->cap, ladder->key_bytes);
}

static void index_drop(void *ctx, uint64_t item)
{
    struct mvcc_index *self = ctx;
    void *object = (void *)(uintptr_t)(item & ~(uint64_t)7);
    switch ((enum index_item)(item & 7)) {
    case ITEM_NODE:
        tree_node_free(&self->tree, object);
        break;
    case ITEM_NARROW:
        slab_give(self->slab, object, sizeof(struct head_narrow));
        break;
    case ITEM_WIDE:
        slab_give(self->slab, object, sizeof(struct head_wide));
        break;
    case ITEM_LADDER:
        self->ladder_bytes -= ladder_bytes(object);
        free(object);
        break;
    }
}

static void index_retire(struct mvcc_index *self, const void *object, enum index_item kind)
{
    retire_add(&self->retired, (uint64_t)(uintptr_t)object | kind);
}

static void index_drop_node(void *ctx, struct tree_node *node)
{
    struct mvcc_index *self = ctx;
    struct kept_root *kept = self->newest_kept;
    if (kept && node->batch <= kept->batch)
        retire_hold(&self->retired, &kept->held, (uint64_t)(uintptr_t)node | ITEM_NODE);
    else
        index_retire(self, node, ITEM_NODE);
}

static void index_closed(void *ctx)
{
    struct mvcc_index *self = ctx;
    slab_free(self->slab);
    free(self);
}

static uint64_t index_kill_word(void *ctx, uint64_t word, struct mvcc_death death);

struct mvcc_index *mvcc_index_new(struct epoch *epoch)
{
    struct mvcc_index *self = calloc(1, sizeof(*self));
    CHECK(self);
    tree_init(&self->tree, index_drop_node, self);
    self->tree.kill_word = index_kill_word;
    self->slab = self->tree.slab = slab_new();
    slab_set_loading(self->slab, true);
    retire_init(&self->retired, epoch, index_drop, index_closed, self);
    return self;
}

static void index_free_word(void *ctx, uint64_t word)
{
    struct mvcc_index *self = ctx;
    if (!(word & HEAD_WIDE)) {
        slab_give(self->slab, word_head(word), sizeof(struct head_narrow));
        return;
    }
    struct head_wide *wide = word_head(word);
    free(wide->ladder);
    slab_give(self->slab, wide, sizeof(struct head_wide));
}

void mvcc_index_free(struct mvcc_index *self)
{
    if (!self)
        return;
    tree_load_done(&self->tree);
    tree_visit(self->tree.root, index_free_word, self);
    tree_done(&self->tree);
    mvcc_index_release(self, UINT64_MAX);
    retire_close(&self->retired);
}

/* ── Ladders ────────────────────────────────────────────────────────────────────────────────── */

static void ladder_link(struct mvcc_index *self, struct head_ladder *ladder)
{
    ladder->prev = NULL;
    ladder->next = self->ladders;
    if (ladder->next)
        ladder->next->prev = ladder;
    self->ladders = ladder;
}

/* The ladder is no longer any head's of the root being built. */
static void ladder_drop(struct mvcc_index *self, struct head_ladder *ladder)
{
    if (self->trim_at == ladder)
        self->trim_at = ladder->next;
    if (ladder->next)
        ladder->next->prev = ladder->prev;
    if (ladder->prev)
        ladder->prev->next = ladder->next;
    else
        self->ladders = ladder->next;
    index_retire(self, ladder, ITEM_LADDER);
}

static struct head_ladder *ladder_new(struct mvcc_index *self, struct bytes key,
                                      const uint64_t *rungs, uint32_t count)
{
    uint32_t cap = LADDER_CAP_FIRST;
    while (cap < count + count / 2)
        cap *= 2;
    struct head_ladder *ladder = malloc(sizeof(*ladder) + cap * sizeof(uint64_t) + key.len);
    CHECK(ladder);
    ladder->cap = cap;
    ladder->key_bytes = (uint32_t)key.len;
    if (rungs)
        memcpy(ladder->seqs, rungs, count * sizeof(uint64_t));
    memcpy(ladder->seqs + cap, key.data, key.len);
    self->ladder_bytes += ladder_bytes(ladder);
    ladder_link(self, ladder);
    return ladder;
}

/* The ladder of a head that follows `old` (NULL: none), cut at the floor, with one more rung where
 * rung != 0. */
static void ladder_follow(struct mvcc_index *self, struct bytes key, const struct head_wide *old,
                          uint64_t floor_seq, uint64_t rung, struct head_wide *head)
{
    struct head_ladder *ladder = old ? old->ladder : NULL;
    uint32_t first = old ? old->rung_first : 0;
    uint32_t count = old ? old->rung_count : 0;
    while (count > 0 && ladder->seqs[first] <= floor_seq) {
        first++;
        count--;
    }
    if (rung) {
        if (!ladder || first + count == ladder->cap) {
            struct head_ladder *grown =
                ladder_new(self, key, ladder ? ladder->seqs + first : NULL, count);
            if (ladder)
                ladder_drop(self, ladder);
            ladder = grown;
            first = 0;
        }
        ladder->seqs[first + count++] = rung;
    } else if (ladder && count == 0) {
        ladder_drop(self, ladder);
        ladder = NULL;
        first = 0;
    }
    head->ladder = ladder;
    head->rung_first = first;
    head->rung_count = count;
}

/* ── Heads ──────────────────────────────────────────────────────────────────────────────────── */

static bool head_fits_narrow(const struct head_wide *wide)
{
    uint64_t high = (uint64_t)wide->main | (uint64_t)wide->create;
    uint64_t low = (uint64_t)wide->version | wide->blob_bytes;
    return wide->lease == 0 && !wide->ladder && high <= UINT64_MAX >> HEAD_LOW_BITS &&
           low <= HEAD_LOW_MAX;
}

/* Makes the head that wide describes, as small as it may be; returns its word. */
static uint64_t head_make(struct mvcc_index *self, const struct head_wide *wide, bool dead)
{
    uint64_t word = dead ? TREE_DEAD : 0;
    if (head_fits_narrow(wide)) {
        struct head_narrow *narrow = slab_take(self->slab, sizeof(struct head_narrow));
        *narrow = (struct head_narrow){
            .seq_steps = wide->seq_steps,
            .main_bytes = (uint64_t)wide->main << HEAD_LOW_BITS | wide->blob_bytes,
            .create_version = (uint64_t)wide->create << HEAD_LOW_BITS | (uint64_t)wide->version,
        };
        return word | (uint64_t)(uintptr_t)narrow;
    }
    struct head_wide *copy = slab_take(self->slab, sizeof(struct head_wide));
    *copy = *wide;
    return word | HEAD_WIDE | (uint64_t)(uintptr_t)copy;
}

static void head_fill(struct head_wide *wide, const struct mvcc_head *head, uint32_t steps)
{
    *wide = (struct head_wide){
        .seq_steps = head->seq << HEAD_STEPS_BITS | steps,
        .main = head->main,
        .create = head->create,
        .version = head->version,
        .lease = head->lease,
        .blob_bytes = head->blob_bytes,
    };
}

static void head_retire(struct mvcc_index *self, uint64_t word)
{
    enum index_item kind = word & HEAD_WIDE ? ITEM_WIDE : ITEM_NARROW;
    struct kept_root *kept = self->newest_kept;
    if (kept && word_seq(word) <= kept->last_seq)
        retire_hold(&self->retired, &kept->held, (uint64_t)(uintptr_t)word_head(word) | kind);
    else if (self->is_shared)
        index_retire(self, word_head(word), kind);
    else /* an import or a replay would otherwise hold a head for each change */
        index_drop(self, (uint64_t)(uintptr_t)word_head(word) | kind);
}

/* The place of a key's word, with no marker above it; NULL if the key is not there. */
static uint64_t *index_place(struct mvcc_index *self, struct bytes key)
{
    bool marked;
    uint64_t *place = tree_place(self->tree.root, key, &marked);
    if (!place || !marked)
        return place;
    tree_unmark(&self->tree, key);
    return tree_place(self->tree.root, key, &marked);
}

static size_t long_bytes(struct bytes key)
{
    return key.len > MVCC_LONG_KEY_BYTES ? key.len : 0;
}

bool mvcc_index_find(const struct mvcc_index *self, struct bytes key, struct mvcc_head *ret_head)
{
    return mvcc_root_find(self->tree.root, key, ret_head);
}

/* Returns NULL, or the key's place if it is there already. */
static uint64_t *index_add(struct mvcc_index *self, struct bytes key, const struct mvcc_head *head)
{
    struct head_wide wide;
    head_fill(&wide, head, 0);
    uint64_t word = head_make(self, &wide, !mvcc_head_is_live(head));
    uint64_t *place = tree_add(&self->tree, key, word);
    if (place)
        index_free_word(self, word);
    else
        self->long_key_bytes += long_bytes(key);
    return place;
}

static void index_update(struct mvcc_index *self, uint64_t *place, struct bytes key,
                         const struct mvcc_head *head, uint64_t floor_seq)
{
    struct head_wide wide;
    uint64_t before = *place;
    struct mvcc_head old;
    head_decode(before, &old);
    CHECK(old.seq < head->seq);
    /* No read goes back past the floor, so the count begins again there. Otherwise every key that
     * is updated for ever would get a ladder, however few versions it has. */
    uint32_t steps = old.seq <= floor_seq ? 1 : old.steps + 1;
    bool rung = steps >= MVCC_LADDER_STEP;
    head_fill(&wide, head, rung ? 0 : steps);
    ladder_follow(self, key, before & HEAD_WIDE ? word_head(before) : NULL, floor_seq,
                  rung ? head->seq : 0, &wide);
    uint64_t word = head_make(self, &wide, !mvcc_head_is_live(head));
    if ((before & TREE_DEAD) == (word & TREE_DEAD))
        tree_swing(place, word);
    else
        tree_set(&self->tree, key, word);
    head_retire(self, before);
}

void mvcc_index_put(struct mvcc_index *self, struct bytes key, const struct mvcc_head *head,
                    uint64_t floor_seq)
{
    CHECK(key.len <= MVCC_KEY_BYTES_MAX && head->seq < UINT64_C(1) << 48);
    uint64_t *place = index_place(self, key);
    if (place)
        index_update(self, place, key, head, floor_seq);
    else
        (void)index_add(self, key, head);
}

struct mvcc_head mvcc_index_exchange(struct mvcc_index *self, struct bytes key,
                                     const struct mvcc_head *head)
{
    CHECK(key.len <= MVCC_KEY_BYTES_MAX && head->seq < UINT64_C(1) << 48);
    struct mvcc_head old = {0};
    uint64_t *place = index_add(self, key, head);
    if (place) {
        head_decode(*place, &old);
        old.rungs = NULL;
        old.rung_count = 0;
        index_update(self, place, key, head, 0);
    }
    return old;
}

bool mvcc_index_remove(struct mvcc_index *self, struct bytes key)
{
    const uint64_t *place = index_place(self, key);
    if (!place)
        return false;
    uint64_t word = *place;
    if (word & HEAD_WIDE) {
        struct head_wide *wide = word_head(word);
        if (wide->ladder)
            ladder_drop(self, wide->ladder);
    }
    self->long_key_bytes -= long_bytes(key);
    tree_remove(&self->tree, key);
    head_retire(self, word);
    return true;
}

void mvcc_index_load(struct mvcc_index *self, struct bytes key, const struct mvcc_head *head)
{
    CHECK(key.len <= MVCC_KEY_BYTES_MAX && head->seq < UINT64_C(1) << 48);
    struct head_wide wide;
    head_fill(&wide, head, head->steps < HEAD_STEPS_MAX ? head->steps : HEAD_STEPS_MAX);
    if (head->rung_count > 0) {
        wide.ladder = ladder_new(self, key, head->rungs, head->rung_count);
        wide.rung_count = head->rung_count;
    }
    self->long_key_bytes += long_bytes(key);
    tree_load(&self->tree, key, head_make(self, &wide, !mvcc_head_is_live(head)));
}

void mvcc_index_load_done(struct mvcc_index *self)
{
    tree_load_done(&self->tree);
}

static void ladder_extend(struct mvcc_index *self, struct head_wide *head,
                          uint64_t (*prev_of)(void *ctx, uint64_t seq), void *ctx)
{
    struct head_ladder *old = head->ladder;
    const uint64_t *known = old->seqs + head->rung_first;
    uint64_t *older = NULL, seq = known[0];
    size_t cap = 0;
    uint32_t count = 0;
    for (uint64_t steps = 1; (seq = prev_of(ctx, seq)) != 0; steps++) {
        if (steps % MVCC_LADDER_STEP == 0) {
            older = array_grow(older, count, &cap, sizeof(older[0]));
            older[count++] = seq;
        }
    }
    head->ladder = ladder_new(self, ladder_key(old), NULL, count + head->rung_count);
    for (uint32_t i = 0; i < count; i++)
        head->ladder->seqs[i] = older[count - 1 - i];
    memcpy(head->ladder->seqs + count, known, head->rung_count * sizeof(known[0]));
    head->rung_first = 0;
    head->rung_count += count;
    ladder_drop(self, old);
    free(older);
}

void mvcc_index_extend_ladders(struct mvcc_index *self, uint32_t rungs_min,
                               uint64_t (*prev_of)(void *ctx, uint64_t seq), void *ctx)
{
    CHECK(!self->is_shared && rungs_min > 0);
    for (struct head_ladder *ladder = self->ladders, *next; ladder; ladder = next) {
        next = ladder->next;
        if (ladder->cap < rungs_min)
            continue;
        const uint64_t *place = index_place(self, ladder_key(ladder));
        CHECK(place && *place & HEAD_WIDE);
        struct head_wide *head = word_head(*place);
        if (head->rung_count >= rungs_min)
            ladder_extend(self, head, prev_of, ctx);
    }
}

bool mvcc_index_trim(struct mvcc_index *self, uint64_t floor_seq, bool restart, unsigned *budget)
{
    if (restart)
        self->trim_at = self->ladders;
    while (self->trim_at && *budget > 0) {
        struct head_ladder *ladder = self->trim_at;
        self->trim_at = ladder->next;
        *budget -= *budget < TRIM_COST ? *budget : TRIM_COST;
        struct bytes key = ladder_key(ladder);
        uint64_t *place = index_place(self, key);
        CHECK(place && *place & HEAD_WIDE);
        uint64_t before = *place;
        const struct head_wide *old = word_head(before);
        CHECK(old->ladder == ladder);
        if (old->rung_count > 0 && ladder->seqs[old->rung_first + old->rung_count - 1] > floor_seq)
            continue;
        struct head_wide wide = *old;
        wide.ladder = NULL;
        wide.rung_first = wide.rung_count = 0;
        tree_swing(place, head_make(self, &wide, before & TREE_DEAD));
        ladder_drop(self, ladder);
        head_retire(self, before);
    }
    return !self->trim_at;
}

/* ── Mass deletion ──────────────────────────────────────────────────────────────────────────── */

static uint64_t index_kill_word(void *ctx, uint64_t word, struct mvcc_death death)
{
    struct mvcc_index *self = ctx;
    struct mvcc_head head;
    struct head_wide wide;
    head_decode(word, &head);
    head_kill(&head, death);
    head_fill(&wide, &head, head.steps);
    if (word & HEAD_WIDE) {
        const struct head_wide *old = word_head(word);
        wide.ladder = old->ladder;
        wide.rung_first = old->rung_first;
        wide.rung_count = old->rung_count;
    }
    head_retire(self, word);
    return head_make(self, &wide, true);
}

const struct tree_node *mvcc_index_kill(struct mvcc_index *self, uint64_t rank, uint64_t count,
                                        struct mvcc_death first)
{
    CHECK(count > 0 && first.seq > 0 && first.seq + count <= UINT64_C(1) << 48);
    struct kept_root *kept = malloc(sizeof(*kept));
    CHECK(kept);
    *kept = (struct kept_root){.batch = self->tree.batch, .last_seq = first.seq + count - 1};
    if (self->newest_kept)
        self->newest_kept->next = kept;
    else
        self->oldest_kept = kept;
    self->newest_kept = kept;
    self->is_shared = true;
    const struct tree_node *before = self->tree.root;
    tree_seal(&self->tree);
    tree_mark_dead(&self->tree, rank, count, first);
    return before;
}

void mvcc_index_release(struct mvcc_index *self, uint64_t seq)
{
    while (self->oldest_kept && self->oldest_kept->last_seq < seq) {
        struct kept_root *kept = self->oldest_kept;
        self->oldest_kept = kept->next;
        retire_add_held(&self->retired, kept->held);
        free(kept);
    }
    if (!self->oldest_kept)
        self->newest_kept = NULL;
}

/* ── Batches ────────────────────────────────────────────────────────────────────────────────── */

const struct tree_node *mvcc_index_root(const struct mvcc_index *self)
{
    return self->tree.root;
}

const struct tree_node *mvcc_index_publish(struct mvcc_index *self)
{
    if (self->tree.root) /* loading is over: from now on clients would wait for the kernel */
        slab_set_loading(self->slab, false);
    self->is_shared |= self->tree.root != NULL;
    tree_seal(&self->tree);
    retire_seal(&self->retired);
    return self->tree.root;
}

void mvcc_index_retire(struct mvcc_index *self)
{
    retire_flush(&self->retired);
}

uint64_t mvcc_index_bytes(const struct mvcc_index *self)
{
    return slab_used_bytes(self->slab) + self->ladder_bytes;
}

uint64_t mvcc_index_long_key_bytes(const struct mvcc_index *self)
{
    return self->long_key_bytes;
}
