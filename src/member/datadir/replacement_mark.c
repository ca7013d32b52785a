#include "datadir/replacement_mark.h"

#include "base/check.h"
#include "io/marker.h"
#include "state/ids.h"
#include "state/member_urls.h"

#include <inttypes.h>

#define MARK_BYTES_MAX ((size_t)256 << 10)

static const char *const step_names[REPLACEMENT_STEPS] = {"doubted", "lost", "cleared", "joined"};

const char *replacement_mark_format(const struct replacement_mark *self, struct arena *arena)
{
    return arena_printf(arena,
                        "step %s\ncluster %" PRIx64 "\nold %" PRIx64 "\nnew %" PRIx64
                        "\nvotes %d\nurls %s\npeers %s\n",
                        step_names[self->step], self->cluster_id, self->old_id, self->new_id,
                        self->votes, text_list_join(self->urls, arena),
                        text_list_join(self->peers, arena));
}

static err take_line(struct bytes *text, const char *key, struct bytes *ret_value)
{
    const uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
    if (!end || !bytes_has_prefix(*text, bytes_str(key)))
        return ERR_SYNTAX;
    size_t len = (size_t)(end - text->data);
    *ret_value = bytes_skip(bytes_of(text->data, len), strlen(key));
    *text = bytes_skip(*text, len + 1);
    return OK;
}

static err take_number(struct bytes *text, const char *key, uint64_t *ret_number)
{
    struct bytes value;
    TRY(take_line(text, key, &value));
    return id_parse(value, ret_number);
}

static err take_urls(struct bytes *text, const char *key, struct arena *arena,
                     struct text_list *ret_urls)
{
    struct bytes value;
    TRY(take_line(text, key, &value));
    return value.len ? member_urls_parse(value, arena, ret_urls) : OK;
}

static err take_all(struct bytes text, struct arena *arena, struct replacement_mark *mark)
{
    struct bytes step;
    uint64_t votes;
    TRY(take_line(&text, "step ", &step));
    while (mark->step < REPLACEMENT_STEPS && !bytes_equal(step, bytes_str(step_names[mark->step])))
        mark->step++;
    TRY(take_number(&text, "cluster ", &mark->cluster_id));
    TRY(take_number(&text, "old ", &mark->old_id));
    TRY(take_number(&text, "new ", &mark->new_id));
    TRY(take_number(&text, "votes ", &votes));
    TRY(take_urls(&text, "urls ", arena, &mark->urls));
    TRY(take_urls(&text, "peers ", arena, &mark->peers));
    mark->votes = votes;
    bool is_whole = mark->step < REPLACEMENT_CLEARED
                        ? !mark->new_id
                        : mark->cluster_id && mark->old_id && mark->new_id && mark->urls.count;
    return is_whole && mark->step < REPLACEMENT_STEPS && votes <= 1 && !text.len ? OK : ERR_SYNTAX;
}

err replacement_mark_parse(struct bytes text, struct arena *arena,
                           struct replacement_mark *ret_mark)
{
    struct replacement_mark mark = {0};
    if (text.len && take_all(text, arena, &mark).code)
        return ERR_CORRUPT;
    *ret_mark = mark;
    return OK;
}

/* ── The file ───────────────────────────────────────────────────────────────────────────────── */

err replacement_mark_read(const struct io_fs *fs, const char *data_dir, struct arena *arena,
                          struct replacement_mark *ret_mark)
{
    const char *dir = arena_printf(arena, "%s/member", data_dir);
    TRY(marker_find(fs, dir, REPLACEMENT_MARK_NAME));
    size_t len = 0;
    uint8_t *text = arena_alloc_bytes(arena, MARK_BYTES_MAX);
    TRY(marker_read(fs, dir, REPLACEMENT_MARK_NAME, text, MARK_BYTES_MAX, &len));
    return replacement_mark_parse(bytes_of(text, len), arena, ret_mark);
}

err replacement_mark_write(const struct io_fs *fs, const char *data_dir,
                           const struct replacement_mark *mark)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    const char *dir = arena_printf(&arena, "%s/member", data_dir), *name = REPLACEMENT_MARK_NAME;
    const struct bytes text = bytes_str(replacement_mark_format(mark, &arena));
    DCHECK(err_ok(replacement_mark_parse(text, &arena, &(struct replacement_mark){0})));
    err e = marker_write(fs, dir, name, text);
    bool may_be_empty = err_is(e, ERR_DISK_FULL) && mark->step < REPLACEMENT_CLEARED;
    return may_be_empty ? marker_write(fs, dir, name, BYTES_NONE) : e;
}

err replacement_mark_remove(const struct io_fs *fs, const char *data_dir)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    return marker_remove(fs, arena_printf(&arena, "%s/member", data_dir), REPLACEMENT_MARK_NAME);
}
