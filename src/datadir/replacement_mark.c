#include "datadir/replacement_mark.h"

#include "state/ids.h"
#include "state/member_urls.h"

#include <inttypes.h>

#define UNFINISHED     REPLACEMENT_MARK_NAME ".tmp"
#define MARK_BYTES_MAX ((size_t)256 << 10)

static const char *const step_names[REPLACEMENT_STEPS] = {"doubted", "cleared", "joined"};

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
    bool is_whole = mark->step == REPLACEMENT_DOUBTED
                        ? !mark->new_id
                        : mark->cluster_id && mark->old_id && mark->new_id && mark->urls.count;
    return is_whole && mark->step < REPLACEMENT_STEPS && votes <= 1 && !text.len ? OK : ERR_SYNTAX;
}

err replacement_mark_parse(struct bytes text, struct arena *arena,
                           struct replacement_mark *ret_mark)
{
    struct replacement_mark mark = {0};
    if (take_all(text, arena, &mark).code)
        return ERR_CORRUPT;
    *ret_mark = mark;
    return OK;
}

/* ── The file ───────────────────────────────────────────────────────────────────────────────── */

static const char *path_in(struct arena *arena, const char *data_dir, const char *name)
{
    return arena_printf(arena, "%s/member/%s", data_dir, name);
}

err replacement_mark_read(const struct io_fs *fs, const char *data_dir, struct arena *arena,
                          struct replacement_mark *ret_mark)
{
    int file;
    size_t len = 0;
    TRY(io_open(fs, IO_CWD, path_in(arena, data_dir, REPLACEMENT_MARK_NAME), IO_READ, 0, &file));
    uint8_t *text = arena_alloc_bytes(arena, MARK_BYTES_MAX);
    err e = io_read(fs, file, text, MARK_BYTES_MAX, 0, &len);
    io_close(fs, file);
    TRY(e);
    return replacement_mark_parse(bytes_of(text, len), arena, ret_mark);
}

static err write_in(const struct io_fs *fs, int dir, const char *text)
{
    int file;
    TRY(io_open(fs, dir, UNFINISHED, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = io_write_bytes(fs, file, bytes_str(text), 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    TRY(e);
    TRY(io_rename(fs, dir, UNFINISHED, dir, REPLACEMENT_MARK_NAME));
    return io_sync_dir(fs, dir);
}

err replacement_mark_write(const struct io_fs *fs, const char *data_dir,
                           const struct replacement_mark *mark)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    int dir;
    TRY(io_open(fs, IO_CWD, arena_printf(&arena, "%s/member", data_dir), IO_READ | IO_DIRECTORY, 0,
                &dir));
    err e = write_in(fs, dir, replacement_mark_format(mark, &arena));
    io_close(fs, dir);
    return e;
}

err replacement_mark_remove(const struct io_fs *fs, const char *data_dir)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    return io_unlink(fs, IO_CWD, path_in(&arena, data_dir, REPLACEMENT_MARK_NAME));
}
