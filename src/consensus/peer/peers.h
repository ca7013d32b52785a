/* etcd's protocol between members: streams, posts, probes and pages over HTTP/1.1.
 *
 * There are four streams between two members A and B. Each is an endless answer to a GET:
 *
 *     A ── GET /raft/stream/msgapp/A  ──> B     B answers and writes its MsgApps to A
 *     A ── GET /raft/stream/message/A ──> B     B writes all its other messages to A
 *     B ── the same two, the other way ──> A
 *
 * So A sends on connections that B opened, and receives on its own. A MsgApp takes the append
 * stream if that is open. Otherwise, like all other messages, it takes the message stream or else a
 * POST /raft. Messages on different ways can overtake each other. If a way is full, the message is
 * dropped and the loss is reported: nothing here ever waits.
 *
 *     accepted fd ─> peer_conn ── serve.c ──┬─> pages, probes
 *                                           ├─> POST /raft ────────> step
 *                                           └─> GET stream ────────> out stream <── peers_send
 *     peer_dial ──> in stream ── decoder ──> step                    posters    <── peers_send
 *               ├─> POST /raft/snapshot: a MsgSnap, then the state  <── peers_send_snapshot
 *               └─> probe: /raft/probing, /version ─> report, clock difference
 *
 * A message is stepped only if it is addressed to us and comes from a member or from a *remote*. A
 * remote is a member of the same cluster that we do not know yet, because we are behind, and that
 * has sent its URLs; it is answered by POST. We tell a peer that it is removed (403, 410) only from
 * the applied membership, and believe the same only from a member that names our cluster.
 *
 * Requests and answers carry our origin (state/origin.h) and history (state/history.h) in headers
 * that etcd ignores. No message, snapshot, hash or report on users passes between members that
 * differ in either.
 *
 * Everything that a peer can make us hold is bounded, and memory grows only as its bytes arrive.
 *
 * Thread: the core's loop.  Owns: its connections and their queues. */
#pragma once

#include "io/loop.h"
#include "io/worker.h"
#include "peer/dialer.h"
#include "peer/fetch.h"
#include "replica/replacing.h"

/* Stages of a pass: members' bytes come in before the core runs, what is left to write goes after
 * it; peers_send itself writes what the sockets take. */
enum { PEERS_STAGE_INPUT = 10, PEERS_STAGE_OUTPUT = 35 };

enum peer_direction {
    PEER_RECEIVING, /* its stream to us: we asked, we read */
    PEER_SENDING,   /* our stream to it: it asked, we write */
};

enum peer_notice_kind {
    PEER_NOTICE_STREAM_UP,          /* direction, way */
    PEER_NOTICE_STREAM_DOWN,        /* direction, way, since_ms: of when it was up; error */
    PEER_NOTICE_ACTIVE,             /* messages go both ways; since_ms: of when they did not */
    PEER_NOTICE_INACTIVE,           /* direction: the one that was lost first; error; since_ms: of
                                       when it was active */
    PEER_NOTICE_UNREACHABLE,        /* a dial or post failed, after one that did not; error */
    PEER_NOTICE_BUFFER_FULL,        /* messages are dropped: it takes them too slowly; way */
    PEER_NOTICE_CLOCK,              /* difference_ns is above a second; each 30 s while it is */
    PEER_NOTICE_CLUSTER_MISMATCH,   /* it belongs to cluster `theirs` */
    PEER_NOTICE_CLUSTER_REJECTED,   /* we dialed it, and it belongs to cluster `theirs` */
    PEER_NOTICE_ID_MISMATCH,        /* it asked us for a stream of another member */
    PEER_NOTICE_ORIGIN_MISMATCH,    /* its data began with `their_origin`, ours with `origin` */
    PEER_NOTICE_HISTORY_MISMATCH,   /* it holds `their_history`, we hold `history` */
    PEER_NOTICE_VERSION_MISMATCH,   /* it refused us, or we it, for the version; detail */
    PEER_NOTICE_REFUSED,            /* asked for something we refuse, or refused us; detail */
    PEER_NOTICE_MALFORMED,          /* what it sent could not be read; error, way */
    PEER_NOTICE_SNAPSHOT_SENDING,   /* a state is on its way to it; index */
    PEER_NOTICE_SNAPSHOT_SENT,      /* it has it; index, bytes */
    PEER_NOTICE_SNAPSHOT_NOT_SENT,  /* it has not; index, bytes, error, detail */
    PEER_NOTICE_SNAPSHOT_RECEIVING, /* a state of its is on its way here; index */
    PEER_NOTICE_SNAPSHOT_RECEIVED,  /* index, bytes */
    PEER_NOTICE_SNAPSHOT_NOT_RECEIVED, /* index, bytes, error, detail */
    PEER_NOTICE_URL_UNSUPPORTED,       /* detail: a URL that we cannot dial (bad syntax) */
    PEER_NOTICE_REMOVED,               /* it says that we are removed from the cluster */
    PEER_NOTICE_FORCED_OUT,            /* the same, and it has begun another history since */
};

