/* What the files of the member protocol share.
 *
 *     peers.c         start, stop, the loop's stages
 *     peer_set.c      which peers exist
 *     url_change.c    which connections outlast a change of a peer's URLs
 *     peer.c          one peer: dialling, notices, reports
 *     send.c          outgoing messages, through stream_out.c or pipeline.c (POSTs)
 *     stream_in.c     incoming messages
 *     serve.c         routes other members' requests; ident.c checks them, response.c answers
 *     probe.c         peers' clocks and versions
 *     snapshot_in.c   receives a state; snapshot_out.c sends one
 *     leases.c        lease requests forwarded to the leader
 *     questions.c     promotions and downgrades
 *     claims.c        members that ask to be replaced
 *     hashes.c        hashes for the corruption check
 *     examiner.c      the doctor's pages; survey.c and visit.c dial for them
 *     pages.c         /members and /version */
#pragma once

#include "lease/lease.h"
#include "peer/auth_report.h"
#include "peer/examiner.h"
#include "peer/fitness.h"
#include "peer/learner_report.h"
#include "peer/peer_conn.h"
#include "peer/peer_metrics.h"
#include "peer/peers.h"
#include "peer/refusals.h"
#include "peer/request.h"
#include "peer/served.h"
#include "peer/stream.h"
#include "state/ids.h"

#define ORIGIN_HEADER  "X-Coracle-Origin"
#define HISTORY_HEADER "X-Coracle-History"
#define TOKEN_HEADER   "X-Coracle-Token-Digest"
/* Its sender can read a snapshot in the form of state/snapshot_stream.h. */
#define SNAPSHOT_HEADER "X-Coracle-Snapshot"
#define SNAPSHOT_STREAM "stream-1"
/* The ID of the member that answers a probe. */
#define MEMBER_HEADER "X-Coracle-Member"

#define POSTERS   4u
#define POSTS_MAX 64u
/* Members of our cluster that we do not know yet; the oldest gives way. */
#define REMOTES_MAX 64u
/* Bodies of one post, and of all that are arriving at once. */
#define POST_BYTES_MAX      ((size_t)64 << 20)
#define POST_HELD_BYTES_MAX ((size_t)128 << 20)

/* States that are sent at once, and how much of one is read at a time. */
#define SNAPSHOTS_MAX        4u
#define SNAPSHOT_CHUNK_BYTES ((size_t)256 << 10)

struct peer;
struct snapshot_out;

/* A stream that we read: our GET. */
struct stream_in {
    struct peer *peer;
    enum peer_way way;
    struct peer_conn *conn; /* NULL: waiting to dial again */
    size_t url_at;          /* of the connection */
    struct stream_decoder *decoder;
    struct buf answer; /* the text of a refusal */
    struct io_timer timer;
    bool open;
    uint64_t theirs;   /* cluster id that it answered with */
    uint64_t since_ms; /* when it was last opened; 0: never */
    unsigned failures;
    unsigned quick_dials;     /* that are left since an open stream ended */
    struct peer_url open_url; /* of that stream, without its text */
};

/* A stream that we write: the answer to its GET. */
struct stream_out {
    struct serving serving;
    struct peer *peer;
    enum peer_way way;
    struct http_exchange *exchange; /* NULL: it has not asked */
    struct stream_encoder encoder;
    struct buf gathered; /* of this pass */
    unsigned gathered_messages;
    struct list frames; /* handed to rpc, not yet written */
    unsigned queued_messages;
    size_t queued_bytes;
    uint64_t since_ms;
    bool full_said;
};

struct peer_post {
    struct list node;
    uint64_t since_ms;
    size_t len;
    uint8_t data[];
};

struct poster {
    struct peer *peer;
    struct peer_conn *conn;
    size_t url_at;
    struct peer_post *post; /* being sent */
    uint64_t idle_since_ms;
};

enum probe_step { PROBE_IDLE, PROBE_CLOCK, PROBE_VERSION };

