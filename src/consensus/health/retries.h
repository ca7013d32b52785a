/* Whether a client gains if a member declines its call.
 *
 *     client           after Unavailable "there is no connection available"
 *     etcd's for Go    repeats any call at the next endpoint, 100 times, at most 25 ms apart;
 *                      KeepAliveOnce repeats without pause or limit
 *     jetcd            repeats a read twice, and a write only if the caller has asked for that
 *     Python's etcd3   raises an exception
 *     ours             repeats until the deadline, and then knows that a write had no effect
 *     our v2 commands  try each endpoint once, and say in their user-agent if another is left
 *
 * etcd lets each try wait for 7 s. So a decline helps Go's client only if another of its endpoints
 * serves; otherwise it uses up the tries within seconds. A member cannot know that from its peers:
 * a lost majority looks like its own isolation, and the client may have one endpoint. Nor does a
 * busy connection tell, because the client's round robin keeps a sick member in its turn.
 *
 * So the member follows one declined call of each connection, the sample. It knows a repeat by its
 * message and its deadline. If the sample keeps coming back, the client is stuck, and its calls
 * wait. Now and then one more is declined. If that one stays away, the client has found a member.
 *
 * Equal calls without a deadline look like repeats. They then wait as with etcd, and are checked
 * apart from the calls that have a deadline to miss.
 *
 * Thread: one at a time.
 * Source: retry_interceptor.go and lease.go of etcd's client; jetcd's Errors and ClientBuilder. */
#pragma once

#include "base/bytes.h"

#include <stdint.h>

enum retry_habit { RETRIES_HARDLY, RETRIES_UP_TO_A_COUNT, RETRIES_UNTIL_DEADLINE };

/* From a call's user-agent, and its client-api-version if it is a gRPC call. */
enum retry_habit retry_habit_of(struct bytes user_agent, struct bytes api_version);

struct retry_call {
    uint32_t digest;      /* of its method and message */
    bool is_unpaced;      /* its client repeats it without a pause */
    uint64_t deadline_ms; /* UINT64_MAX: none */
};

/* Of one connection. Begins as zeros. */
struct retries {
    struct retry_trial {
        struct retry_call sample;
        uint64_t sampled_ms;
        uint64_t due_ms; /* the sample has stayed away if it is not back by then; 0: no sample */
        unsigned returns;
        uint64_t counted_ms, arrived_ms; /* of the last of those, and of any call */
        uint64_t stuck_ms;               /* since when; 0: the client is not known to be stuck */
        uint64_t retest_ms;
    } timed, untimed;
    /* A timed trial that was given up. If its sample comes after all, the client's round trips are
     * long, and later samples get more time. */
    struct retry_trial missed;
    uint64_t far_until_ms;
};

/* A call has come to a member that declines. True if it should wait instead. */
bool retries_arrived(struct retries *self, struct retry_call call, uint64_t now_ms);
void retries_declined(struct retries *self, struct retry_call call, uint64_t now_ms);