/* An event for the log. A repeated failure is reported only once, until it is over. */
struct peer_notice {
    enum peer_notice_kind kind;
    uint64_t peer; /* 0: not known */
    enum peer_direction direction;
    const char *way; /* "msgapp", "message", "pipeline", "probe"; NULL if it has no sense */
    uint64_t since_ms;
    int64_t difference_ns; /* its clock less ours */
    uint64_t round_trip_ns;
    uint64_t theirs;
    struct origin origin, their_origin;
    const struct history *history, *their_history;
    struct bytes urls; /* the peer URLs of a member that refused or was refused; may be empty */
    uint64_t index;    /* of a snapshot */
    uint64_t bytes;
    err error;
    const char *detail; /* may be NULL */
};
/* One line for the log, as etcd words it. Never NULL. */
const char *peer_notice_text(enum peer_notice_kind kind);

/* A member's revision once it has applied an entry. All members must agree on it. */
struct peer_progress {
    uint64_t index; /* 0: not known, as etcd does not say */
    int64_t revision;
};

/* What GET /members/hashkv answers with; what is absent is 0. */
struct peer_hash {
    int64_t revision; /* the present one of who answers */
    uint32_t hash;
    int64_t compact_revision;
    int64_t hash_revision;         /* of what was hashed; etcd before 3.6 does not say */
    struct peer_progress progress; /* when it answered; also beside an error */
};
/* Appends the body of a request for /members/hashkv. `out` has no limit. */
void peer_hash_request_write(int64_t revision, struct buf *out);
/* Fails: ERR_SYNTAX. */
err peer_hash_parse(struct bytes json, struct peer_hash *ret_hash);

/* A state on its way here. */
struct peer_snapshot_in;

/* What is sent behind a MsgSnap. */
struct peer_snapshot_body {
    void *ctx;
    /* Once, before the first read, on a worker: fixes the moment, which may be later than what the
     * message names, and says so in snapshot (index, term, conf_state, data with its blob).
     * as_stream: the receiver reads state/snapshot_stream.h; otherwise it needs etcd's file. */
    err (*open)(void *ctx, bool as_stream, struct raft_snapshot *snapshot);
    /* Appends the next bytes to out, at most about `enough` of them, and none while the state is
     * being measured. *ret_end: they are the last. On a worker, one call at a time. Fails: any; the
     * sending is given up. */
    err (*read)(void *ctx, size_t enough, struct buf *out, bool *ret_end);
    /* It is over. On the loop. */
    void (*free)(void *ctx);
};

