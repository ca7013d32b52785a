/* Tells sick members from well ones, so that a client with several endpoints can leave them.
 *
 * A member becomes suspect when a call ends Unavailable or times out there. A probe decides: a gRPC
 * health check that requires a leader. It is sent if a call has met silence for half a second, and
 * every five seconds while calls are open. A PING goes with it, because a busy server may hold new
 * calls back but still answers a PING. Servers do not count such a PING against the client, because
 * they have sent an answer since the previous one.
 *
 * A wrong verdict must be cheap. So a sick member keeps its connection and the writes that it has,
 * and gets new calls if no other member is better.
 * Thread: the loop's.  Owns: its probe, which ends with the connection. Internal to
 * src/clients/client. */
#pragma once

#include "rpc/client.h"

struct endpoint_conn;
struct hub;

/* From best to worst. */
enum health_state { HEALTH_WELL, HEALTH_SICK, HEALTH_SILENT };

/* Times are the loop's; 0: never. */
struct health {
    enum health_state state;
    uint64_t sick_since_ms;
    uint64_t found_well_ms, found_sick_ms; /* the latest verdicts of probes */
    uint64_t asked_ms;                     /* the first call since the server was last heard */
    uint64_t probed_ms;
    struct rpc_client_call *probe;
    bool heard;       /* since the probe was sent */
    bool not_serving; /* the probe's answer */
};

void health_note_call(struct endpoint_conn *conn);
void health_note_input(struct endpoint_conn *conn);
/* A call that the member has looked at has ended so. */
void health_note_end(struct endpoint_conn *conn, enum grpc_status status);

/* In the service: sends the probes that are due. True if some connected member is not well. */
bool health_check_all(struct hub *hub, uint64_t now_ms);

/* Whether calls that can be repeated should go from `conn` to `other`: probes have found `other`
 * well while `conn` was sick. An election moves nothing, because all members see it alike.
 * A stream waits longer than other calls, because a watch that begins anew can meet a compaction.
 */
bool health_prefers(const struct endpoint_conn *other, const struct endpoint_conn *conn,
                    bool stream);

/* The member has declined the call before doing anything, so even a write may go elsewhere. */
bool health_declined(enum grpc_status status, struct bytes text);
