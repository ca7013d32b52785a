#include "etcdctl/key_history.h"

#include "base/array.h"
#include "base/crc.h"
#include "etcdctl/key_pager.h"
#include "tool/key_range.h"
#include "tool/progress.h"
#include "wire/binary.h"

#define VALUE_BYTES_MAX (32 << 20)

static void add(struct key_history *self, struct key_change change)
{
    self->changes = array_grow(self->changes, self->count, &self->cap, sizeof *self->changes);
    self->changes[self->count++] = change;
}

static void add_from_file(void *ctx, const struct snapshot_change *change)
{
    struct key_history *self = ctx;
    if (change->revision <= self->until_revision &&
        key_range_has(bytes_of_field(self->watch.key), bytes_of_field(self->watch.range_end),
                      change->key))
        add(self, (struct key_change){change->key,
                                      {!change->is_deletion, change->value, change->lease,
                                       change->create_revision, change->revision},
                                      change->sub});
}

static void add_from_watch(void *ctx, const Mvccpb__Event *event)
{
    struct key_history *self = ctx;
    struct arena *arena = &self->watch.ctl->arena;
    if (event->kv->mod_revision > self->until_revision)
        return;
    struct key_change change = {.key = arena_copy(arena, bytes_of_field(event->kv->key))};
    self->lacks_previous |= !event->prev_kv;
    if (event->prev_kv) {
        change.after = key_state_of(event->prev_kv);
        self->value_bytes += change.after.value.len;
        change.after.value.data = self->value_bytes <= VALUE_BYTES_MAX
                                      ? arena_copy(arena, change.after.value).data
                                      : NULL;
        add(self, change);
    }
    change.after = key_state_of(event->kv);
    change.after.exists = event->type != MVCCPB__EVENT__EVENT_TYPE__DELETE;
    change.value_crc = crc32c(0, change.after.value);
    change.after.value.data = NULL;
    change.order = (uint32_t)self->count;
    add(self, change);
}

static int by_key_then_age(const void *left, const void *right)
{
    const struct key_change *a = left, *b = right;
    int by_key = bytes_compare(a->key, b->key);
    if (by_key)
        return by_key;
    if (a->after.mod_revision != b->after.mod_revision)
        return a->after.mod_revision < b->after.mod_revision ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

static void sort(struct key_history *self, struct bytes from)
{
    if (self->sorted_count == self->count)
        return;
    qsort(self->changes, self->count, sizeof *self->changes, by_key_then_age);
    self->sorted_count = self->count;
    size_t passed = key_history_seek(self, from);
    self->sorted_count = self->count -= passed;
    memmove(self->changes, self->changes + passed, self->count * sizeof *self->changes);
}

void key_history_init(struct key_history *self, struct key_watch watch, int64_t until_revision)
{
    *self = (struct key_history){.watch = watch, .until_revision = until_revision};
    self->watch.visit = add_from_watch;
    self->watch.ctx = self;
}

void key_history_done(struct key_history *self)
{
    key_watch_done(&self->watch);
    free(self->changes);
    snapshot_file_close(&self->file);
}

int key_history_load(struct key_history *self, const char *path)
{
    struct arena *arena = &self->watch.ctl->arena;
    const char *reason = "it cannot be read";
    progress_step("Reading the snapshot");
    err e = snapshot_file_open(&self->file, path, arena, &reason);
    if (err_ok(e) && self->file.has_digest)
        e = snapshot_file_verify(&self->file, arena, &reason);
    if (err_ok(e))
        e = snapshot_file_span(&self->file, &self->span, &reason);
    if (err_ok(e))
        e = snapshot_file_changes(&self->file, add_from_file, self, &reason);
    sort(self, BYTES_NONE);
    progress_end();
    return e.code ? ctl_fail(CTL_ERROR, "cannot use %s: %s", path, reason) : CTL_OK;
}

int key_history_reach(struct key_history *self, int64_t revision, struct bytes from)
{
    int code = key_watch_reach(&self->watch, revision);
    if (revision >= self->until_revision)
        key_watch_done(&self->watch);
    sort(self, from);
    return code;
}

size_t key_history_seek(const struct key_history *self, struct bytes key)
{
    size_t low = 0, high = self->sorted_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(self->changes[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct key_changes key_history_take(const struct key_history *self, size_t *at, struct bytes key)
{
    size_t first = *at;
    while (*at < self->sorted_count && bytes_equal(self->changes[*at].key, key))
        ++*at;
    return (struct key_changes){*at > first ? &self->changes[first] : NULL, *at - first};
}