struct peers_handler {
    /* A message for this member, its sender checked against the membership. Entries' data lie in
     * their blobs (reference them to keep them), all else is valid during the call. Called in the
     * input stage only. */
    void (*step)(void *ctx, const struct raft_message *message);
    /* As replica_peer_report. Called in the input stage only, so never while the effects of a
     * pass are in use. */
    void (*report)(void *ctx, uint64_t peer, enum replica_peer_event event,
                   struct cluster_version version);
    /* As replica_history. NULL: histories are neither reported nor compared. */
    const struct history *(*history)(void *ctx);
    /* As replica_peer_history, for the peer at these URLs. True if it holds another history. */
    bool (*history_differs)(void *ctx, uint64_t peer, struct bytes urls,
                            const struct history *theirs);
    /* As replica_caller_refused. May be NULL. */
    void (*caller_refused)(void *ctx);
    /* As replica_peer_probed. May be NULL. */
    void (*probed)(void *ctx, uint64_t peer, const struct probe_report *report);
    /* As replica_health. May be NULL. */
    void (*health)(void *ctx, struct health_cluster *ret_cluster);
    /* A member asks about a lease (keep alive or time to live): peers_lease_reply answers. */
    void (*lease_asked)(void *ctx, uint64_t number, enum replica_lease_kind kind, int64_t lease_id);
    /* As replica_lease_answered. Called in the input stage only. */
    void (*lease_answered)(void *ctx, uint64_t ask, err error,
                           const struct replica_lease_answer *answer);
    /* A peer asks to promote a member, or asks whether a downgrade is under way (which needs a read
     * barrier). Answer with peers_question_reply. is_certified: the learner asks for itself, and
     * has shown a peer certificate that was verified. */
    void (*promotion_asked)(void *ctx, uint64_t number, uint64_t member_id, struct bytes token,
                            bool is_certified);
    void (*read_asked)(void *ctx, uint64_t number);
    /* As replica_replace_member, after a read_asked with the same number. Answer with
     * peers_question_reply. claim is valid during the call. NULL: claims are not served. */
    void (*replacement_asked)(void *ctx, uint64_t number, const struct replace_claim *claim);
    /* As replica_promotion_answered. Called in the input stage only. */
    void (*promotion_answered)(void *ctx, uint64_t ask, err error);
    /* A member asks for the hash of a revision (0: the current one): peers_hash_reply answers,
     * later. */
    void (*hash_asked)(void *ctx, uint64_t number, int64_t revision);
    /* The outcome of peers_ask_hash. *hash is valid during the call. May be called from
     * inside peers_ask_hash, if the request cannot begin. */
    void (*hash_answered)(void *ctx, uint64_t number, err error, const struct peer_hash *hash);
    /* A member begins to send the snapshot that message describes (valid during the call). Return
     * the pointer for the next three functions, or NULL to refuse it for now. These four may be
     * NULL. */
    void *(*snapshot_begin)(void *ctx, const struct raft_message *message,
                            struct peer_snapshot_in *from);
    /* The next bytes, valid during the call. False: no more until peers_snapshot_resume, but for
     * what has been read already. */
    bool (*snapshot_piece)(void *snapshot, struct bytes piece);
    /* All is here: peers_snapshot_answer is due. */
    void (*snapshot_end)(void *snapshot);
    /* It was cut, before or after its end: `from` is gone. */
    void (*snapshot_cut)(void *snapshot);
    /* The newest view, valid until the next pass of the replica. Never NULL. */
    const struct replica_view *(*view)(void *ctx);
    /* For the log; may be NULL. */
    void (*notice)(void *ctx, const struct peer_notice *notice);
};

struct peers_config {
    struct io_loop *loop;
    struct io_workers *workers;       /* for names */
    struct io_workers *bulk;          /* for reading states that are sent */
    const struct peer_dialer *dialer; /* borrowed; NULL: http URLs only */
    uint64_t member_id;
    uint64_t cluster_id;
    struct origin origin;
    uint64_t token_digest;        /* of --initial-cluster-token, sent with the list of members */
    const char *const *peer_urls; /* our own, sent to others; copied */
    size_t peer_url_count;
    const char *server_version;      /* "3.7.1"; copied */
    const char *min_cluster_version; /* "3.0.0"; copied */
    uint64_t dial_timeout_ms;        /* 1 s + election timeout */
    uint64_t read_timeout_ms;        /* 0: 5 s */
    uint64_t write_timeout_ms;       /* 0: 5 s */
    size_t queue_bytes_max;          /* of one way to one peer; 0: 64 MiB */
    unsigned queue_messages_max;     /* of a stream; 0: 4096 */
    uint64_t probe_ms;               /* 0: 4 s */
};

struct peers;

/* Fails: ERR_SYNTAX a version is none, ERR_LIMIT. */
err peers_new(const struct peers_config *config, const struct peers_handler *handler, void *ctx,
              struct peers **ret_peers);
/* Closes everything at once. Names that are being looked up come back to the loop later and free
 * themselves there. NULL is legal. */
void peers_free(struct peers *self);