struct probe {
    struct peer *peer;
    struct peer_conn *conn;
    size_t url_at;
    struct io_timer timer;
    enum probe_step step;
    uint64_t begin_ns, begin_wall_ns;
    uint64_t begin_commit_index;
    uint64_t round_trip_ns;
    int64_t difference_ns;
    uint64_t clock_said_ms; /* 0: never */
};

struct url_change {
    struct peer_request check;    /* zeroed unless it is under way */
    bool has_answered;            /* to the last check, since our message stream was opened */
    struct peer_url answered_url; /* the listed one at which it has, without its text */
    bool is_displaced; /* a second process may have called since our message stream was opened */
};

struct peer {
    struct list node; /* peers.peers or peers.remotes */
    struct peers *peers;
    uint64_t id;
    bool is_remote; /* posts only */
    char id_text[ID_TEXT_MAX];
    char *urls_text; /* as given, joined by commas: to see a change */
    struct peer_url *urls;
    size_t url_count;
    size_t url_at; /* the one that is tried next */
    struct url_change url_change;
    struct stream_in in[PEER_WAYS];
    struct stream_out out[PEER_WAYS];
    struct list posts;
    unsigned post_count;
    size_t post_bytes; /* of the queue and the posters */
    bool pipeline_full_said;
    struct poster posters[POSTERS];
    struct probe probe;
    bool takes_posts; /* the last one has arrived, after our message stream had closed */
    bool active;
    bool has_other_history;           /* or origin, when it last answered */
    bool has_passed;                  /* a comparison of origins and histories */
    bool is_gone;                     /* has been reported so since a stream was last open */
    uint64_t active_since_ms;         /* of the last change; 0: never */
    uint64_t rejected_ms, hung_up_ms; /* as in peer_status */
    struct cluster_version version;
    struct snapshot_out *snapshot; /* that is sent to it; NULL: none */
    bool takes_stream;             /* by its last SNAPSHOT_HEADER */
    uint64_t snapshot_after_ms;    /* it did not take one, and gets none before */
    /* Reports that wait for the input stage. */
    bool report_snapshot_sent;
    bool report_unreachable, report_snapshot_failed, report_active, report_version;
    bool report_unreadable, report_gone, report_interrupted, report_dialable;
    /* Said, until it is over. */
    bool unreachable_said, cluster_said, version_said, removed_said, refused_said;
    struct peer_metrics *metrics; /* NULL: a remote */
};

struct peers {
    struct peers_handler handler;
    void *ctx;
    struct peer_conn_net net;
    struct io_loop *loop;
    uint64_t member_id, cluster_id;
    char id_text[ID_TEXT_MAX];
    char cluster_text[ID_TEXT_MAX];
    struct origin origin;
    char origin_text[ORIGIN_TEXT_BYTES];
    char token_text[ID_TEXT_MAX];
    char history_text[HISTORY_TEXT_BYTES];
    char *urls_text; /* joined by commas */
    char server_version_text[32];
    char min_version_text[32];
    struct cluster_version server_version, min_version;
    uint64_t dial_timeout_ms, read_timeout_ms, write_timeout_ms, probe_ms;
    size_t queue_bytes_max;
    unsigned queue_messages_max;
    struct io_stage input_stage, output_stage;
    struct io_timer heartbeat_timer;
    struct list peers;
    struct list remotes;
    unsigned remote_count;
    struct io_workers *bulk;
    unsigned snapshot_count;  /* that are sent */
    struct list snapshots_in; /* that are arriving */
    struct list incoming;     /* posts that are arriving */
    size_t incoming_bytes;
    struct peer_leases *leases;
    struct peer_questions *questions;
    struct served_list claims;
    struct peer_hashes *hashes;
    struct peer_examiner *examiner; /* borrowed; may be NULL */
    struct refusals refusals;
    struct other_cluster other_cluster;
    uint64_t other_cluster_until_ms;
    bool reports_due;
    bool shut_down;
};

