/* The client as its own files see it: client.c has endpoints, choice.c picks one, call.c
 * one call's way.
 *
 *     client_call_start ─> waiting ─connection─> sent ─closed─> ended ─service─> done
 *                             ▲                   │
 *                             └──── repeated ─────┘
 */
#pragma once

#include "base/buf.h"
#include "base/prng.h"
#include "client/client.h"
#include "client/endpoint_conn.h"
#include "client/login.h"

struct client {
    struct hub hub;
    struct login login;
    struct endpoint_conn_config conn_config;
    struct endpoint_conn **conns; /* the newest of each endpoint; the hub lists all */
    char **endpoint_texts;        /* they outlive the connections */
    unsigned conn_count;
    unsigned next;         /* whose turn it is among the connected */
    unsigned next_dial;    /* and among those to be connected */
    uint64_t last_dial_ms; /* when an attempt for any call began; 0: never */
    struct list waiting, sent, ended;
    struct prng prng;
    char *user_agent;
    size_t send_bytes_max;
    bool eager;
    bool fail_if_refused;
    bool closing;
};

struct client_call {
    struct client *client;
    struct list node; /* waiting, sent or ended */
    struct client_request request;
    struct buf message; /* encoded, for as long as it may be sent */
    struct arena piece; /* of a stream: the message that is being sent */
    uint64_t deadline_ms;
    uint64_t not_before_ms;
    uint64_t token_number; /* of the token that the last attempt carried */
    unsigned attempts;
    unsigned endpoint; /* where it was sent to */
    struct rpc_client_call *rpc;
    bool read;
    bool cancelled;
    bool moving;   /* its attempt was cancelled to leave a sick member */
    bool declined; /* its last attempt was */
    bool answered; /* a message has come */
    bool garbled;  /* one that could not be decoded */
    struct client_result result;
};

/* Waits no longer than its deadline; sends where there is a connection. False: it needs one. */
bool call_serve(struct client_call *self, uint64_t now_ms);
void call_end(struct client_call *self, enum grpc_status status, bool local, struct bytes text);
/* Tells its holder, and frees it. */
void call_done(struct client_call *self);

/* Leaves its member if that is sick, if another is well, and if the call can be repeated. */
void call_move_if_better(struct client_call *self);

/* The named endpoint, or the healthiest connected one whose turn it is. NULL: the call must wait.
 */
struct endpoint_conn *client_pick(struct client *self, int endpoint);
/* The connection whose `failure` tells best why nothing is connected. */
const struct endpoint_conn *client_failed_conn(const struct client *self, int endpoint);
/* Why calls to the endpoint fail at once, by client_config's bars and fail_if_refused; or NULL. */
const char *client_refusal(const struct client *self, int endpoint);

/* The settings with their defaults filled in; without the user agent. */
struct endpoint_conn_config client_conn_config_of(const struct client_config *config);
struct rpc_limits client_limits_of(const struct client_config *config);
