#include "mvcc/view_pin.h"

#include "base/check.h"

#include <stdlib.h>

/* No seq (record.h: 48 bits). */
#define PIN_BROKEN UINT64_MAX

struct mvcc_pin_name {
    struct list node; /* in mvcc_pins.names */
    struct mvcc_pin_slot *slot;
    struct mvcc_reader reader;
    bool is_shared;
};

void mvcc_pins_init(struct mvcc_pins *self)
{
    CHECK(pthread_mutex_init(&self->names_lock, NULL) == 0);
    list_init(&self->names);
    atomic_init(&self->count, 0);
    atomic_init(&self->free, 0);
    atomic_init(&self->wanted_seq, 0);
    atomic_init(&self->awaited_seq, 0);
    for (unsigned i = 0; i < MVCC_PIN_BLOCKS; i++)
        atomic_init(&self->blocks[i], NULL);
}

void mvcc_pins_done(struct mvcc_pins *self)
{
    LIST_FOREACH_SAFE (node, after, &self->names)
        free(LIST_ENTRY(node, struct mvcc_pin_name, node));
    pthread_mutex_destroy(&self->names_lock);
    for (unsigned i = 0; i < MVCC_PIN_BLOCKS; i++)
        free(atomic_load(&self->blocks[i]));
}

/* ── Free slots: a stack ────────────────────────────────────────────────────────────────────────
 * The count in its head's upper half keeps a thread that was stopped between its look at the head
 * and its exchange from putting back a head that was taken and given back meanwhile. */

static struct mvcc_pin_slot *slot_of(struct mvcc_pins *self, uint32_t number)
{
    /* Block b begins at (2^b - 1) blocks of the first one's size. */
    uint32_t at = number - 1;
    unsigned block = 31 - (unsigned)__builtin_clz(at / MVCC_PIN_BLOCK_SLOTS + 1);
    return atomic_load(&self->blocks[block]) + (at - MVCC_PIN_BLOCK_SLOTS * ((1U << block) - 1));
}

/* Slots that are linked from first to last. */
static void free_push(struct mvcc_pins *self, const struct mvcc_pin_slot *first,
                      struct mvcc_pin_slot *last)
{
    uint64_t head = atomic_load(&self->free), next;
    do {
        atomic_store_explicit(&last->next_free, (uint32_t)head, memory_order_relaxed);
        next = ((head >> 32) + 1) << 32 | first->number;
    } while (!atomic_compare_exchange_weak(&self->free, &head, next));
}

static struct mvcc_pin_slot *free_pop(struct mvcc_pins *self)
{
    uint64_t head = atomic_load(&self->free), next;
    struct mvcc_pin_slot *slot;
    do {
        if ((uint32_t)head == 0)
            return NULL;
        slot = slot_of(self, (uint32_t)head);
        next = ((head >> 32) + 1) << 32 | atomic_load(&slot->next_free);
    } while (!atomic_compare_exchange_weak(&self->free, &head, next));
    return slot;
}

/* Several threads may come here at once: each adds a block, or finds that another has. */
static void grow(struct mvcc_pins *self)
{
    unsigned block = 0;
    while (atomic_load(&self->blocks[block]))
        CHECK(++block < MVCC_PIN_BLOCKS); /* a thousand million requests are open */
    uint32_t count = MVCC_PIN_BLOCK_SLOTS << block;
    uint32_t first = MVCC_PIN_BLOCK_SLOTS * ((1U << block) - 1) + 1;
    struct mvcc_pin_slot *slots = calloc(count, sizeof(*slots));
    CHECK(slots);
    for (uint32_t i = 0; i < count; i++) {
        slots[i].number = first + i;
        atomic_init(&slots[i].next_free, first + i + 1);
    }
    struct mvcc_pin_slot *none = NULL;
    if (atomic_compare_exchange_strong(&self->blocks[block], &none, slots))
        free_push(self, &slots[0], &slots[count - 1]);
    else
        free(slots);
}

