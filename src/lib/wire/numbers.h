/* The numbers of the protobuf fields that several files read or write by hand.
 * Thread: any.  Owns: nothing. */
#pragma once

/* X(constant, the field's name in the schema, number). A test compares them with the schema. */
#define ENTRY_FIELDS(X) /* of InternalRaftRequest */      \
    X(PUT, "put", 4)                                      \
    X(DELETE_RANGE, "delete_range", 5)                    \
    X(TXN, "txn", 6)                                      \
    X(COMPACTION, "compaction", 7)                        \
    X(LEASE_GRANT, "lease_grant", 8)                      \
    X(LEASE_REVOKE, "lease_revoke", 9)                    \
    X(ALARM, "alarm", 10)                                 \
    X(LEASE_CHECKPOINT, "lease_checkpoint", 11)           \
    X(HEADER, "header", 100)                              \
    X(CLUSTER_VERSION, "cluster_version_set", 1300)       \
    X(MEMBER_ATTRIBUTES, "cluster_member_attr_set", 1301) \
    X(DOWNGRADE_INFO, "downgrade_info_set", 1302)

#define WATCH_FIELDS(X) /* of WatchResponse */ \
    X(ID, "watch_id", 2)                       \
    X(CREATED, "created", 3)                   \
    X(CANCELED, "canceled", 4)                 \
    X(COMPACT_REVISION, "compact_revision", 5) \
    X(CANCEL_REASON, "cancel_reason", 6)       \
    X(FRAGMENT, "fragment", 7)                 \
    X(EVENTS, "events", 11)

enum {
#define X(constant, name, number) ENTRY_FIELD_##constant = (number),
    ENTRY_FIELDS(X)
#undef X
};

/* Our own fields of InternalRaftRequest, which etcd skips. */
enum { ENTRY_FIELD_HISTORY_ID = 20000, ENTRY_FIELD_FOR_QUOTA = 20001 };

enum {
#define X(constant, name, number) WATCH_FIELD_##constant = (number),
    WATCH_FIELDS(X)
#undef X
};
