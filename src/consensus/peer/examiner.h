/* Answers the doctor's questions, for a member or for its stand-in.
 *
 *     GET /doctor         ─> describe ─────────────────────────────> the report
 *     GET /doctor/links   ─> describe ─> add_disks ─> survey ──────> the report with its links
 *     peer_examiner_ask   ─> describe ─> add_disks ─> deep survey ─> all members' reports
 *     peer_examiner_greet ─> describe ─> one member's report ───────> greeted
 *
 * Only a deep survey waits for other members' surveys, so members never wait for each other in a
 * circle. Few examinations of each kind run at once, and more are refused.
 *
 * Thread: the net's.  Owns: the examinations that run. */
#pragma once

#include "peer/survey.h"

struct peer_examiner;

struct peer_examiner_config {
    struct peer_conn_net *net;  /* must outlive the examiner */
    struct io_workers *workers; /* for add_disks */
    /* A new report, without links and disks. */
    Doctorpb__Chart *(*describe)(void *ctx, struct arena *arena);
    /* On a worker, perhaps after peer_examiner_free. */
    void (*add_disks)(void *ctx, Doctorpb__Chart *report, struct arena *arena);
    /* Both reports are valid during the call. May be NULL if nobody is greeted. */
    void (*greeted)(void *ctx, const Doctorpb__Chart *own, const Doctorpb__Chart *theirs);
    void *ctx;
};

struct peer_examiner *peer_examiner_new(const struct peer_examiner_config *config);
/* Ends all examinations. Those on a worker free themselves when they come back. NULL is legal. */
void peer_examiner_free(struct peer_examiner *self);

/* Serves a request at one of the two paths; false: another path. If the exchange closes while it
 * has data, pass that to served_left. */
bool peer_examiner_serve(struct peer_examiner *self, struct http_exchange *exchange,
                         struct bytes path);

/* The result is valid during the call. It is NULL if the examiner is being freed. */
typedef void peer_examined_fn(void *ctx, const struct survey_result *result);
/* `done` is called once, later. Fails: ERR_LIMIT. */
err peer_examiner_ask(struct peer_examiner *self, peer_examined_fn *done, void *ctx);

/* Fetches the report of a member that has just connected. */
void peer_examiner_greet(struct peer_examiner *self, uint64_t member_id);
