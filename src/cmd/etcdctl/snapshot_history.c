#include "etcdctl/snapshot_history.h"

#include "base/array.h"
#include "tool/key_range.h"
#include "wire/binary.h"

static void collect(void *ctx, const struct snapshot_change *change)
{
    struct snapshot_history *self = ctx;
    if (change->revision > self->until_revision ||
        !key_range_has(self->key, self->range_end, change->key))
        return;
    self->changes = array_grow(self->changes, self->count, &self->cap, sizeof *self->changes);
    self->changes[self->count++] = *change;
}

/* By key, then by age. */
static int compare_changes(const void *left, const void *right)
{
    const struct snapshot_change *a = left, *b = right;
    int by_key = bytes_compare(a->key, b->key);
    if (by_key)
        return by_key;
    if (a->revision != b->revision)
        return a->revision < b->revision ? -1 : 1;
    return (a->sub > b->sub) - (a->sub < b->sub);
}

int snapshot_history_load(struct snapshot_history *self, struct ctl *ctl, const char *path,
                          ProtobufCBinaryData key, ProtobufCBinaryData range_end,
                          int64_t until_revision)
{
    const char *reason = "it cannot be read";
    *self = (struct snapshot_history){.key = bytes_of_field(key),
                                      .range_end = bytes_of_field(range_end),
                                      .until_revision = until_revision};
    err e = snapshot_file_open(&self->file, path, &ctl->arena, &reason);
    if (err_ok(e) && self->file.has_digest)
        e = snapshot_file_verify(&self->file, &ctl->arena, &reason);
    if (err_ok(e))
        e = snapshot_file_span(&self->file, &self->span, &reason);
    if (err_ok(e))
        e = snapshot_file_changes(&self->file, collect, self, &reason);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot use %s: %s", path, reason);
    if (self->count)
        qsort(self->changes, self->count, sizeof *self->changes, compare_changes);
    return CTL_OK;
}

void snapshot_history_done(struct snapshot_history *self)
{
    free(self->changes);
    snapshot_file_close(&self->file);
}

size_t snapshot_history_run(const struct snapshot_history *self, size_t first)
{
    size_t end = first + 1;
    while (end < self->count && bytes_equal(self->changes[end].key, self->changes[first].key))
        end++;
    return end - first;
}
