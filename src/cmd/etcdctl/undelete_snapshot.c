#include "etcdctl/undelete.h"

#include "etcdctl/snapshot_history.h"

/* Takes the changes of one key. */
static void choose_value(struct undelete *self, const struct snapshot_change *changes, size_t count,
                         int64_t first_revision)
{
    int64_t deleted_at = 0;
    if (first_revision) {
        while (count && !changes[count - 1].is_deletion)
            count--;
        if (count < 2 || changes[count - 1].revision < first_revision)
            return;
        deleted_at = changes[--count].revision;
    }
    const struct snapshot_change *put = &changes[count - 1];
    if (!put->is_deletion)
        undelete_add(self,
                     (struct key_edit){put->key, put->value, put->lease, .deleted_at = deleted_at});
}

int undelete_load_snapshot(struct undelete *self, const char *path, struct undelete_span span)
{
    AUTO(snapshot_history_done) struct snapshot_history history;
    int code =
        snapshot_history_load(&history, self->ctl, path, self->key, self->range_end, span.last);
    for (size_t at = 0, count; !code && at < history.count; at += count) {
        count = snapshot_history_run(&history, at);
        /* One revision that deletes a key and puts it again has not removed it. */
        if (span.first != span.last || history.changes[at + count - 1].is_deletion)
            choose_value(self, history.changes + at, count, span.first);
    }
    return code;
}
