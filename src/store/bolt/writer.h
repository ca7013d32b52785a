/* Writes a file in bbolt's format from front to back, from buckets whose entries come in order.
 *
 * The meta pages come first but name the root and the number of pages. So the caller goes through
 * the data twice, with the same calls:
 *
 *     measure:  init(NULL)          ─┐ bucket_begin, put…, bucket_end for each bucket ─> end
 *     write:    init(out), begin    ─┘ bucket_begin, put…, bucket_end for each bucket ─> end
 *
 * The first pass uses only the lengths of values. The second appends finished pages to `out`, which
 * the caller may empty at any time.
 *
 * Pages are written as they fill: leaves, and each branch as soon as its children are written. The
 * writer holds only one unfinished page for each level, so its memory is constant, except for the
 * largest entry in `out`.
 *
 * The result has no free pages and no freelist, as files of etcd have; equal calls give equal
 * bytes. bolt_commit, at the end, changes an existing file instead.
 *
 * Thread: one at a time.  Owns: its unfinished pages; out is borrowed.
 * Errors: ERR_LIMIT if a key or value is longer than the format allows, or `out` is full;
 * ERR_MISMATCH where keys or names do not ascend. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "bolt/reader.h"

/* A branch holds at least two children, so that 2^32 pages are 32 levels deep. */
#define BOLT_LEVELS_MAX 34

/* What the first pass finds out. */
struct bolt_extent {
    uint64_t pages; /* the file is so many pages long */
    uint64_t root;
};

/* A leaf that fills: keys and values as they will lie, and their lengths beside them. */
struct bolt_leaf {
    struct buf data;  /* when measuring only the first key, */
    struct buf items; /* and its item */
    uint32_t count;
    size_t bytes; /* of the page */
};

/* Children of one level that no branch holds yet. */
struct bolt_branch {
    struct buf keys; /* side by side */
    struct buf items;
    uint32_t count;
    uint32_t fit;     /* so many of them fill one page */
    size_t fit_bytes; /* of that page */
    bool laid;        /* this level has pages */
};

struct bolt_writer {
    struct buf *out; /* NULL: measures */
    struct bolt_extent extent;
    uint32_t page_bytes; /* of the file; leaves and branches are sized for BOLT_PAGE_BYTES */
    uint64_t next_page;
    struct bolt_leaf leaf; /* of the bucket in progress */
    struct bolt_branch levels[BOLT_LEVELS_MAX];
    unsigned level_count;
    struct bolt_leaf root;
    struct buf bucket;   /* the name of the one in progress */
    struct buf last_key; /* in it */
    bool in_bucket;
};

void bolt_writer_init(struct bolt_writer *self, struct buf *out);
void bolt_writer_done(struct bolt_writer *self);

/* Second pass only: writes the two meta pages. */
err bolt_writer_begin(struct bolt_writer *self, const struct bolt_extent *extent);
/* Names ascend, and so do the keys in a bucket; none is empty. */
err bolt_writer_bucket_begin(struct bolt_writer *self, struct bytes name);
/* In the first pass value.data is not looked at. */
err bolt_writer_put(struct bolt_writer *self, struct bytes key, struct bytes value);
err bolt_writer_bucket_end(struct bolt_writer *self);
/* Also fails with ERR_MISMATCH if the second pass differs from the first. */
err bolt_writer_end(struct bolt_writer *self, struct bolt_extent *ret_extent);

/* A change of a file in place, made as bbolt commits: write `pages` behind those in use, sync,
 * write `meta` over the meta page that does not count, sync. Until that page is whole, the file has
 * its old contents. The replaced pages become free, and bbolt finds them when it opens the file. */
struct bolt_commit {
    struct buf pages, meta;
    uint64_t pages_offset, meta_offset;
};
void bolt_commit_done(struct bolt_commit *self);
/* Sets one entry, or removes it if the value is empty. It lays out the whole bucket anew, so that
 * should be small. The file has passed bolt_file_check.
 * Fails also: ERR_NOT_FOUND if there is no such bucket; ERR_CORRUPT. */
err bolt_commit_put(struct bolt_commit *self, const struct bolt_file *file, struct bytes bucket,
                    struct bytes key, struct bytes value);
