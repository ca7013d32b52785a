/* Reads many objects with their parts, in order. A day has 86,400 objects of changes, and a bucket
 * answers in tens of milliseconds, so threads fetch ahead (archive.readers).
 *
 * Thread: the archive's; so are all calls of the visitor. */
#pragma once

#include "archive/archive.h"

/* Any function may be NULL. One that fails sets the archive's failure, and ends the read. */
struct archive_visitor {
    err (*begin)(void *ctx, const struct archive_name *name, const struct archive_head *head);
    err (*content)(void *ctx, const struct archive_name *name, struct bytes piece);
    err (*end)(void *ctx, const struct archive_name *name, const struct archive_head *head);
    void *ctx;
};

err archive_read(struct archive *archive, const struct archive_name *names, size_t count,
                 const struct archive_visitor *visitor);
