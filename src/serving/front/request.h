/* A request: one gRPC call or HTTP exchange, from its first byte to its last.
 * Thread: the front's.  Owns: its arena. The front frees it; a handler only answers or fails it. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "conns/large_messages.h"
#include "etcdserverpb.pb-c.h"
#include "front/access.h"
#include "front/fetcher.h"
#include "front/top.h"
#include "front/turns.h"
#include "front/window_loans.h"
#include "observe/span.h"
#include "replica/effects.h"
#include "replica/view.h"
#include "wire/splice.h"

struct request;

enum request_state {
    REQUEST_FREE,
    REQUEST_WAITING,  /* its message has arrived and waits for credit, a leader or its turn */
    REQUEST_OPEN,     /* its message is still arriving, or the front works on it */
    REQUEST_AT_CORE,  /* the core owes a reply with its token */
    REQUEST_ANSWERED, /* only its output is left */
};

/* Which limit of bounds.h a request counts against. */
enum request_credit {
    CREDIT_NONE,   /* its message has not arrived */
    CREDIT_WAITS,  /* it waits until other requests are answered */
    CREDIT_TAKEN,  /* it is being worked on */
    CREDIT_RESTS,  /* a stream or a lock waiter, which may stay for ever */
    CREDIT_UNREAD, /* answered, but the client has not read the answer */
};

/* Takes the core's reply, which is valid during the call. Runs inside a guard whose view
 * is at least as new as the reply. */
typedef void request_reply_fn(struct request *request, const struct replica_reply *reply);

/* Decodes and serves what a client has sent. */
typedef void request_input_fn(struct request *request, struct bytes input);

/* Something that a request waits for and that must be cancelled if the request ends first. */
struct request_wait {
    void (*cancel)(struct request_wait *self);
};

/* What a request has asked the core, as far as it can be asked again or withdrawn. */
struct core_question {
    enum replica_reply_kind kind;
    uint64_t token;
    uint64_t request_id; /* of a proposal */
    enum replica_lease_kind lease_kind;
    int64_t lease_id;
};

/* What is needed to propose a request's last entry again (api/propose.c). */
struct request_proposal {
    request_reply_fn *on_result;
    bool needs_space;
    uint8_t repeats;
};

/* What refusal.c knows of the last message, if it came while the member declined calls. */
struct request_refusal {
    uint32_t digest;
    bool has_digest;
    bool is_stuck; /* its client finds no better member */
};

struct request {
    struct list node; /* in the front's awaiting_leader, jobs or waiting bodies, or in no list */
    struct list conn_node;
    struct large_message large;
    struct window_loan loan;
    struct turn turn; /* with CREDIT_WAITS */
    struct front *front;
    struct front_conn *conn; /* NULL once the connection is gone */
    struct rpc_call *call;   /* NULL once the call is over, and for exchanges */
    struct http_exchange *exchange;
    const struct method *method; /* NULL for pages */
    uint32_t slot, generation;
    enum request_state state;
    enum request_credit credit;
    bool source_pending;  /* rpc holds the answer's data source, which may outlive the call */
    bool wants_leader;    /* a stream that ends if there is no leader for long */
    bool streaming;       /* an exchange whose response has begun */
    bool owes_answer;     /* a stream with a message whose answer a stop waits for */
    bool needs_space;     /* its next proposal counts against the quota */
    bool until_swept;     /* a physical compaction: answered when it has finished */
    bool hides_codes;     /* errors have the code Unknown, but for a deadline and ERR_DECLINED */
    bool asked;           /* it has been at the core at least once */
    bool may_have_effect; /* one of its proposals may be in a log */
    bool given_up;        /* by its client */
    bool deferred;        /* it has waited for its turn to have its token checked */
    bool only_reads;      /* a transaction that writes nothing */
    bool canonical;       /* raw is exactly as our encoder would write it */
    bool is_small;        /* by the message with which it asked for credit */
    bool audited;         /* the audit log has a record of it */
    struct audit_record *audit; /* it waits for the outcome; or NULL */
    uint64_t auth_revision;     /* for its next proposal, as in replica_proposal */
    uint64_t begin_ns;
    uint64_t range_ns;  /* when a range began to read; 0: not yet, or not a range */
    size_t bytes;       /* counted against the limits: the arena and `kept` */
    size_t entry_bytes; /* of its proposal, while the core holds it */
    size_t body_bytes;  /* counted in body_bound, in place of credit */
    struct shared_bound *body_bound;
    size_t message_bytes;
    size_t decoded_bytes; /* about what a large transaction takes when decoded; else 0 */
    struct bytes raw;     /* the encoded message */
    void *kept;           /* owns raw if the message had to wait; else NULL */
    struct bytes path;    /* of an exchange, without the query */
    const ProtobufCMessage *message;
    struct arena arena;
    struct request_access access;
    struct request_refusal refusal;
    struct top_tab tab;
    struct buf held;              /* input that is checked again after a barrier (dispatch.c) */
    request_input_fn *serve_held; /* set until then */
    request_input_fn *serve_body; /* set while the body of an exchange waits for credit */
    struct io_timer *deadline;    /* of an exchange with Grpc-Timeout; else NULL */
    struct {
        struct span *call, *operation; /* NULL: not traced */
        bool has_proposed;
    } trace;
    request_reply_fn *on_reply;
    struct request_proposal proposal;
    struct core_question question;        /* the last one */
    uint32_t password_mark;               /* while the store changes (store_switch.c) */
    bool (*job)(struct request *request); /* see front_add_job */
    bool job_is_new;                      /* added since its last slice began */
    struct fetcher fetcher;               /* see front_slice_begin */

