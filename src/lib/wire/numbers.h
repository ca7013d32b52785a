/* The numbers of all protobuf fields that the code reads or writes by hand.
 * A row is X(constant, message, field, number), and a test compares each with the schema.
 * Thread: any.  Owns: nothing. */
#pragma once

/* What the log and the members' files hold. */
#define STORED_FIELDS(X)                                                                           \
    X(ENTRY_FIELD_PUT, etcdserverpb__internal_raft_request, "put", 4)                              \
    X(ENTRY_FIELD_DELETE_RANGE, etcdserverpb__internal_raft_request, "delete_range", 5)            \
    X(ENTRY_FIELD_TXN, etcdserverpb__internal_raft_request, "txn", 6)                              \
    X(ENTRY_FIELD_COMPACTION, etcdserverpb__internal_raft_request, "compaction", 7)                \
    X(ENTRY_FIELD_LEASE_GRANT, etcdserverpb__internal_raft_request, "lease_grant", 8)              \
    X(ENTRY_FIELD_LEASE_REVOKE, etcdserverpb__internal_raft_request, "lease_revoke", 9)            \
    X(ENTRY_FIELD_ALARM, etcdserverpb__internal_raft_request, "alarm", 10)                         \
    X(ENTRY_FIELD_LEASE_CHECKPOINT, etcdserverpb__internal_raft_request, "lease_checkpoint", 11)   \
    X(ENTRY_FIELD_HEADER, etcdserverpb__internal_raft_request, "header", 100)                      \
    X(ENTRY_FIELD_CLUSTER_VERSION, etcdserverpb__internal_raft_request, "cluster_version_set",     \
      1300)                                                                                        \
    X(ENTRY_FIELD_MEMBER_ATTRIBUTES, etcdserverpb__internal_raft_request,                          \
      "cluster_member_attr_set", 1301)                                                             \
    X(ENTRY_FIELD_DOWNGRADE_INFO, etcdserverpb__internal_raft_request, "downgrade_info_set", 1302) \
    X(ENTRY_HEADER_FIELD_ID, etcdserverpb__request_header, "ID", 1)                                \
    X(ENTRY_HEADER_FIELD_USERNAME, etcdserverpb__request_header, "username", 2)                    \
    X(ENTRY_HEADER_FIELD_AUTH_REVISION, etcdserverpb__request_header, "auth_revision", 3)          \
    X(WAL_RECORD_FIELD_TYPE, walpb__record, "type", 1)                                             \
    X(WAL_RECORD_FIELD_CRC, walpb__record, "crc", 2)                                               \
    X(WAL_RECORD_FIELD_DATA, walpb__record, "data", 3)                                             \
    X(WAL_SNAPSHOT_FIELD_INDEX, walpb__snapshot, "index", 1)                                       \
    X(WAL_SNAPSHOT_FIELD_TERM, walpb__snapshot, "term", 2)                                         \
    X(WAL_SNAPSHOT_FIELD_CONF_STATE, walpb__snapshot, "conf_state", 3)                             \
    X(METADATA_FIELD_MEMBER_ID, etcdserverpb__metadata, "NodeID", 1)                               \
    X(METADATA_FIELD_CLUSTER_ID, etcdserverpb__metadata, "ClusterID", 2)                           \
    X(SNAP_FILE_FIELD_CRC, snappb__snapshot, "crc", 1)                                             \
    X(SNAP_FILE_FIELD_DATA, snappb__snapshot, "data", 2)                                           \
    X(KV_FIELD_KEY, mvccpb__key_value, "key", 1)                                                   \
    X(KV_FIELD_CREATE_REVISION, mvccpb__key_value, "create_revision", 2)                           \
    X(KV_FIELD_MOD_REVISION, mvccpb__key_value, "mod_revision", 3)                                 \
    X(KV_FIELD_VERSION, mvccpb__key_value, "version", 4)                                           \
    X(KV_FIELD_VALUE, mvccpb__key_value, "value", 5)                                               \
    X(KV_FIELD_LEASE, mvccpb__key_value, "lease", 6)                                               \
    X(STORED_LEASE_FIELD_ID, leasepb__lease, "ID", 1)                                              \
    X(STORED_LEASE_FIELD_TTL, leasepb__lease, "TTL", 2)                                            \
    X(USER_FIELD_ROLES, authpb__user, "roles", 3)

