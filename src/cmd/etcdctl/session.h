/* What a command holds by a lease that is kept alive: a lock, a leadership. Everyone who wants it
 * puts a key below its name, NAME/LEASE; the one whose key was created first has it, and each of
 * the others waits for the key right before its own to go.
 *
 * All calls run the loop until they are done. SIGINT and SIGTERM interrupt them ("context
 * canceled"), and so does the loss of the session.
 *
 * A session is lost once a member says that its lease or its key is gone, or once the lease may
 * have expired: a whole TTL after the last answered renewal was sent. Renewals go on until
 * session_end, because one that still succeeds keeps the next holder waiting while this one stops.
 * What returns int returns an exit code; it has said its error.
 * Thread: one at a time.  Owns: lease, keepalive, watches.
 * etcd's own clients lock and elect in the same way. */
#pragma once

#include "client/keepalive.h"
#include "client/key_monitor.h"
#include "client/watch.h"
#include "etcdctl/print.h"

struct session {
    struct ctl *ctl;
    int64_t lease; /* 0: none */
    struct client_keepalive *keepalive;
    struct client_watch_stream *watches;
    struct client_key_monitor *key_monitor; /* during its turn */
    uint64_t safe_until_ms;                 /* of clock_mono_ms; 0: not renewed yet */
    struct io_timer expiry;
    bool lost; /* read it through session_is_lost */
    bool interrupted;
    bool quiet; /* an interruption is what its user waits for: no word of it */
};

/* ttl_s 0: without a lease, to look on. */
int session_begin(struct session *self, struct ctl *ctl, int64_t ttl_s);
/* Reads the clock too, because this process may have been paused. */
bool session_is_lost(struct session *self);
/* Ends the lease, and with it the key. */
void session_end(struct session *self);

int session_call(struct session *self, const struct client_method *method,
                 const ProtobufCMessage *message, const ProtobufCMessage **ret_response);
/* The keys of [key, range_end); range_end may be empty. */
int session_range(struct session *self, const Etcdserverpb__RangeRequest *request,
                  const Etcdserverpb__RangeResponse **ret_response);
/* The key that was created first below NAME/, alone, if there is any. */
int session_first(struct session *self, const char *name,
                  const Etcdserverpb__RangeResponse **ret_response);

struct session_turn {
    const char *key;  /* NAME/LEASE; ctl's arena */
    int64_t created;  /* its revision */
    int64_t revision; /* at which it was seen to be first */
};

/* Queues up with value, and waits for the turn. */
int session_take_turn(struct session *self, const char *name, const char *value,
                      struct session_turn *ret_turn);
/* Prints the key, and keeps the turn until a signal comes. Fails with `lost_text` if it is lost. */
int session_hold(struct session *self, const struct session_turn *turn, const char *lost_text);
/* Deletes the key. If it was gone already, the session is lost. */
int session_give_up(struct session *self, const struct session_turn *turn);

/* Watches [key, range_end) from a revision on until event says true. */
int session_watch(struct session *self, struct bytes key, struct bytes range_end, int64_t revision,
                  bool (*event)(void *ctx, const Etcdserverpb__WatchResponse *response,
                                const Mvccpb__Event *event),
                  void *ctx);
