/* Files in a store's directory say which log the store belongs to, what its data began with, which
 * history it holds, and which peers have a higher revision of users. Each is one line of hex
 * numbers. A release that does not know a file ignores it, and removes it with the store.
 *
 *     origin        LOG-ID REVISION-DIGEST CRC-32C
 *     history       LOG-ID HISTORY CRC-32C
 *     peers-ahead   LOG-ID {MEMBER-ID,} CRC-32C       absent if there are none
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "io/file.h"
#include "state/history.h"
#include "state/members.h"
#include "state/origin.h"

struct store_mark {
    uint64_t log_id; /* 0: a log that has none */
    struct origin origin;
};

/* Fails: ERR_NOT_FOUND; ERR_CORRUPT; ERR_ACCESS; ERR_IO. */
err store_mark_read(const struct io_fs *fs, const char *store_dir, struct store_mark *ret_mark);
/* Replaces it atomically and durably. Fails: ERR_DISK_FULL; ERR_ACCESS; ERR_READ_ONLY; ERR_IO. */
err store_mark_write(const struct io_fs *fs, const char *store_dir, struct store_mark mark);

/* Fails: as store_mark_read; ERR_MISMATCH if the file was written for another log. */
err store_history_read(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                       struct history *ret_history);
/* As store_mark_write. */
err store_history_write(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                        const struct history *history);
err store_history_remove(const struct io_fs *fs, const char *store_dir);

/* These two fail like those of the history. */
err store_peers_ahead_read(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                           struct member_ids *ret_peers);
err store_peers_ahead_write(const struct io_fs *fs, const char *store_dir, uint64_t log_id,
                            const struct member_ids *peers);
