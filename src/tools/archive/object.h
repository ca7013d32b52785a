/* The bytes of one object. Integers are little-endian.
 *
 *      0  "CORACLEA"      8  u32 version 1    12  u32 parts       16  u64 cluster ID
 *     24  u64 revision   32  u64 raft index   40  u64 auth        48  u64 digest_after
 *     56  u64 digest     64  u64 begun_ms     72  u32 bytes of the name
 *     76  the name, then one zstd frame with the content, then the SHA-256 of all before it
 *
 * Every later version keeps the first twelve bytes and the checksum, so that a newer object is told
 * from a damaged one. Thread: any. */
#pragma once

#include "archive/name.h"
#include "base/buf.h"

#define ARCHIVE_MAGIC             BYTES_LIT("CORACLEA")
#define ARCHIVE_VERSION           1
#define ARCHIVE_CONTENT_BYTES_MAX ((size_t)4 << 20)
/* Content that does not compress grows by less than 1/128. */
#define ARCHIVE_OBJECT_BYTES_MAX (ARCHIVE_CONTENT_BYTES_MAX / 128 * 129)
#define ARCHIVE_PARTS_MAX        (1U << 20)

/* A revision of one cluster's history, with what tells this history from others. */
struct archive_position {
    uint64_t cluster_id;
    int64_t revision;
    uint64_t digest; /* of the revision's changes (archive/changes.h); 0: not known */
    uint64_t index;  /* raft had committed at least so much; a restore begins to count anew */
    uint64_t auth;   /* grows with each change of users, roles or their use; 0: not known */
};

/* Turning authentication off raises its revision, but turning it on does not. */
static inline uint64_t archive_auth_of(uint64_t auth_revision, bool is_on)
{
    return 2 * auth_revision + is_on;
}

static inline bool archive_auth_is_on(uint64_t auth)
{
    return auth % 2;
}

struct archive_head {
    struct archive_position position; /* at the name's `last` */
    uint64_t digest_after;            /* of the revision `after`; 0: not known */
    uint32_t parts;                   /* whose content comes before this object's */
    uint64_t begun_ms;                /* the time in their names */
};

/* Replaces the bytes in `object`. */
void archive_object_encode(const struct archive_name *name, const struct archive_head *head,
                           struct bytes content, struct buf *object);

/* Replaces the bytes in `content`. *ret_why is static, and completes the sentence "NAME …".
 * Fails: ERR_CORRUPT; ERR_MISMATCH if it is foreign or has another name; ERR_UNSUPPORTED. */
err archive_object_decode(const struct archive_name *name, struct bytes object, struct buf *content,
                          struct archive_head *ret_head, const char **ret_why);

/* `owner` needs only its timeline, `after` and ID. */
struct archive_name archive_part_name(const struct archive_name *owner, uint64_t begun_ms,
                                      uint32_t number);