/* ── find.c, peer.c ── */
/* Find a member, a remote, or either. Return NULL if there is none. */
struct peer *peers_find(const struct peers *self, uint64_t id);
struct peer *peers_find_remote(const struct peers *self, uint64_t id);
struct peer *peers_find_any(const struct peers *self, uint64_t id);
struct peer_conn *peer_dial(struct peer *self, size_t *ret_url_at,
                            const struct peer_conn_owner *owner, void *ctx);
/* For a request whose body takes long to send: no read timeout, and a longer write timeout. */
struct peer_conn *peer_dial_for_long(struct peer *self, size_t *ret_url_at,
                                     const struct peer_conn_owner *owner, void *ctx);
/* Makes the next dial try the peer's next URL. */
void peer_url_failed(struct peer *self, size_t url_at);
/* url_count if the URL is not listed. */
size_t peer_url_index(const struct peer *self, const struct peer_url *url);
bool stream_in_is_at_former_url(const struct stream_in *stream);
/* Whether the connection must be closed because of its URL. NULL is legal. */
bool peer_conn_is_outdated(const struct peer *self, const struct peer_conn *conn);
bool peer_is_undialable(const struct peer *self);

/* Starts a request on the peers' net, with their timeouts for dialling and reading. */
void peers_request(struct peers *self, struct peer_request *request,
                   struct peer_request_config config);
/* etcd tells the reasons of its refusals apart only by their texts. */
bool peer_text_holds(struct bytes text, const char *part);

void peers_notice(struct peers *self, const struct peer_notice *notice);
/* Each kind of failure is logged once, until peer_works is called. */
void peer_failed(struct peer *self, const char *way, err why);
void peer_works(struct peer *self);
/* Logs that the peer refused our request. `theirs` is the cluster id in its answer, or 0. */
void peer_refused(struct peer *self, const char *way, unsigned status, struct bytes text,
                  uint64_t theirs);
/* Logs that we refused a request. */
void peer_say_refused(struct peers *self, uint64_t from, const char *detail);

/* Checks a message's sender and recipient, and passes the message to the replica. */
void peers_step(struct peers *self, struct peer *from, const struct raft_message *message);
/* Call when a stream opens or closes, or a post ends. A peer is active while we read its message
 * stream, and it reads ours or takes our posts. */
void peer_update_active(struct peer *self, enum peer_direction changed, err why);
/* Messages on that stream may be lost. NULL: a post. */
void peer_report_loss(struct peer *self, const struct stream_out *stream);
/* Call after setting a peer's report_* flag. The next input stage delivers the reports. */
void peers_reports_later(struct peers *self);
void peers_deliver_reports(struct peers *self);

/* ── peer_set.c ── */
/* Adds or refreshes a remote from the header X-PeerURLs. */
void peers_learn_remote(struct peers *self, uint64_t id, struct bytes urls);
void peers_remove_all(struct peers *self);
/* Joins URLs with commas. The caller frees the result. */
char *peer_urls_join(const char *const *urls, size_t count);

/* ── url_change.c ── */
/* Call when the peer has got other URLs. */
void url_change_begin(struct peer *self);
/* Call when the peer asks for a stream that is open already. */
void url_change_displaced(struct peer *self);
/* Begins a check of the listed URLs, if one is due. */
void url_change_check(struct peer *self);
void url_change_cancel(struct peer *self);

/* ── outdated.c ── */
/* Call when the peer has got other URLs, or a stream that we read has ended. */
void peer_close_outdated(struct peer *self);

/* ── ident.c ── */
/* Major and minor of a version with whatever follows. Fails: ERR_SYNTAX. */
err peer_cluster_version_parse(struct bytes text, struct cluster_version *ret_version);
#define REQUEST_HEADERS_MAX 10u
/* Of our requests; to: the X-Raft-To of streams, or NULL. */
size_t peer_request_headers(struct peers *self, const char *to, const char *content_type,
                            struct http_header ret_headers[REQUEST_HEADERS_MAX]);
