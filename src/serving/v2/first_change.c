#include "v2/first_change.h"

#include "mvcc/view.h"

#include <sys/param.h>

/* Deleted ones count too. So many take a fraction of a slice, even if all have changed. */
#define KEYS_MAX 256

struct search {
    const struct mvcc_view *view;
    uint64_t seq; /* before the first revision that counts */
    int64_t revision;
};

static err note_key(struct search *self, const struct mvcc_head *head)
{
    struct revlog_row change;
    if (head->seq <= self->seq)
        return OK;
    TRY(mvcc_view_next_change(self->view, head, self->seq, &change, NULL));
    self->revision = MIN(self->revision, change.main);
    return OK;
}

/* In a key, a NUL follows each directory above. */
static err note_key_and_above(struct search *self, struct bytes key)
{
    struct mvcc_head head;
    unsigned count = 0;
    for (size_t len = 1; len <= key.len; len++) {
        if (len < key.len && key.data[len])
            continue;
        if (++count > KEYS_MAX)
            return ERR_LIMIT;
        if (mvcc_root_find(self->view->root, bytes_of(key.data, len), &head))
            TRY(note_key(self, &head));
    }
    return OK;
}

static err note_range(struct search *self, struct bytes key, struct bytes end)
{
    struct mvcc_cursor at;
    struct mvcc_head head;
    if (mvcc_root_count(self->view->root, &(struct mvcc_span){key, end, MVCC_SPAN_RANGE}) >
        KEYS_MAX)
        return ERR_LIMIT;
    mvcc_cursor_seek(&at, self->view->root, key);
    for (unsigned count = 0; mvcc_cursor_valid(&at) && mvcc_cursor_compare(&at, end) < 0; count++) {
        if (count == KEYS_MAX)
            return ERR_LIMIT;
        mvcc_cursor_head(&at, &head);
        TRY(note_key(self, &head));
        mvcc_cursor_next(&at);
    }
    return OK;
}

err v2_first_change(const struct mvcc_view *view, struct bytes path, bool recursive, int64_t from,
                    struct arena *arena, int64_t *ret_revision)
{
    struct search self = {.view = view, .revision = MAX(from, view->revision + 1)};
    struct bytes key = v2_key(arena, path);
    if (from <= view->revision) {
        if (from > 1)
            TRY(mvcc_view_seq_of(view, from - 1, &self.seq));
        TRY(note_key_and_above(&self, key));
        if (recursive)
            TRY(note_range(&self, key, v2_key_end(arena, key)));
    }
    *ret_revision = self.revision;
    return OK;
}
