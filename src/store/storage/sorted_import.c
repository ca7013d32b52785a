#include "storage/sorted_import.h"

#include "base/array.h"
#include "base/budget.h"
#include "base/check.h"
#include "storage/sorter.h"

#include <stdio.h>
#include <stdlib.h>

#define RUN_BYTES       ((size_t)2 << 20)
#define PREV_UNREPORTED UINT64_MAX

/* The value of an item of by_key. */
struct noted_change {
    uint64_t seq, prev;
    int64_t main, create, version, lease;
    uint64_t blob_bytes;
};

struct sorted_import {
    struct mvcc_store *store;
    struct sorter *by_key;
    struct sorter *by_seq; /* big-endian seq ─> prev << 1 | whether that is a put */
    uint64_t noted_count;
    struct checkpoint_source source;
    const struct checkpoint_source *rest;
    uint64_t *rungs; /* of the head that is being written */
    size_t rung_cap;
    err outcome;
};

static struct noted_change change_of(const struct sorter_item *item)
{
    struct noted_change change;
    CHECK(item->value.len == sizeof(change));
    memcpy(&change, item->value.data, sizeof(change));
    return change;
}

/* ── Records ────────────────────────────────────────────────────────────────────────────────── */

static err note(struct sorted_import *self, const struct mvcc_import *change, uint64_t seq,
                uint64_t prev)
{
    struct bytes key;
    struct mvcc_head head;
    if (!mvcc_import_has_key(change))
        return OK;
    TRY(mvcc_import_head(change, &key, &head));
    struct noted_change noted = {seq,          prev,       head.main,      head.create,
                                 head.version, head.lease, head.blob_bytes};
    return sorter_add(self->by_key, (struct sorter_item){key, bytes_of(&noted, sizeof(noted))});
}

err sorted_import_note(void *ctx, const struct mvcc_import *change)
{
    struct sorted_import *self = ctx;
    return note(self, change, mvcc_store_seq(self->store) + ++self->noted_count, PREV_UNREPORTED);
}

err sorted_import_append_linked(void *ctx, const struct mvcc_import *change, uint64_t prev,
                                bool birth)
{
    struct sorted_import *self = ctx;
    if (!mvcc_import_has_key(change) && (prev || birth))
        return ERR_CORRUPT;
    TRY(note(self, change, mvcc_store_seq(self->store) + 1, prev));
    return mvcc_store_import_record(self->store, change, prev, birth);
}

err sorted_import_link(struct sorted_import *self, const atomic_bool *given_up)
{
    struct bytes key = BYTES_NONE;
    uint8_t seq[8], before[8];
    TRY(sorter_rewind(self->by_key));
    for (const struct sorter_item *item; (item = sorter_peek(self->by_key));) {
        struct noted_change change = change_of(item);
        bytes_put_be64(seq, change.seq);
        if (bytes_equal(item->key, key))
            TRY(sorter_add(self->by_seq, (struct sorter_item){{seq, 8}, {before, 8}}));
        key = item->key;
        bytes_put_be64(before, change.seq << 1 | (change.version != 0));
        TRY(sorter_next(self->by_key));
        if (given_up && atomic_load_explicit(given_up, memory_order_relaxed))
            return ERR_CANCELED;
    }
    return sorter_rewind(self->by_seq);
}

err sorted_import_append(void *ctx, const struct mvcc_import *change)
{
    struct sorted_import *self = ctx;
    const struct sorter_item *link = sorter_peek(self->by_seq);
    struct bytes key;
    struct mvcc_head head = {0};
    uint64_t before = 0;
    if (mvcc_import_has_key(change))
        TRY(mvcc_import_head(change, &key, &head));
    if (link && bytes_get_be64(link->key.data) == mvcc_store_seq(self->store) + 1) {
        before = bytes_get_be64(link->value.data);
        TRY(sorter_next(self->by_seq));
    }
    self->noted_count--;
    return mvcc_store_import_record(self->store, change, before >> 1,
                                    mvcc_import_is_birth(&head, before & 1));
}