/* ── Names ──────────────────────────────────────────────────────────────────────────────────── */

static void name_set(struct mvcc_pins *self, struct mvcc_pin_slot *slot,
                     const struct mvcc_reader *reader, bool is_shared)
{
    if (!slot || (!slot->name && !reader))
        return;
    struct mvcc_pin_name *old = slot->name, *name = NULL;
    if (reader) {
        name = malloc(sizeof(*name));
        CHECK(name);
        *name = (struct mvcc_pin_name){.slot = slot, .reader = *reader, .is_shared = is_shared};
    }
    pthread_mutex_lock(&self->names_lock);
    if (old)
        list_remove(&old->node);
    if (name)
        list_push(&self->names, &name->node);
    pthread_mutex_unlock(&self->names_lock);
    slot->name = name;
    free(old);
}

void mvcc_pin_name(struct mvcc_pins *self, struct mvcc_pin *pin, const struct mvcc_reader *reader)
{
    name_set(self, pin->slot, reader, false);
}

void mvcc_pin_name_shared(struct mvcc_pins *self, struct mvcc_pin *pin,
                          const struct mvcc_reader *reader)
{
    name_set(self, pin->slot, reader, true);
}

unsigned mvcc_pins_readers(struct mvcc_pins *self, uint64_t seq,
                           struct mvcc_reader ret_readers[MVCC_PIN_READERS_MAX])
{
    struct {
        uint64_t seq;
        const struct mvcc_reader *reader;
    } oldest[MVCC_PIN_READERS_MAX + 1]; /* the last place takes what falls out */
    unsigned count = 0;
    pthread_mutex_lock(&self->names_lock);
    LIST_FOREACH (node, &self->names) {
        const struct mvcc_pin_name *name = LIST_ENTRY(node, struct mvcc_pin_name, node);
        uint64_t pinned = atomic_load(&name->slot->seq);
        if (pinned >= seq)
            continue;
        unsigned at = count < MVCC_PIN_READERS_MAX ? count : MVCC_PIN_READERS_MAX;
        for (; at > 0 && oldest[at - 1].seq > pinned; at--)
            oldest[at] = oldest[at - 1];
        oldest[at].seq = pinned;
        oldest[at].reader = &name->reader;
        count++;
    }
    for (unsigned i = 0; i < count && i < MVCC_PIN_READERS_MAX; i++)
        ret_readers[i] = *oldest[i].reader;
    pthread_mutex_unlock(&self->names_lock);
    return count;
}

bool mvcc_pins_snapshot_is_in_way(struct mvcc_pins *self)
{
    uint64_t wanted = atomic_load_explicit(&self->wanted_seq, memory_order_relaxed);
    bool found = false;
    pthread_mutex_lock(&self->names_lock);
    LIST_FOREACH (node, &self->names) {
        const struct mvcc_pin_name *name = LIST_ENTRY(node, struct mvcc_pin_name, node);
        found |= name->reader.is_snapshot && atomic_load(&name->slot->seq) < wanted;
    }
    pthread_mutex_unlock(&self->names_lock);
    return found;
}

void mvcc_pins_cancel(struct mvcc_pins *self, uint64_t seq)
{
    pthread_mutex_lock(&self->names_lock);
    LIST_FOREACH (node, &self->names) {
        const struct mvcc_pin_name *name = LIST_ENTRY(node, struct mvcc_pin_name, node);
        uint64_t pinned = atomic_load(&name->slot->seq);
        if (pinned < seq && !name->is_shared)
            (void)atomic_compare_exchange_strong(&name->slot->seq, &pinned, PIN_BROKEN);
    }
    pthread_mutex_unlock(&self->names_lock);
}

/* ── Pins ───────────────────────────────────────────────────────────────────────────────────── */

