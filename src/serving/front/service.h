/* How services plug into the front. A service is a table of gRPC methods, HTTP pages and hooks;
 * the front calls a service only through that table. This header also brings in what handlers use.
 * Thread: the front's, except where noted. */
#pragma once

#include "front/context.h"
#include "front/request.h"
#include "front/to_core.h"
#include "wire/decode.h"

struct method {
    const char *name;
    const ProtobufCMessageDescriptor *input, *output;
    enum auth_rule rule; /* who may call it while authentication is enabled; see access.h */
    /* Called for each message, which lies in the request's arena. */
    void (*run)(struct request *request, const ProtobufCMessage *message);
    /* Called instead of `run` if the rule refuses the caller. NULL: the request fails with `why`.
     */
    void (*refuse)(struct request *request, const ProtobufCMessage *message, err why);
    const char *gateway;       /* path at the JSON gateway; NULL: none */
    const char *gateway_alias; /* an older path that is also served */
    bool client_streams, server_streams;
    bool keeps; /* the handler uses the message's bytes after it has returned */
    /* It changes the cluster, and apply cannot check its caller, so it is checked after a read
     * barrier. Otherwise a member that is behind would obey a root whose role has been revoked. */
    bool checked_fresh;
    /* The same, but too frequent and too harmless for a barrier of its own. It waits for one only
     * if authentication is disabled and there is no leader. */
    bool checked_once;
    /* etcd's Go client logs in before it resumes its watches. It gives them up for good if the
     * login fails with a text that it knows, so passing failures get another text. */
    bool logs_in;
    bool has_password;  /* the front wipes the request's memory after use */
    bool on_learner;    /* a learner serves it too (the handler may still refuse) */
    bool blocks;        /* unary, but may wait for ever: aborted if an HTTP client half-closes */
    bool ends_if_empty; /* the stream ends if the client half-closes before its first message */
    const char *duration_label; /* `type` in etcd_server_request_duration_seconds; NULL: none */
    const char *failure_label;  /* `API` in etcd_network_server_stream_failures_total */

    /* Filled in by services_register. */
    const char *service;
    struct method_metrics *metrics;
};

/* Fills in a method's input, output and rule. A row that leaves out the rule does not compile. */
#define METHOD_TYPES(in, out, who) \
    .input = &in##__descriptor, .output = &out##__descriptor, .rule = (who)

struct page {
    const char *path;
    /* body is valid during the call. */
    void (*serve)(struct request *request, struct bytes body);
    /* If set, only GET and HEAD are served, and this is the Allow header of the refusal. */
    const char *allow;
    /* Answers for request_fail, if the page has an error format of its own. */
    void (*fail)(struct request *request, err e);
    /* While authentication is enabled: AUTH_RULE_IDENTIFIED and AUTH_RULE_USER say who may GET the
     * page, and everything else is for root alone. AUTH_RULE_OPEN lets anybody send any request,
     * and is the only way to be served while the member cannot know whether it is enabled. */
    enum auth_rule rule;
    bool has_own_guard; /* in place of a rule: `serve` checks the caller */
    bool for_v2;        /* with --enable-v2 anybody may GET it, because v2 clients have no tokens */
    bool needs_v2;      /* it exists only while pages_serve_v2 */
    bool checked_fresh; /* as for a method; GET and HEAD count as reading calls */
    bool for_browsers;  /* guarded against DNS rebinding also without an Origin (web_guard.h) */
    bool subtree;       /* also serves every path below path + "/" */
    bool on_metrics;    /* also served on --listen-metrics-urls */
};

/* Every field may be NULL. */
struct service {
    const char *name;             /* as in gRPC paths: "etcdserverpb.KV" */
    const struct method *methods; /* ends with a zeroed row */
    const struct page *pages;     /* ends with a zeroed row */
    /* Called once, by services_register. */
    void (*register_metrics)(void);

    /* Makes the service's state for one front, before the front's loop runs. The hooks below are
     * called only if there is such a state. */
    void *(*open)(struct front *front);
    /* Frees the state, after all requests of the front are gone. */
    void (*close)(void *state);
    /* For a state that outlives a received snapshot; any other is closed and opened anew. The first
     * hook lets go of the old store. The second runs inside a guard of the new one. */
    void (*leave_store)(void *state);
    void (*enter_store)(void *state);
    /* The core has published a view. Thread: the core's. */
    void (*view_changed)(void *state, const struct replica_view *view);
    /* A stream with wants_leader has begun. */
    void (*leader_wanted)(void *state);
    /* The member is idle: frees memory that is only kept for reuse. */
    void (*free_spares)(void *state);
};

/* Adds a service to all fronts of the process. Call it after call_metrics_init and before the first
 * front_new. The table is borrowed for ever. Registering it again does nothing. */
void services_register(const struct service *service);
/* What the registered service's `open` returned for this front. */
void *service_state(const struct front *front, const struct service *service);