/* ── Heads ──────────────────────────────────────────────────────────────────────────────────── */

/* Takes all changes of the next key, and makes the head that mvcc_index_put would have left. */
static err head_take(struct sorted_import *self, struct checkpoint_head *ret_head)
{
    const struct sorter_item *item = sorter_peek(self->by_key);
    struct bytes key = item->key;
    struct noted_change last = {0};
    uint32_t rung_count = 0;
    uint64_t count = 0;
    do {
        uint64_t before = last.seq;
        last = change_of(item);
        if (last.prev == 0) /* the key had left the sender's index */
            count = rung_count = 0;
        else if (last.prev != PREV_UNREPORTED && last.prev != before)
            return ERR_CORRUPT;
        if (count > 0 && count % MVCC_LADDER_STEP == 0) {
            self->rungs =
                array_grow(self->rungs, rung_count, &self->rung_cap, sizeof(self->rungs[0]));
            self->rungs[rung_count++] = last.seq;
        }
        count++;
        TRY(sorter_next(self->by_key));
        item = sorter_peek(self->by_key);
    } while (item && bytes_equal(item->key, key));
    *ret_head = (struct checkpoint_head){
        .key = key,
        .seq = last.seq,
        .main = last.main,
        .create = last.create,
        .version = last.version,
        .lease = last.lease,
        .blob_bytes = (uint32_t)last.blob_bytes,
        .steps = (uint32_t)((count - 1) % MVCC_LADDER_STEP),
        .rung_count = rung_count,
        .rungs = self->rungs,
    };
    return OK;
}

static bool source_begin(void *ctx, struct epoch_slot *slot, struct checkpoint_info *ret_info)
{
    struct sorted_import *self = ctx;
    if (!self->rest->begin(self->rest->ctx, slot, ret_info))
        return false;
    if (err_ok(self->outcome))
        self->outcome = sorter_rewind(self->by_key);
    return true;
}

static bool source_fill(void *ctx, struct epoch_slot *slot, struct checkpoint_writer *writer,
                        unsigned max)
{
    struct sorted_import *self = ctx;
    while (max > 0 && err_ok(self->outcome) && sorter_peek(self->by_key)) {
        struct checkpoint_head head;
        self->outcome = head_take(self, &head);
        if (self->outcome.code)
            break;
        checkpoint_writer_head(writer, &head);
        budget_spend(&max, 1 + head.key.len / CHECKPOINT_ITEM_BYTES);
    }
    return max == 0 || self->rest->fill(self->rest->ctx, slot, writer, max);
}

const struct checkpoint_source *sorted_import_source(struct sorted_import *self)
{
    return &self->source;
}

err sorted_import_outcome(const struct sorted_import *self)
{
    /* The two passes have read different bytes. */
    if (self->noted_count || sorter_peek(self->by_seq))
        return ERR_IO;
    return self->outcome;
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

static struct sorter *sorter_in(const struct io_fs *fs, const char *dir, const char *name)
{
    char *path;
    CHECK(asprintf(&path, "%s/%s", dir, name) > 0);
    struct sorter *sorter = sorter_new(fs, path, RUN_BYTES);
    free(path);
    return sorter;
}

struct sorted_import *sorted_import_new(const struct io_fs *fs, const char *dir,
                                        struct mvcc_store *store,
                                        const struct checkpoint_source *rest)
{
    struct sorted_import *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct sorted_import){
        .store = store,
        .by_key = sorter_in(fs, dir, "by-key.tmp"),
        .by_seq = sorter_in(fs, dir, "by-seq.tmp"),
        .source = {self, source_begin, source_fill},
        .rest = rest,
    };
    return self;
}

void sorted_import_free(struct sorted_import *self)
{
    if (!self)
        return;
    sorter_free(self->by_key);
    sorter_free(self->by_seq);
    free(self->rungs);
    free(self);
}
