#include "storage/origin_mark.h"

#include "base/check.h"
#include "base/crc.h"
#include "io/marker.h"
#include "state/ids.h"

#include <inttypes.h>
#include <stdio.h>

#define ORIGIN_NAME  "origin"
#define HISTORY_NAME "history"
#define AHEAD_NAME   "peers-ahead"
#define ID_DIGITS    16
#define CRC_BYTES    10 /* a space, 8 digits, a newline */
#define LINE_BYTES   (ID_DIGITS + 1 + HISTORY_TEXT_BYTES + CRC_BYTES + 1)

struct line {
    uint64_t log_id;
    struct bytes text; /* in `bytes` */
    char bytes[LINE_BYTES - 1];
};

static struct bytes line_of(uint64_t log_id, struct bytes text, char line[LINE_BYTES])
{
    int n = snprintf(line, LINE_BYTES, "%016" PRIx64 " %.*s", log_id, (int)text.len,
                     (const char *)text.data);
    CHECK(n > 0 && n + CRC_BYTES < LINE_BYTES);
    (void)snprintf(line + n, CRC_BYTES + 1, " %08" PRIx32 "\n", crc32c(0, bytes_str(line)));
    return bytes_str(line);
}

static err line_read(struct line *self, const struct io_fs *fs, const char *dir, const char *name)
{
    char expected[LINE_BYTES];
    size_t len = 0;
    TRY(marker_read(fs, dir, name, self->bytes, sizeof(self->bytes), &len));
    if (len <= ID_DIGITS + 1 + CRC_BYTES ||
        id_parse(bytes_of(self->bytes, ID_DIGITS), &self->log_id).code)
        return ERR_CORRUPT;
    self->text = bytes_skip(bytes_of(self->bytes, len - CRC_BYTES), ID_DIGITS + 1);
    return bytes_equal(bytes_of(self->bytes, len), line_of(self->log_id, self->text, expected))
               ? OK
               : ERR_CORRUPT;
}

err store_mark_read(const struct io_fs *fs, const char *store_dir, struct store_mark *ret_mark)
{
    struct line line;
    TRY(line_read(&line, fs, store_dir, ORIGIN_NAME));
    *ret_mark = (struct store_mark){line.log_id, origin_parse(line.text)};
    return OK;
}

err store_mark_write(const struct io_fs *fs, const char *store_dir, struct store_mark mark)
{
    char text[ORIGIN_TEXT_BYTES], line[LINE_BYTES];
    return marker_write(fs, store_dir, ORIGIN_NAME,
                        line_of(mark.log_id, bytes_str(origin_format(mark.origin, text)), line));
}

err store_history_read(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                       struct history *ret_history)
{
    struct line line;
    TRY(line_read(&line, fs, store_dir, HISTORY_NAME));
    if (line.log_id != log_id)
        return ERR_MISMATCH;
    return history_parse(line.text, ret_history).code ? ERR_CORRUPT : OK;
}

err store_history_write(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                        const struct history *history)
{
    char text[HISTORY_TEXT_BYTES], line[LINE_BYTES];
    return marker_write(fs, store_dir, HISTORY_NAME,
                        line_of(log_id, bytes_str(history_format(history, text)), line));
}

err store_history_remove(const struct io_fs *fs, const char *store_dir)
{
    return marker_remove(fs, store_dir, HISTORY_NAME);
}

static_assert((ID_DIGITS + 1) * MEMBERS_MAX < HISTORY_TEXT_BYTES, "all members fit in a line");

err store_peers_ahead_read(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                           struct member_ids *ret_peers)
{
    struct line line;
    struct member_ids peers = {0};
    TRY(line_read(&line, fs, store_dir, AHEAD_NAME));
    if (line.log_id != log_id)
        return ERR_MISMATCH;
    for (struct bytes rest = line.text; rest.len; rest = bytes_skip(rest, ID_DIGITS + 1))
        if (rest.len <= ID_DIGITS || peers.count == MEMBERS_MAX ||
            id_parse(bytes_of(rest.data, ID_DIGITS), &peers.items[peers.count++]).code)
            return ERR_CORRUPT;
    *ret_peers = peers;
    return OK;
}

err store_peers_ahead_write(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                            const struct member_ids *peers)
{
    char text[HISTORY_TEXT_BYTES], line[LINE_BYTES];
    if (!peers->count)
        return marker_remove(fs, store_dir, AHEAD_NAME);
    for (size_t i = 0; i < peers->count; i++)
        (void)snprintf(text + i * (ID_DIGITS + 1), ID_DIGITS + 2, "%016" PRIx64 ",",
                       peers->items[i]);
    return marker_write(fs, store_dir, AHEAD_NAME, line_of(log_id, bytes_str(text), line));
}
