/* Encodes entries for the log, in canonical bytes and in a form that all members can apply.
 *
 * An entry that etcd cannot apply crashes it at every start, because the entry stays in its log.
 * The table shows which form each version accepts. The lowest of the cluster version and all
 * members' known versions decides. While no cluster version is set and some member's version is
 * unknown, neither form is proposed. Cluster version 3.0 counts as not set: an etcd leader writes
 * it until it has heard from all members, and an unheard one may be 3.7, which crashes on the v2
 * form.
 *
 *   lowest version   attributes, cluster version     passwords
 *   >= 3.6           fields 1301, 1300               hashed
 *   3.5              v2 Request PUT                  hashed
 *   <= 3.4           v2 Request PUT                  plain
 *
 * Thread: any. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"
#include "etcdserverpb_v2.pb-c.h"
#include "state/members.h"
#include "state/state.h"

enum request_form {
    REQUEST_FORM_NONE, /* not yet known: propose neither */
    REQUEST_FORM_V2,
    REQUEST_FORM_V3,
    REQUEST_FORM_END_OF_V2, /* for the rise to 3.6 or later; rule 4 of v2_legacy.h */
};

/* heard: the versions of all members, own included; major 0 where a member is unheard. */
enum request_form request_form_of(struct cluster_version cluster,
                                  const struct cluster_version *heard, size_t heard_count);

/* Entry data of the v2 form; lies in the arena. Of the has_ fields, only those of prevexist and
 * refresh count. Texts may be NULL. */
struct bytes request_v2(struct arena *arena, const Etcdserverpb__Request *request);
/* Entry data that publishes a member's name and client URLs; lies in the arena. */
struct bytes request_attributes(struct arena *arena, uint64_t request_id, enum request_form form,
                                uint64_t member_id, const char *name, struct text_list client_urls);
/* Entry data that sets the cluster version; lies in the arena. */
struct bytes request_cluster_version(struct arena *arena, uint64_t request_id,
                                     enum request_form form, struct cluster_version version);

/* Entry data that raises an alarm of this member, or ends it; lies in the arena. */
struct bytes request_alarm(struct arena *arena, uint64_t request_id, uint64_t member_id,
                           enum alarm_type type, bool raise);
/* The same for the NOSPACE of a member that has reached its quota. The entry says so, which tells
 * it from an alarm that somebody has raised by hand. */
struct bytes request_quota_alarm(struct arena *arena, uint64_t request_id, uint64_t member_id);
bool request_is_quota_alarm(struct bytes request);
bool request_raises_no_space(struct bytes request, uint64_t member_id);

/* Entry data that revokes a lease, and that notes what remains of some; they lie in the arena.
 * While authentication is enabled, members refuse to revoke a lease with keys without `as_root`. */
struct bytes request_lease_revoke(struct arena *arena, uint64_t request_id, int64_t lease_id,
                                  bool as_root);
struct lease_note {
    int64_t lease_id;
    int64_t remaining_s; /* 0: all of it */
};
struct bytes request_lease_checkpoint(struct arena *arena, uint64_t request_id,
                                      const struct lease_note *notes, size_t count);

/* For entry data with its fields in ascending order, as members encode it. */
bool request_is_lease_revoke(struct bytes data);
/* Likewise: a put, deletion, transaction or compaction, or the grant or revocation of a lease. */
bool request_changes_keys_or_leases(struct bytes data);
/* The ID in the header; 0 if it has none. */
uint64_t request_header_id(struct bytes data);
/* The ID in a revoke; 0 if it has none. */
int64_t request_revoked_lease(struct bytes data);

/* The key of a Put or a DeleteRange, or of a transaction's first comparison, lent out of the
 * entry's data; empty for anything else. It is only a hint: the data are not validated. */
struct bytes request_first_key(struct bytes data);

/* Entry data that compacts up to a revision; lies in the arena. */
struct bytes request_compaction(struct arena *arena, uint64_t request_id, int64_t revision);

/* Raw request bytes as they may enter a log: the same bytes where they are canonical (known
 * fields once and ascending, minimal varints, valid UTF-8, depth <= 100), else encoded anew into
 * the arena. `field` is the field of InternalRaftRequest that takes them (4 put, 5 delete_range,
 * 6 txn, ...).
 * Fails: ERR_SYNTAX (malformed, bad UTF-8, too deep, unknown field number). */
err state_request_canonical(unsigned field, struct bytes raw, struct arena *arena,
                            struct bytes *ret_canonical);
/* InternalRaftRequest{header{ID}, field: body} around canonical body bytes: the length, and the
 * writing of exactly that many bytes. Field order is ascending: the header (100) follows bodies
 * below 100 and precedes those above. */
size_t state_request_size(unsigned field, size_t body_len, uint64_t request_id,
                          struct bytes username, uint64_t auth_revision);
void state_request_write(uint8_t *out, unsigned field, struct bytes body, uint64_t request_id,
                         struct bytes username, uint64_t auth_revision);
