/* The content of an object of changes: records, each a byte for its kind, a varint for its length,
 * and a body.
 *
 *     'R'  varint: when it arrived, in ms since 1970    begins the next revision
 *     'P'  mvccpb.KeyValue                              a put
 *     'D'  mvccpb.KeyValue with only the key            a deletion
 *     'L'  varint ID, varint TTL in seconds             a lease that this or an earlier put uses
 *
 * Each revision has at least one change. Its digest is 2^32 plus the CRC-32C of its 'P' and 'D'
 * records. Digests tell histories apart; the objects' checksums find damage.
 *
 * Thread: any. */
#pragma once

#include "archive/object.h"
#include "wire/splice.h"

/* Each replaces the bytes in `record`. */
void archive_record_revision(uint64_t time_ms, struct buf *record);
void archive_record_change(const struct wire_kv *kv, bool deleted, struct buf *record);
void archive_record_lease(int64_t id, int64_t ttl_s, struct buf *record);

/* `digest` is 0 before a revision's first change. */
uint64_t archive_digest_add(uint64_t digest, struct bytes record);

struct archive_change {
    int64_t revision;
    uint64_t sub; /* its place in the revision, from 0 */
    bool deleted;
    struct bytes blob; /* as etcd stores it; lives until the hook returns */
};

/* Any function may be NULL. */
struct archive_hooks {
    void (*change)(void *ctx, const struct archive_change *change);
    /* Follows the revision's changes. */
    void (*revision)(void *ctx, int64_t revision, uint64_t time_ms, uint64_t digest);
    void (*lease)(void *ctx, int64_t id, int64_t ttl_s);
    void *ctx;
    /* Only archive/replay.h calls it, before the content of each object. */
    void (*object)(void *ctx, const struct archive_name *name, const struct archive_head *head);
};

/* Reads one object's content, in pieces that may end anywhere. */
struct archive_parser {
    struct archive_hooks hooks;
    int64_t after, last;
    int64_t revision; /* the one in progress */
    uint64_t time_ms, digest, sub;
    struct buf pending; /* the beginning of a record */
};

/* `hooks` must be set, and the rest zero the first time. */
void archive_parser_begin(struct archive_parser *self, const struct archive_name *name);
#define ARCHIVE_MALFORMED "is damaged: its changes cannot be read"
/* Fail: ERR_CORRUPT. */
err archive_parser_take(struct archive_parser *self, struct bytes piece);
err archive_parser_end(struct archive_parser *self, const struct archive_head *head);
void archive_parser_done(struct archive_parser *self);
