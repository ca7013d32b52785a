#include "etcdctl/undelete.h"

#include "base/array.h"
#include "offline/snapshot_file.h"
#include "wire/binary.h"

/* The changes in the range, up to a revision. */
struct collection {
    struct bytes key, range_end;
    int64_t until_revision;
    struct snapshot_change *changes;
    size_t count, cap;
};

static bool is_in_range(const struct collection *self, struct bytes key)
{
    if (!self->range_end.len)
        return bytes_equal(key, self->key);
    return bytes_compare(key, self->key) >= 0 && (bytes_equal(self->range_end, BYTES_LIT("\0")) ||
                                                  bytes_compare(key, self->range_end) < 0);
}

static void collect(void *ctx, const struct snapshot_change *change)
{
    struct collection *self = ctx;
    if (change->revision > self->until_revision || !is_in_range(self, change->key))
        return;
    self->changes = array_grow(self->changes, self->count, &self->cap, sizeof *self->changes);
    self->changes[self->count++] = *change;
}

/* By key, then by age. A transaction can delete a key and put it again, but not the reverse. */
static int compare_changes(const void *left, const void *right)
{
    const struct snapshot_change *a = left, *b = right;
    int by_key = bytes_compare(a->key, b->key);
    if (by_key)
        return by_key;
    if (a->revision != b->revision)
        return a->revision < b->revision ? -1 : 1;
    return b->is_deletion - a->is_deletion;
}

/* The put to bring back, if `last` is a key's last change; else NULL. */
static const struct snapshot_change *wanted_put(const struct collection *all, size_t last,
                                                int64_t revision)
{
    const struct snapshot_change *change = &all->changes[last];
    if (!revision)
        return change->is_deletion ? NULL : change;
    if (!change->is_deletion || change->revision != revision || last == 0)
        return NULL;
    const struct snapshot_change *before = change - 1;
    return bytes_equal(before->key, change->key) && !before->is_deletion ? before : NULL;
}

static void choose(struct undelete *self, struct collection *all, int64_t revision)
{
    if (all->count)
        qsort(all->changes, all->count, sizeof *all->changes, compare_changes);
    for (size_t i = 0; i < all->count; i++) {
        if (i + 1 < all->count && bytes_equal(all->changes[i].key, all->changes[i + 1].key))
            continue;
        const struct snapshot_change *put = wanted_put(all, i, revision);
        if (put)
            undelete_add(self, (struct undelete_key){put->key, put->value, put->lease});
    }
}

int undelete_load_snapshot(struct undelete *self, const char *path, int64_t revision)
{
    struct snapshot_file file;
    const char *reason = "it cannot be read";
    if (!err_ok(snapshot_file_open(&file, path, &self->ctl->arena, &reason)))
        return ctl_fail(CTL_ERROR, "cannot use %s: %s", path, reason);
    struct collection all = {bytes_of_field(self->key), bytes_of_field(self->range_end),
                             revision ? revision : INT64_MAX};
    err result = file.has_digest ? snapshot_file_verify(&file, &self->ctl->arena, &reason) : OK;
    if (err_ok(result))
        result = snapshot_file_changes(&file, collect, &all, &reason);
    if (err_ok(result))
        choose(self, &all, revision);
    free(all.changes);
    snapshot_file_close(&file);
    return err_ok(result) ? CTL_OK : ctl_fail(CTL_ERROR, "cannot use %s: %s", path, reason);
}
