/* Turns content of any length into objects: parts while it grows, and at last the object that names
 * them. Readers ignore parts without that object, so the content appears whole or not at all.
 *
 * Thread: one at a time.  Owns: at most one part's content, and its compressed form. */
#pragma once

#include "archive/object.h"

struct archive_writer {
    /* Stores an object, whose bytes live until it returns. Its error is the caller's result. */
    err (*emit)(void *ctx, const struct archive_name *name, struct bytes object);
    void *ctx;
    /* The caller sets `last`, `time_ms` and `late` before archive_writer_finish. */
    struct archive_name name;
    uint64_t begun_ms;
    uint32_t parts;
    struct buf content;
};

/* Forgets unfinished content. `emit` and `ctx` must be set, and the rest zero the first time. */
void archive_writer_begin(struct archive_writer *self, uint32_t timeline, enum archive_kind kind,
                          int64_t after);
/* Fails: as `emit`; ERR_LIMIT beyond ARCHIVE_PARTS_MAX. */
err archive_writer_append(struct archive_writer *self, struct bytes more);
err archive_writer_finish(struct archive_writer *self, const struct archive_position *position,
                          uint64_t digest_after);
void archive_writer_done(struct archive_writer *self);
