/* The replica's timeouts and bounds. Private to this folder. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    READ_RETRY_MS = 500,
    READ_ROUNDS = 12,    /* in flight, on long links */
    READ_GAP_MS_MIN = 4, /* between them, so that short links get one at a time */
    DECLINE_AFTER_ELECTIONS = 3,
    STOP_MS = 500,
    STOP_HEARTBEATS = 3,     /* on slow links: time for the last entries and MsgTimeoutNow */
    STOP_LINGER_MS = 10,     /* after leadership has moved */
    PUBLISH_RETRY_MS = 1000, /* sooner than the timeout: a young cluster loses messages */
    VERSION_PERIOD_MS = 4000,
    UNHEARD_MS = 15000, /* with a leader, until a member never heard is no longer waited for */
    SNAPSHOT_ENTRIES = 10000,
    KEPT_ENTRIES = 5000,
    KEPT_PARTS = 32, /* of the bytes kept; one part is a segment's size */
    FRAMES_MAX = 16,
    SWEEP_ROWS = 1000,        /* a slice: a tenth of a millisecond */
    SWEEP_ROWS_A_CHANGE = 16, /* more than any change costs the sweep */
    SWEEP_HASTE_MAX = 8,      /* slices at a time */
    SWEEP_OWED_MAX = 128,     /* slices: enough for the largest request */
    SWEEP_QUIET_MS = 100,
    RECLAIM_MAX = 1024,
    FULL_GRACE_ELECTIONS = 2, /* for which a full follower waits for its writes */
    PIN_CHECK_MS = 1000,
    WAIT_APPLIED_MS = 1000,
    ASK_RETRY_MS = 50,       /* between forwards to the leader */
    ASKS_CHECKED_A_MS = 256, /* of those that go on waiting */
    HEALTH_MS = 5000,        /* connected for so long counts as healthy */
    LEARNER_READY_PERCENT = 90,
    TRIAL_MS = 5000, /* of a learner, before it asks for its promotion */
    LEASE_REVOKE_RETRY_MS = 3000,
    LEASE_REVOKES_MIN = 16, /* in flight, at first */
    LEASE_REVOKES_MAX = 256,
    LEASE_REVOKES_EARNED_MAX = 512, /* as many grants as a pass applies */
    LEASE_REVOKES_A_MS_MIN = 5,     /* where they are due just now */
    LEASE_LATE_MS_A_REVOKE = 20,
    LEASE_REVOKES_A_MS = 200, /* writers find the core and the log free for the rest of it */
    LEASE_SCAN_COUNT = 1000,  /* leases that a pass takes up after a change of leader */
    LEASE_GAP_HEARTBEATS = 3,
    LEASE_NOTE_TURN_MS = 60000, /* all leases are looked at once in such a time */
    LEASE_NOTE_LOST_S = 300,    /* time that a lease must have lost since its last checkpoint */
};
#define APPEND_BYTES_MAX ((size_t)64 << 20)
#define APPENDS_MAX      2048 /* that wait for the log, however small */
#define KEPT_BYTES_MAX   (UINT64_C(512) << 20)
/* Enough for the entries that are on their way. Older ones are read from the log's mapped files. */
#define LOG_CACHE_BYTES       ((size_t)2 << 20)
#define LOG_CACHE_KEPT_PARTS  8 /* one part stays even if every member has it */
#define FORWARD_BYTES_MAX     ((size_t)1 << 20)
#define FORWARD_ENTRIES_MAX   512u
#define MESSAGE_BYTES_MAX     (UINT64_C(1) << 20)
#define INFLIGHT_MESSAGES_MAX 512u
/* Unacknowledged bytes for one member. Bounds its queue's memory; far more than a round trip
 * needs. */
#define INFLIGHT_BYTES_MAX (UINT64_C(16) << 20)