void mvcc_pin_take(struct mvcc_pins *self, uint64_t seq, uint64_t now_ms, struct mvcc_pin *ret_pin)
{
    if (seq == 0) {
        *ret_pin = (struct mvcc_pin){0};
        return;
    }
    struct mvcc_pin_slot *slot;
    while (!(slot = free_pop(self)))
        grow(self);
    atomic_fetch_add(&self->count, 1);
    atomic_store_explicit(&slot->seen_ms, now_ms, memory_order_relaxed);
    atomic_store(&slot->seq, seq);
    *ret_pin = (struct mvcc_pin){slot, seq};
}

err mvcc_pin_touch(struct mvcc_pin *self, uint64_t now_ms)
{
    if (!self->slot)
        return OK;
    atomic_store(&self->slot->seen_ms, now_ms);
    return atomic_load(&self->slot->seq) == self->seq ? OK : ERR_TIMEOUT;
}

err mvcc_pin_move(struct mvcc_pin *self, uint64_t seq, uint64_t now_ms)
{
    CHECK(self->slot && seq > 0);
    uint64_t before = self->seq;
    atomic_store(&self->slot->seen_ms, now_ms);
    if (!atomic_compare_exchange_strong(&self->slot->seq, &before, seq))
        return ERR_TIMEOUT;
    self->seq = seq;
    return OK;
}

void mvcc_pin_drop(struct mvcc_pins *self, struct mvcc_pin *pin)
{
    if (!pin->slot)
        return;
    name_set(self, pin->slot, NULL, false);
    atomic_store(&pin->slot->seq, 0);
    free_push(self, pin->slot, pin->slot);
    atomic_fetch_sub(&self->count, 1);
    *pin = (struct mvcc_pin){0};
}

unsigned mvcc_pins_count(const struct mvcc_pins *self)
{
    return atomic_load_explicit(&self->count, memory_order_relaxed);
}

uint64_t mvcc_pins_oldest(const struct mvcc_pins *self)
{
    uint64_t oldest = UINT64_MAX;
    if (atomic_load(&self->count) == 0)
        return oldest;
    const struct mvcc_pin_slot *slots;
    for (unsigned b = 0; b < MVCC_PIN_BLOCKS && (slots = atomic_load(&self->blocks[b])); b++) {
        for (uint32_t i = 0; i < MVCC_PIN_BLOCK_SLOTS << b; i++) {
            uint64_t seq = atomic_load(&slots[i].seq);
            if (seq != 0 && seq < oldest)
                oldest = seq;
        }
    }
    return oldest;
}

void mvcc_pins_want(struct mvcc_pins *self, uint64_t seq)
{
    atomic_store_explicit(&self->wanted_seq, seq, memory_order_relaxed);
}

static bool is_idle(const struct mvcc_pin_slot *slot, uint64_t now_ms)
{
    uint64_t seen_ms = atomic_load(&slot->seen_ms);
    return now_ms >= seen_ms && now_ms - seen_ms >= MVCC_PIN_IDLE_MS_MAX;
}

unsigned mvcc_pins_expire(struct mvcc_pins *self, uint64_t now_ms)
{
    unsigned broken = 0;
    uint64_t wanted = atomic_load_explicit(&self->wanted_seq, memory_order_relaxed);
    if (wanted == 0 || atomic_load(&self->count) == 0)
        return 0;
    struct mvcc_pin_slot *slots;
    for (unsigned b = 0; b < MVCC_PIN_BLOCKS && (slots = atomic_load(&self->blocks[b])); b++) {
        for (uint32_t i = 0; i < MVCC_PIN_BLOCK_SLOTS << b; i++) {
            uint64_t seq = atomic_load(&slots[i].seq);
            if (seq != 0 && seq < wanted && is_idle(&slots[i], now_ms))
                broken += atomic_compare_exchange_strong(&slots[i].seq, &seq, PIN_BROKEN);
        }
    }
    return broken;
}
