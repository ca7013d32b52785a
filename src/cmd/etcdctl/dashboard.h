/* `etcdctl dashboard`: the members' status pages for a browser that lacks etcdctl's credentials.
 *
 *     browser ─ http://127.0.0.1:PORT/SECRET/HOST:PORT/PATH ─> cmd_dashboard.c     who may ask what
 *     member <─ https://HOST:PORT/status/PATH ───────────────  dashboard_relay.c   TLS and login
 *
 * Thread: the program's. */
#pragma once

#include "client/page.h"
#include "rpc/http.h"
#include "tool/command.h"

struct dashboard_options {
    int64_t port;
};

extern const struct flag dashboard_flags[];

int command_run_dashboard(struct ctl *ctl, const void *options, struct strings args);

/* One of --endpoints. Each has its own login, because a member that is cut off does not know the
 * tokens that the others have issued since. */
struct dashboard_member {
    const char *authority;              /* HOST:PORT */
    struct client_page_request request; /* what all requests to it have in common */
    struct bytes credentials;           /* the body of a login; empty: etcdctl does not log in */
    char *token;                        /* malloc's; NULL: none */
    uint64_t login_not_before_ms;
    bool is_login_refused;               /* the member has rejected the user or password */
    const struct dashboard_member *next; /* all endpoints form a ring */
};

/* Logs in, and waits for the answer. False only if the member has rejected the user or password:
 * the page must also open without a quorum, when no login succeeds. */
bool dashboard_member_log_in(struct dashboard_member *self, struct arena *arena);
/* Answers the exchange with the member's /status/TARGET. */
void dashboard_relay_start(struct client_pages *pages, struct dashboard_member *member,
                           struct http_exchange *exchange, struct bytes target, struct bytes body);
/* Answers with a page of its own that says what has failed, and links to the endpoints.
 * `skips_first`: it is the one that has failed. */
void dashboard_offer_members(struct http_exchange *exchange, unsigned status, const char *failure,
                             const struct dashboard_member *first, bool skips_first);
/* For the last event of every exchange. */
void dashboard_relay_closed(struct http_exchange *exchange);
/* Answers with an error in the form that the page shows. */
void dashboard_refuse(struct http_exchange *exchange, unsigned status, const char *message);