/* Our HISTORY_HEADER. Valid until the next call. */
struct http_header peer_history_header(struct peers *self);
/* Whether the headers show a member of another cluster, origin or history, whose indexes, hashes
 * and users say nothing about ours. etcd may send none of them. Another origin or history is
 * logged, and noted in the peer. */
bool peer_request_is_foreign(struct peers *self, const struct http_exchange *exchange);
bool peer_answer_is_foreign(struct peer *self, const struct peer_conn *conn);
/* False if the answer's headers show that another server has given it. A wrong URL may lead to any
 * server. Members of etcd name neither themselves nor their cluster in most answers. */
bool peer_is_answering(struct peer *self, const struct peer_conn *answer);
/* Whether a request comes from our cluster and history, and from a version that we bear. NULL: it
 * does; else the text that refuses it, with 412. */
const char *peer_request_incompatible(struct peers *self, const struct http_exchange *exchange);

/* ── serve.c ── */
extern const struct rpc_handler peer_serve_handler;
/* Posts that stopped arriving. */
void peer_serve_sweep(struct peers *self);

/* ── response.c ── */
/* Checks a raft request's method, version and cluster. Returns false if it has refused it. */
bool peer_serve_admits(struct peers *self, struct http_exchange *exchange, const char *method);
#define TEXT_PLAIN "text/plain; charset=utf-8"
/* Status, text and a newline, as Go's http.Error; headers of ours besides. */
void peer_serve_text(struct peers *self, struct http_exchange *exchange, unsigned status,
                     const char *text);
/* Follows etcd's text for a removed member. */
#define FORCED_OUT_TEXT " (by --force-new-cluster; keep its data)"
/* In place of etcd's "cluster ID mismatch", which it must not contain. */
#define RESTORED_CLUSTER_TEXT "cluster ID differs: this cluster was restored from a snapshot"
/* That the sender is removed: 403 to a post, 410 to a request for a stream. */
void peer_serve_removed(struct peers *self, struct http_exchange *exchange);
void peer_serve_gone(struct peers *self, struct http_exchange *exchange);
void peer_serve_method_not_allowed(struct http_exchange *exchange, const char *allow);
void peer_serve_body(struct peers *self, struct http_exchange *exchange, unsigned status,
                     const char *content_type, struct bytes body);
/* 200, of what was so as of this entry: in X-Raft-Index, as etcd's v2 pages have it. */
void peer_serve_body_at(struct peers *self, struct http_exchange *exchange, uint64_t index,
                        const char *content_type, struct bytes body);

/* As peer_serve_body, with one more header. */
void peer_serve_body_with(struct peers *self, struct http_exchange *exchange, unsigned status,
                          const char *content_type, struct bytes body, struct http_header header);

/* ── pages.c ── */
/* The list of members, as GET /members has it. */
void peer_serve_members(struct peers *self, struct http_exchange *exchange);
void peer_pages_serve(struct peers *self, struct http_exchange *exchange, struct bytes path);

/* ── stream_in.c ── */
void stream_in_init(struct stream_in *self, struct peer *peer, enum peer_way way);
void stream_in_done(struct stream_in *self);
/* Dials now if it waits: the peer has just shown that it lives. */
void stream_in_kick(struct stream_in *self);
/* Gives up the stream or the attempt, and dials now. */
void stream_in_redial(struct stream_in *self);