/* Takes descriptor and session (NULL: plain) of a connection to a peer listener. Too many: the one
 * that has asked nothing for longest is closed. */
void peers_accept(struct peers *self, int fd, struct tls_session *session);

/* Dials new members, drops removed ones and follows changed URLs (url_change.c). Call it at start
 * and whenever replica_effects.members_changed is set. */
void peers_set_members(struct peers *self, const struct membership *members);

/* Encodes and writes what a pass sends; the messages are borrowed during the call. What a socket
 * does not take now stays queued within the bounds. */
void peers_send(struct peers *self, const struct raft_message *messages, size_t count);
/* For replica_send_queues. The loop runs another pass when a queue has drained. */
size_t peers_unsent_bytes(struct peers *self, uint64_t to, enum raft_message_type type);

/* Probes every peer now, except those that have yet to answer the last probe. */
void peers_probe(struct peers *self);

/* Sends a MsgSnap and what follows it. A few at once, one a member: its end, or that it cannot
 * begin, is reported as PEER_SNAPSHOT_SENT or _FAILED. Takes the body over in every case. */
void peers_send_snapshot(struct peers *self, const struct raft_message *message,
                         const struct peer_snapshot_body *body);
/* The origin and the history of the member that sends. */
struct origin peers_snapshot_origin(const struct peer_snapshot_in *from);
const struct history *peers_snapshot_history(const struct peer_snapshot_in *from);
/* The member may send on. */
void peers_snapshot_resume(struct peer_snapshot_in *from);
/* OK: what it sent is kept. No snapshot_cut comes any more. error's text is for its log. */
void peers_snapshot_answer(struct peer_snapshot_in *from, err error);

/* Asks the leader that each one names; each is answered by lease_answered, at the latest after
 * dialling and reading have had their time. */
void peers_ask_leases(struct peers *self, const struct replica_lease_forward *asks, size_t count);
/* Answers lease_asked. The peer that asked may be gone. */
void peers_lease_reply(struct peers *self, uint64_t number, err error,
                       const struct replica_lease_answer *answer);

/* The same for promotions; answered by promotion_answered. */
void peers_ask_promotions(struct peers *self, const struct replica_promote_forward *asks,
                          size_t count);
/* Answers promotion_asked, read_asked or replacement_asked, from the newest view. */
void peers_question_reply(struct peers *self, uint64_t number, err error);
/* Asks a member, whatever it is to us yet, for the hash of a revision; answered once by
 * hash_answered with number: OK; ERR_COMPACTED, ERR_FUTURE_REV; ERR_REFUSED, ERR_SYNTAX;
 * ERR_UNREACHABLE; ERR_LIMIT. */
void peers_ask_hash(struct peers *self, const struct member *member, int64_t revision,
                    uint64_t number);
/* Answers hash_asked; with an error, only hash->progress counts. The peer that asked may be gone.
 */
void peers_hash_reply(struct peers *self, uint64_t number, err error, const struct peer_hash *hash);

/* The peer URLs of a member or a remote, joined by commas; empty if the ID is unknown. */
struct bytes peers_urls_of(const struct peers *self, uint64_t id);
/* As it was configured. */
struct origin peers_origin(const struct peers *self);

struct peer_examiner;
struct peer_conn_net;
/* For an examiner (examiner.h) that shares these connections. */
struct peer_conn_net *peers_net(struct peers *self);
/* From now on the examiner serves its pages, and greets each peer that connects. NULL: none. */
void peers_set_examiner(struct peers *self, struct peer_examiner *examiner);

struct peer_status {
    bool receiving[2]; /* msgapp, message */
    bool sending[2];
    bool active;
    uint64_t since_ms; /* of the last change of active; 0: never */
    /* When it last denied us a stream: by a failed handshake, or by its answer. 0: never. */
    uint64_t rejected_ms;
    /* When it last finished the handshake and then gave no answer. Members do that if the caller's
     * certificate does not cover the caller's address. 0: never. */
    uint64_t hung_up_ms;
    uint64_t round_trip_ns;
    int64_t clock_difference_ns;
    struct cluster_version version;
    unsigned queued_messages;
    size_t queued_bytes;
};
/* False: no such peer. */
bool peers_status(const struct peers *self, uint64_t id, struct peer_status *ret_status);