/* Raft, and what members ask each other. */
#define PEER_FIELDS(X)                                                                \
    X(RAFT_ENTRY_FIELD_TYPE, raftpb__entry, "Type", 1)                                \
    X(RAFT_ENTRY_FIELD_TERM, raftpb__entry, "Term", 2)                                \
    X(RAFT_ENTRY_FIELD_INDEX, raftpb__entry, "Index", 3)                              \
    X(RAFT_ENTRY_FIELD_DATA, raftpb__entry, "Data", 4)                                \
    X(HARD_STATE_FIELD_TERM, raftpb__hard_state, "term", 1)                           \
    X(HARD_STATE_FIELD_VOTE, raftpb__hard_state, "vote", 2)                           \
    X(HARD_STATE_FIELD_COMMIT, raftpb__hard_state, "commit", 3)                       \
    X(CONF_STATE_FIELD_VOTERS, raftpb__conf_state, "voters", 1)                       \
    X(CONF_STATE_FIELD_LEARNERS, raftpb__conf_state, "learners", 2)                   \
    X(CONF_STATE_FIELD_VOTERS_OUTGOING, raftpb__conf_state, "voters_outgoing", 3)     \
    X(CONF_STATE_FIELD_LEARNERS_NEXT, raftpb__conf_state, "learners_next", 4)         \
    X(CONF_STATE_FIELD_AUTO_LEAVE, raftpb__conf_state, "auto_leave", 5)               \
    X(RAFT_SNAPSHOT_FIELD_DATA, raftpb__snapshot, "data", 1)                          \
    X(RAFT_SNAPSHOT_FIELD_METADATA, raftpb__snapshot, "metadata", 2)                  \
    X(SNAPSHOT_METADATA_FIELD_CONF_STATE, raftpb__snapshot_metadata, "conf_state", 1) \
    X(SNAPSHOT_METADATA_FIELD_INDEX, raftpb__snapshot_metadata, "index", 2)           \
    X(SNAPSHOT_METADATA_FIELD_TERM, raftpb__snapshot_metadata, "term", 3)             \
    X(MESSAGE_FIELD_TYPE, raftpb__message, "type", 1)                                 \
    X(MESSAGE_FIELD_TO, raftpb__message, "to", 2)                                     \
    X(MESSAGE_FIELD_FROM, raftpb__message, "from", 3)                                 \
    X(MESSAGE_FIELD_TERM, raftpb__message, "term", 4)                                 \
    X(MESSAGE_FIELD_LOG_TERM, raftpb__message, "logTerm", 5)                          \
    X(MESSAGE_FIELD_INDEX, raftpb__message, "index", 6)                               \
    X(MESSAGE_FIELD_ENTRIES, raftpb__message, "entries", 7)                           \
    X(MESSAGE_FIELD_COMMIT, raftpb__message, "commit", 8)                             \
    X(MESSAGE_FIELD_SNAPSHOT, raftpb__message, "snapshot", 9)                         \
    X(MESSAGE_FIELD_REJECT, raftpb__message, "reject", 10)                            \
    X(MESSAGE_FIELD_REJECT_HINT, raftpb__message, "rejectHint", 11)                   \
    X(MESSAGE_FIELD_CONTEXT, raftpb__message, "context", 12)                          \
    X(MESSAGE_FIELD_VOTE, raftpb__message, "vote", 13)                                \
    X(MESSAGE_FIELD_RESPONSES, raftpb__message, "responses", 14)                      \
    X(CHANGE_FIELD_ID, raftpb__conf_change, "id", 1)                                  \
    X(CHANGE_FIELD_TYPE, raftpb__conf_change, "type", 2)                              \
    X(CHANGE_FIELD_NODE_ID, raftpb__conf_change, "node_id", 3)                        \
    X(CHANGE_FIELD_CONTEXT, raftpb__conf_change, "context", 4)                        \
    X(CHANGE_V2_FIELD_TRANSITION, raftpb__conf_change_v2, "transition", 1)            \
    X(CHANGE_V2_FIELD_CHANGES, raftpb__conf_change_v2, "changes", 2)                  \
    X(CHANGE_V2_FIELD_CONTEXT, raftpb__conf_change_v2, "context", 3)                  \
    X(CHANGE_SINGLE_FIELD_TYPE, raftpb__conf_change_single, "type", 1)                \
    X(CHANGE_SINGLE_FIELD_NODE_ID, raftpb__conf_change_single, "node_id", 2)          \
    X(PEER_LEASE_FIELD_TIME_TO_LIVE, leasepb__lease_internal_request, "LeaseTimeToLiveRequest", 1)

