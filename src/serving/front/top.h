/* Counts the load of the last minute by client, prefix and method, for `etcdctl top`.
 *
 *     a request's tab ── at its end, or twice a second ──> the front's three tables (top_table.h)
 *
 * Each front has tables for four periods of 15 s, and reuses the oldest. A report merges those of
 * all fronts. A client is a user's or a certificate's name with an IP address. A prefix is a key's
 * first two folders. Calls without a key have no prefix.
 *
 * Thread: the front's. */
#pragma once

#include "base/list.h"
#include "front/top_table.h"
#include "io/loop.h"
#include "io/socket.h"

#include <protobuf-c/protobuf-c.h>

struct request;
struct top;

enum top_by { TOP_BY_CLIENT, TOP_BY_PREFIX, TOP_BY_METHOD, TOP_TABLES };

/* Where a connection comes from. */
struct top_host {
    uint64_t tag;
    uint8_t ip_len; /* 0: a unix socket */
    uint8_t ip[TOP_IP_BYTES];
};

/* What a request has cost since it was last settled. Code that does work adds to `counts`. Calls
 * and bytes are turned into processor time later. */
struct top_tab {
    uint64_t counts[TOP_COUNTS];
    struct list node;    /* in the list of tabs to settle soon, if is_listed */
    const char *page;    /* the registered path of an exchange without a method, or NULL */
    uint64_t body_bytes; /* of an exchange's response, as far as they are settled */
    uint64_t prefix_tag; /* 0: no prefix */
    bool is_listed;
    uint8_t prefix_len;
    uint8_t prefix[TOP_NAME_BYTES];
};

/* NULL if there is no memory. */
struct top *top_new(struct io_loop *loop);
/* After all requests are freed. */
void top_free(struct top *self);
void top_host_init(struct top_host *host, const struct io_socket *socket);

/* Takes the prefix from a unary call's message. */
void top_note_message(struct request *request, const ProtobufCMessage *message);
/* A stream has created a watcher of this key. */
void top_note_watch(struct request *request, struct bytes key);
/* A stream sends a message. */
void top_note_sent(struct request *request, size_t bytes);
/* For a request that may go on for long: its tab is settled within half a second. */
void top_settle_soon(struct request *request);
/* The request's call or exchange is over. */
void top_settle(struct request *request);
/* The request is about to be freed. */
static inline void top_forget(struct top_tab *tab)
{
    if (tab->is_listed)
        list_remove(&tab->node);
}

/* Merges one set of all fronts of the process into the report. */
void top_read_set(const struct top *self, enum top_by by, unsigned set, struct top_report *report);
/* The time that a report covers now. */
uint64_t top_window_ms(const struct top *self);
