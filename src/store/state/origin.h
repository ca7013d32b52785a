/* What a cluster's data began with: nothing, or what a snapshot holds.
 *
 * Member and cluster ids depend only on URLs and token, as in etcd, and every restored log begins
 * with the same index and term. So raft takes members that were restored from different snapshots
 * for equal. Their origins tell them apart.
 *
 * The digest is the first 64 bits of a SHA-256 over what clients can observe: the compact revision,
 * the changes that it leaves, leases, users, roles and alarms. It leaves out members, raft's index,
 * the layout of the file and how far a compaction has got. So it is the same for a snapshot and for
 * the db that etcd's tool restores from it, and for snapshots of one state at different members.
 * Origins are stored and sent to peers: a change to this rule would split restored clusters.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "bolt/reader.h"

struct history;

struct origin {
    int64_t revision; /* the one that a member begins with; 0: the origin is not known */
    uint64_t digest;  /* 0: not known */
};

#define ORIGIN_UNKNOWN ((struct origin){0})

/* Of a cluster that was founded empty, or restored from a snapshot that holds nothing. */
struct origin origin_empty(void);
/* A bump must leave revisions for the writes that follow: 2^40, a year of 35,000 a second. */
#define ORIGIN_BUMPED_MAX (INT64_MAX - (INT64_C(1) << 40))

/* Of a member that is restored from the file with this --bump-revision (0: none). The file must
 * have passed bolt_file_check. Reads all of it. Memory: about 32 bytes a key.
 * Fails: ERR_CORRUPT; ERR_LIMIT if the bump is too large. */
err origin_of_file(const struct bolt_file *file, uint64_t bump_revision, struct origin *ret_origin);

/* True only if the two are known to differ. */
bool origins_differ(struct origin a, struct origin b);
/* True if the first member was restored after the other one, whose origin is unknown, had got its
 * history's ID. A member of unknown origin has its data from etcd. If it belongs to the restored
 * cluster, the first member has met it before it had an ID, and that has ended is_restored. */
bool origin_is_restored_since(struct origin origin, const struct history *history,
                              struct origin other_origin, const struct history *other);

#define ORIGIN_TEXT_BYTES 80
/* For peers: "REVISION-DIGEST", both in hex. Returns text. */
const char *origin_format(struct origin self, char text[ORIGIN_TEXT_BYTES]);
/* Anything that origin_format has not written is an unknown origin. */
struct origin origin_parse(struct bytes text);
/* For people: "a snapshot of revision 12 with digest 0123456789abcdef". Returns text. */
const char *origin_describe(struct origin self, char text[ORIGIN_TEXT_BYTES]);
