/* Who makes a request, and whether they may. A handler does not have to ask:
 *
 *  1. No handler runs before its method's rule (auth/auth_decide.h) has passed for the message.
 *  2. The rule is checked again after each read barrier, if users or roles have changed meanwhile.
 *  3. The handler reads from the very view by which it was checked.
 *  4. Proposals carry the caller, and every member checks them again when it applies them.
 *
 * Only a handler that goes on to read newer views, such as a watch, asks again itself.
 *
 * Thread: the front's, inside a guard. */
#pragma once

#include "auth/auth_decide.h"
#include "replica/view.h"

struct request;

/* The part of struct request that says who the caller is. */
struct request_access {
    struct bytes handshake_token; /* of a WebSocket; lies in its exchange */
    struct auth_caller caller; /* valid until the request is freed; empty if nobody is identified */
    uint64_t stamp;            /* auth_view_stamp of the view that last permitted the request */
    uint64_t first_index;      /* applied when the caller was first identified */
    bool by_certificate;
    bool began_open;  /* authentication was disabled when the caller was first identified */
    bool is_narrowed; /* see v2_fence.h */
    bool token_is_forged;
    bool token_has_ended;   /* it was a simple token of a store that a snapshot has replaced */
    bool is_settled;        /* it has been checked by a view that was not in doubt (dispatch.c) */
    uint8_t short_name[24]; /* the name lies here if it fits, */
    uint8_t *long_name;     /* or else here */
};

/* The token that came with the request. data is NULL if there is none. */
struct bytes access_token(const struct request *request);
/* The common name of the connection's certificate. False if there is none that counts. */
bool access_certificate_name(const struct request *request, struct bytes *ret_name);
/* Keeps a copy of the caller with the request. */
void access_set_caller(struct request *request, struct auth_caller caller);

/* Identifies the caller and applies the rule. An administrative call needs a current JWT.
 * Fails: ERR_INVALID_AUTH_TOKEN, ERR_AUTH_STATE_INCOMPLETE, or as auth_decide. */
err access_check(struct request *request, const struct replica_view *view, enum auth_rule rule,
                 const ProtobufCMessage *message);
/* The caller of a watch or another wait that was permitted earlier. Such a wait outlives its token:
 * only the user's permissions count. */
struct auth_caller access_waiting_caller(struct request *request, const struct replica_view *view);
/* True if the refusal concerns a certificate that was taken for the caller because no token could
 * be had yet. The client may have a password, too. */
bool access_login_may_help(const struct request *request, err refused);
/* Checks request->message again if users or roles have changed. Fails: as access_check. */
err access_recheck(struct request *request, const struct replica_view *view);
/* Ends the request, or refuses the message of a stream, in the way of its method. */
void access_refuse(struct request *request, const ProtobufCMessage *message, err why);
/* The usual way, for a method's own `refuse`. */
void access_fail(struct request *request, err why);