/* Clients' requests. */
#define REQUEST_FIELDS(X)                                                                         \
    X(RANGE_FIELD_KEY, etcdserverpb__range_request, "key", 1)                                     \
    X(RANGE_FIELD_RANGE_END, etcdserverpb__range_request, "range_end", 2)                         \
    X(RANGE_FIELD_LIMIT, etcdserverpb__range_request, "limit", 3)                                 \
    X(RANGE_FIELD_SERIALIZABLE, etcdserverpb__range_request, "serializable", 7)                   \
    X(PUT_FIELD_KEY, etcdserverpb__put_request, "key", 1)                                         \
    X(PUT_FIELD_VALUE, etcdserverpb__put_request, "value", 2)                                     \
    X(DELETE_FIELD_KEY, etcdserverpb__delete_range_request, "key", 1)                             \
    X(TXN_FIELD_COMPARE, etcdserverpb__txn_request, "compare", 1)                                 \
    X(TXN_FIELD_SUCCESS, etcdserverpb__txn_request, "success", 2)                                 \
    X(TXN_FIELD_FAILURE, etcdserverpb__txn_request, "failure", 3)                                 \
    X(COMPARE_FIELD_RESULT, etcdserverpb__compare, "result", 1)                                   \
    X(COMPARE_FIELD_KEY, etcdserverpb__compare, "key", 3)                                         \
    X(COMPARE_FIELD_VERSION, etcdserverpb__compare, "version", 4)                                 \
    X(OP_FIELD_RANGE, etcdserverpb__request_op, "request_range", 1)                               \
    X(OP_FIELD_PUT, etcdserverpb__request_op, "request_put", 2)                                   \
    X(WATCH_REQUEST_FIELD_CREATE, etcdserverpb__watch_request, "create_request", 1)               \
    X(WATCH_REQUEST_FIELD_PROGRESS, etcdserverpb__watch_request, "progress_request", 3)           \
    X(WATCH_CREATE_FIELD_KEY, etcdserverpb__watch_create_request, "key", 1)                       \
    X(WATCH_CREATE_FIELD_RANGE_END, etcdserverpb__watch_create_request, "range_end", 2)           \
    X(WATCH_CREATE_FIELD_START_REVISION, etcdserverpb__watch_create_request, "start_revision", 3) \
    X(GRANT_FIELD_TTL, etcdserverpb__lease_grant_request, "TTL", 1)                               \
    X(REVOKE_FIELD_ID, etcdserverpb__lease_revoke_request, "ID", 1)                               \
    X(KEEP_ALIVE_FIELD_ID, etcdserverpb__lease_keep_alive_request, "ID", 1)                       \
    X(TIME_TO_LIVE_FIELD_ID, etcdserverpb__lease_time_to_live_request, "ID", 1)                   \
    X(ALARM_FIELD_ACTION, etcdserverpb__alarm_request, "action", 1)                               \
    X(ALARM_FIELD_MEMBER_ID, etcdserverpb__alarm_request, "memberID", 2)                          \
    X(ALARM_FIELD_TYPE, etcdserverpb__alarm_request, "alarm", 3)                                  \
    X(LOGIN_FIELD_NAME, etcdserverpb__authenticate_request, "name", 1)                            \
    X(LOGIN_FIELD_PASSWORD, etcdserverpb__authenticate_request, "password", 2)