/* ── stream_out.c ── */
void stream_out_init(struct stream_out *self, struct peer *peer, enum peer_way way);
void stream_out_done(struct stream_out *self);
/* The answer to its GET has begun; the stream that it had before ends. */
void stream_out_attach(struct stream_out *self, struct http_exchange *exchange);
/* The exchange is gone. */
void stream_out_detach(struct stream_out *self, err why);
/* The peer has been removed. Its queued messages are still written, then the stream ends. */
void stream_out_leave(struct stream_out *self);
static inline bool stream_out_is_open(const struct stream_out *self)
{
    return self->exchange != NULL;
}
/* False: full; the message is to be dropped. */
bool stream_out_put(struct stream_out *self, const struct raft_message *message);
/* What was gathered goes to the connection. */
void stream_out_flush(struct stream_out *self);
void stream_out_heartbeat(struct stream_out *self);

/* ── pipeline.c ── */
void pipeline_init(struct peer *peer);
void pipeline_done(struct peer *peer);
/* False: full. */
bool pipeline_put(struct peer *peer, const struct raft_message *message);
/* Closes connections that nobody has needed for a while. */
void pipeline_sweep(struct peer *peer);
void pipeline_close_outdated(struct peer *peer);

/* ── snapshot_out.c ── */
/* The peer goes: nothing is reported any more. */
void snapshot_out_cancel(struct peer *peer);
void snapshot_out_close_outdated(struct peer *peer);

/* ── snapshot_in.c ── */
void snapshot_in_begin(struct peers *self, struct http_exchange *exchange);
void snapshot_in_body(struct serving *serving, struct bytes piece);
void snapshot_in_body_end(struct serving *serving);
void snapshot_in_closed(struct serving *serving);
/* States that stopped arriving. */
void snapshot_in_sweep(struct peers *self);

/* ── probe.c ── */
void probe_init(struct probe *self, struct peer *peer);
void probe_done(struct probe *self);
/* Probes now instead of at the next period: a peer that comes back may run another version. */
void probe_kick(struct probe *self);
void probe_close_outdated(struct probe *self);

/* ── leases.c ── */
struct peer_leases *peer_leases_new(struct peers *peers);
void peer_leases_free(struct peer_leases *self);
/* What has come of questions goes to the handler; in the input stage. */
void peer_leases_deliver(struct peer_leases *self);
/* Closes connections that nobody has needed for a while. */
void peer_leases_sweep(struct peer_leases *self);
void peer_leases_close_outdated(struct peer_leases *self, const struct peer *peer);
/* A request at one of its two paths; false: another path. */
bool peer_leases_serve(struct peers *self, struct http_exchange *exchange, struct bytes path,
                       struct bytes body);

/* ── questions.c ── */
struct peer_questions *peer_questions_new(struct peers *peers);
void peer_questions_free(struct peer_questions *self);
/* As the calls of leases.c with such names. */
void peer_questions_deliver(struct peer_questions *self);
void peer_questions_close_outdated(struct peer_questions *self, const struct peer *peer);
bool peer_questions_serve(struct peers *self, const struct peer_conn *conn,
                          struct http_exchange *exchange, struct bytes path);

/* ── claims.c ── */
void peer_claims_init(struct peers *self);
void peer_claims_done(struct peers *self);
/* A request at its path; false: another path. */
bool peer_claims_serve(struct peers *self, const struct peer_conn *conn,
                       struct http_exchange *exchange, struct bytes path);
/* As peers_question_reply; false: the number is no claim's. */
bool peer_claims_reply(struct peers *self, uint64_t number, err error);

/* ── hashes.c ── */
struct peer_hashes *peer_hashes_new(struct peers *peers);
void peer_hashes_free(struct peer_hashes *self);
/* A request at its path; false: another path. */
bool peer_hashes_serve(struct peers *self, struct http_exchange *exchange, struct bytes path,
                       struct bytes body);

/* ── answers.c ── */
/* The body of GET /members/hashkv. Fails: ERR_SYNTAX. */
err peer_hash_request_parse(struct bytes json, int64_t *ret_revision);
/* The answer to /raft/probing. Fails: ERR_SYNTAX. */
err peer_probe_parse(struct bytes json, bool *ret_ok, int64_t *ret_wall_ns);