    /* The handler sets the remaining fields. Each may be NULL. */

    /* The client of a stream sends no more. */
    void (*on_half_closed)(struct request *request);
    /* Ends a stream that must first answer its earlier messages (request_refuse_message). */
    void (*on_bad_message)(struct request *request, enum grpc_status status, struct bytes text);
    /* The core has been replaced, and will not reply to earlier calls of front_renew_lease. */
    void (*ask_again)(struct request *request);
    /* Replaces request_fail's answer, for a page with an error format of its own. */
    void (*fail)(struct request *request, err e);
    /* request_writable has become true again, or a fetch of the request has ended. */
    void (*on_writable)(struct request *request);
    struct request_wait *wait;
    /* Frees whatever the handler holds outside of the arena. */
    void (*release)(struct request *request);
    /* True if the request holds no pin, seq or bytes of the store now, and can go on after a
     * received snapshot. Without this hook a request goes on only if it has no release, wait or
     * job. */
    bool (*outlives_store)(const struct request *request);
    void *data;
};

/* Skips 0, which would make the token of the first front's first slot equal to TOKEN_NONE. */
static inline uint32_t token_next_generation(uint32_t generation)
{
    return generation % UINT32_MAX + 1;
}

/* For request.outlives_store. */
static inline bool request_outlives_always(const struct request *request)
{
    return true;
}

/* ── Answering. At the gateway, messages are written as JSON. ── */

/* Ends the request with an error of err_table.h, or with any status and text. */
void request_fail(struct request *self, err e);
void request_fail_text(struct request *self, enum grpc_status status, struct bytes text);
/* The same because of its newest message. */
void request_refuse_message(struct request *self, enum grpc_status status, struct bytes text);
/* Ends the request with one message: the parts, concatenated. */
void request_answer(struct request *self, const struct bytes *parts, unsigned part_count);
void request_answer_message(struct request *self, const ProtobufCMessage *message);
/* Sends one message of a stream. An exchange gets a line of JSON: {"result":…}. */
void request_send(struct request *self, const struct bytes *parts, unsigned part_count);
/* Appends an encoded response as the gateway's JSON. Fails: ERR_LIMIT of out. */
err request_write_json(struct request *self, const struct bytes *parts, unsigned part_count,
                       struct buf *out);
/* Ends a stream without an error. */
void request_finish(struct request *self);
/* False if too much output waits for the client. Once the client has read it, the request's job is
 * scheduled again and on_writable is called. */
bool request_writable(const struct request *self);
/* This member's response header, for answers that are spliced together from bytes. */
struct wire_header request_header(const struct request *self, const struct replica_view *view,
                                  int64_t revision);
/* The same for answers that are built as structs. Inside a guard. */
void request_set_header(struct request *request, Etcdserverpb__ResponseHeader *header,
                        int64_t revision);

/* ── Admission ── */

/* The checks that come before every call: learner, client's version, required leader.
 * Fails: with the error for the client. */
err request_admissible(struct request *self, const struct replica_view *view);
/* Moves a request that may stay for ever to CREDIT_RESTS, so that it holds up no others.
 * Idempotent. Fails: ERR_REQUEST_TOO_MANY_REQUESTS above bounds.resting. */
err request_rest(struct request *self);
/* Overwrites received bytes that hold a password, once nothing reads them any more. */
void request_wipe_input(const struct request *self, struct bytes input);
/* True if messages arrive one by one: gRPC, WebSocket, and a POST whose body stays open. */
bool request_can_pause(const struct request *self);
/* Stops or resumes the arrival of messages, if the request can pause. */
void request_set_paused(struct request *self, bool paused);
/* A stream has handled its message: frees the message and resets the arena. */
void request_forget_message(struct request *self);

/* The request's call and client, as the log and `etcdctl du` name a slow reader. */
struct mvcc_reader request_reader(const struct request *self);
/* Takes a pin in that name (mvcc_pin_take). Touch it under each later guard, because the core may
 * break it at any time. */
void request_pin(const struct request *self, uint64_t seq, struct mvcc_pin *ret_pin);