/* Their answers, each of which has its header in ANSWER_FIELD_HEADER. */
#define ANSWER_FIELDS(X)                                                                      \
    X(ANSWER_FIELD_HEADER, etcdserverpb__range_response, "header", 1)                         \
    X(HEADER_FIELD_CLUSTER_ID, etcdserverpb__response_header, "cluster_id", 1)                \
    X(HEADER_FIELD_MEMBER_ID, etcdserverpb__response_header, "member_id", 2)                  \
    X(HEADER_FIELD_REVISION, etcdserverpb__response_header, "revision", 3)                    \
    X(HEADER_FIELD_RAFT_TERM, etcdserverpb__response_header, "raft_term", 4)                  \
    X(RANGE_ANSWER_FIELD_KVS, etcdserverpb__range_response, "kvs", 2)                         \
    X(RANGE_ANSWER_FIELD_MORE, etcdserverpb__range_response, "more", 3)                       \
    X(RANGE_ANSWER_FIELD_COUNT, etcdserverpb__range_response, "count", 4)                     \
    X(RANGE_STREAM_FIELD_ANSWER, etcdserverpb__range_stream_response, "range_response", 1)    \
    X(PUT_ANSWER_FIELD_PREV_KV, etcdserverpb__put_response, "prev_kv", 2)                     \
    X(DELETE_ANSWER_FIELD_DELETED, etcdserverpb__delete_range_response, "deleted", 2)         \
    X(DELETE_ANSWER_FIELD_PREV_KVS, etcdserverpb__delete_range_response, "prev_kvs", 3)       \
    X(TXN_ANSWER_FIELD_SUCCEEDED, etcdserverpb__txn_response, "succeeded", 2)                 \
    X(TXN_ANSWER_FIELD_RESPONSES, etcdserverpb__txn_response, "responses", 3)                 \
    X(OP_ANSWER_FIELD_RANGE, etcdserverpb__response_op, "response_range", 1)                  \
    X(OP_ANSWER_FIELD_PUT, etcdserverpb__response_op, "response_put", 2)                      \
    X(OP_ANSWER_FIELD_DELETE, etcdserverpb__response_op, "response_delete_range", 3)          \
    X(OP_ANSWER_FIELD_TXN, etcdserverpb__response_op, "response_txn", 4)                      \
    X(WATCH_FIELD_ID, etcdserverpb__watch_response, "watch_id", 2)                            \
    X(WATCH_FIELD_CREATED, etcdserverpb__watch_response, "created", 3)                        \
    X(WATCH_FIELD_CANCELED, etcdserverpb__watch_response, "canceled", 4)                      \
    X(WATCH_FIELD_COMPACT_REVISION, etcdserverpb__watch_response, "compact_revision", 5)      \
    X(WATCH_FIELD_CANCEL_REASON, etcdserverpb__watch_response, "cancel_reason", 6)            \
    X(WATCH_FIELD_FRAGMENT, etcdserverpb__watch_response, "fragment", 7)                      \
    X(WATCH_FIELD_EVENTS, etcdserverpb__watch_response, "events", 11)                         \
    X(EVENT_FIELD_TYPE, mvccpb__event, "type", 1)                                             \
    X(EVENT_FIELD_KV, mvccpb__event, "kv", 2)                                                 \
    X(EVENT_FIELD_PREV_KV, mvccpb__event, "prev_kv", 3)                                       \
    X(GRANT_ANSWER_FIELD_ID, etcdserverpb__lease_grant_response, "ID", 2)                     \
    X(GRANT_ANSWER_FIELD_TTL, etcdserverpb__lease_grant_response, "TTL", 3)                   \
    X(KEEP_ALIVE_ANSWER_FIELD_ID, etcdserverpb__lease_keep_alive_response, "ID", 2)           \
    X(KEEP_ALIVE_ANSWER_FIELD_TTL, etcdserverpb__lease_keep_alive_response, "TTL", 3)         \
    X(TTL_ANSWER_FIELD_ID, etcdserverpb__lease_time_to_live_response, "ID", 2)                \
    X(TTL_ANSWER_FIELD_TTL, etcdserverpb__lease_time_to_live_response, "TTL", 3)              \
    X(TTL_ANSWER_FIELD_GRANTED, etcdserverpb__lease_time_to_live_response, "grantedTTL", 4)   \
    X(TTL_ANSWER_FIELD_KEYS, etcdserverpb__lease_time_to_live_response, "keys", 5)            \
    X(LEASES_ANSWER_FIELD_LEASES, etcdserverpb__lease_leases_response, "leases", 2)           \
    X(LEASE_STATUS_FIELD_ID, etcdserverpb__lease_status, "ID", 1)                             \
    X(HASH_ANSWER_FIELD_HASH, etcdserverpb__hash_response, "hash", 2)                         \
    X(HASH_KV_FIELD_HASH, etcdserverpb__hash_kvresponse, "hash", 2)                           \
    X(HASH_KV_FIELD_COMPACT_REVISION, etcdserverpb__hash_kvresponse, "compact_revision", 3)   \
    X(HASH_KV_FIELD_HASH_REVISION, etcdserverpb__hash_kvresponse, "hash_revision", 4)         \
    X(SNAPSHOT_ANSWER_FIELD_REMAINING, etcdserverpb__snapshot_response, "remaining_bytes", 2) \
    X(SNAPSHOT_ANSWER_FIELD_BLOB, etcdserverpb__snapshot_response, "blob", 3)                 \
    X(SNAPSHOT_ANSWER_FIELD_VERSION, etcdserverpb__snapshot_response, "version", 4)           \
    X(LOGIN_ANSWER_FIELD_TOKEN, etcdserverpb__authenticate_response, "token", 2)              \
    X(USER_LIST_FIELD_USERS, etcdserverpb__auth_user_list_response, "users", 2)               \
    X(ROLE_LIST_FIELD_ROLES, etcdserverpb__auth_role_list_response, "roles", 2)               \
    X(HEALTH_ANSWER_FIELD_STATUS, grpc__health__v1__health_check_response, "status", 1)       \
    X(LOCK_ANSWER_FIELD_KEY, v3lockpb__lock_response, "key", 2)                               \
    X(CAMPAIGN_ANSWER_FIELD_LEADER, v3electionpb__campaign_response, "leader", 2)             \
    X(LEADER_KEY_FIELD_NAME, v3electionpb__leader_key, "name", 1)                             \
    X(LEADER_KEY_FIELD_KEY, v3electionpb__leader_key, "key", 2)                               \
    X(LEADER_KEY_FIELD_REV, v3electionpb__leader_key, "rev", 3)                               \
    X(LEADER_KEY_FIELD_LEASE, v3electionpb__leader_key, "lease", 4)                           \
    X(LEADER_ANSWER_FIELD_KV, v3electionpb__leader_response, "kv", 2)

#define SCHEMA_FIELDS(X) STORED_FIELDS(X) PEER_FIELDS(X) REQUEST_FIELDS(X) ANSWER_FIELDS(X)

enum {
#define X(constant, message, field, number) constant = (number),
    SCHEMA_FIELDS(X)
#undef X
};

/* Our own fields in etcd's messages, which etcd skips. */
enum {
    ENTRY_FIELD_HISTORY_ID = 20000,
    ENTRY_FIELD_FOR_QUOTA = 20001,
    METADATA_FIELD_LOG_ID = 1000,
    METADATA_FIELD_ORIGIN = 1001,
};

/* Our own messages, which have no schema: v2/node.c and v2/json.c describe them. */
enum {
    V2_NODE_FIELD_DIR = 1,
    V2_NODE_FIELD_CREATED = 2,
    V2_NODE_FIELD_EXPIRATION = 3,
    V2_NODE_FIELD_VALUE = 4,
    V2_NODE_FIELD_MODIFIED = 5,

    V2_EVENT_FIELD_ACTION = 1,
    V2_EVENT_FIELD_PATH = 2,
    V2_EVENT_FIELD_NODE = 3,
    V2_EVENT_FIELD_BEFORE = 4,
    V2_EVENT_FIELD_HAS_VALUE = 5,
    V2_EVENT_FIELD_REFRESH = 6,
};
