/* libcoracle: a C client for Coracle and etcd.
 *
 *     cc app.c $(pkg-config --cflags --libs coracle)
 *
 * Calls block. Each client has one background thread, which keeps connections, leases and watches
 * alive while the program does other work. The library installs no signal handler, prints nothing,
 * and calls no code of yours. It aborts if memory runs out. A client does not survive fork().
 *
 * Threads: any number may share a client. Every other object is used by one thread at a time.
 * Do not cancel a thread while it is inside a call.
 * Ownership: arguments are copied. `ret_` outputs are set on CORACLE_OK only. Functions that close
 * or free accept NULL. Close watches, leases and locks before their client.
 * ABI: within libcoracle.so.1, functions and constants are only added, and structs only grow at
 * their end. Treat a status that you do not know like CORACLE_FAILED. */
#ifndef CORACLE_H
#define CORACLE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* After CORACLE_TIMEOUT or CORACLE_UNAVAILABLE a write may or may not have happened, and also
 * after CORACLE_EXHAUSTED at the quota. The library repeats reads by itself, but never a write that
 * a member may have seen. */
enum coracle_status {
    CORACLE_OK = 0,
    CORACLE_FAILED = 1, /* anything not listed here */
    CORACLE_TIMEOUT = 2,
    CORACLE_UNAVAILABLE = 3, /* no leader, or the connection broke */
    CORACLE_INVALID = 4,     /* a wrong argument or option */
    CORACLE_DENIED = 5,      /* wrong credentials, or no permission */
    CORACLE_CONFLICT = 6,    /* a condition of a transaction does not hold */
    CORACLE_COMPACTED = 7,   /* the cluster no longer has that revision */
    CORACLE_EXHAUSTED = 8,   /* the quota or another limit is reached */
    CORACLE_LEASE_LOST = 9
};

/* Describes this thread's last failure. The text is valid until the thread's next failure. */
const char *coracle_error(void);

/* For arguments named timeout_ms. A timeout of 0 does not wait. */
#define CORACLE_FOREVER (-1)

/* Keys and values may hold any bytes. In results, a NUL follows the last byte. */
struct coracle_bytes {
    const char *data;
    size_t size;
};

struct coracle_bytes coracle_text(const char *text);

/* ── Clients ────────────────────────────────────────────────────────────────────────────────── */

struct coracle;

/* Set `size` to sizeof(struct coracle_options), and leave unused fields zero. */
struct coracle_options {
    size_t size;
    const char *endpoints; /* URLs, separated by commas; default "127.0.0.1:2379" */
    const char *ca_file;   /* for https; default: the system's authorities */
    const char *cert_file; /* a client certificate and its key, PEM */
    const char *key_file;
    const char *user; /* the client logs in, and again whenever its token expires */
    const char *password;
    int64_t request_timeout_ms; /* for each request with its retries; default 5000 */
};

/* Connects in the background: a dead cluster or a wrong password shows at the first request.
 * If the program has closed stdin, stdout or stderr, /dev/null is opened in its place. */
enum coracle_status coracle_open(const struct coracle_options *options,
                                 struct coracle **ret_client);
void coracle_close(struct coracle *client);

/* ── Results ────────────────────────────────────────────────────────────────────────────────── */

struct coracle_result;

/* A key, or a change to a key. It belongs to its result. */
struct coracle_entry {
    struct coracle_bytes key;
    struct coracle_bytes value;
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version; /* 1 for a new key; 0 in a watch if the key was deleted */
    int64_t lease_id;
};

size_t coracle_result_count(const struct coracle_result *result);
/* NULL if there is no such entry. */
const struct coracle_entry *coracle_result_entry(const struct coracle_result *result, size_t index);
/* A watch from this revision + 1 sees exactly the changes that came after the result. */
int64_t coracle_result_revision(const struct coracle_result *result);
void coracle_result_free(struct coracle_result *result);

/* ── Keys ───────────────────────────────────────────────────────────────────────────────────── */

enum coracle_match {
    CORACLE_EXACT = 0,
    CORACLE_PREFIX = 1 /* all keys that begin so; an empty prefix matches every key */
};

/* A linearizable read, sorted by key. A missing key gives a result without entries. */
enum coracle_status coracle_get(struct coracle *client, struct coracle_bytes key,
                                enum coracle_match match, struct coracle_result **ret_result);
/* lease_id is 0 for a key that stays. ret_revision may be NULL. */
enum coracle_status coracle_put(struct coracle *client, struct coracle_bytes key,
                                struct coracle_bytes value, int64_t lease_id,
                                int64_t *ret_revision);
/* ret_count may be NULL. */
enum coracle_status coracle_delete(struct coracle *client, struct coracle_bytes key,
                                   enum coracle_match match, int64_t *ret_count);

/* ── Watches ────────────────────────────────────────────────────────────────────────────────── */

/* Delivers each change once and in order. It moves to another member if its member dies, hangs or
 * loses the leader. If the program stops reading, the watch pauses instead of using more memory. */
struct coracle_watch;

/* Returns when the watch is in place. start_revision 0 means from now on. */
enum coracle_status coracle_watch_open(struct coracle *client, struct coracle_bytes key,
                                       enum coracle_match match, int64_t start_revision,
                                       struct coracle_watch **ret_watch);
/* The changes of one or more whole revisions. Every failure except CORACLE_TIMEOUT is final.
 * After CORACLE_COMPACTED, read the keys again and open a new watch. */
enum coracle_status coracle_watch_next(struct coracle_watch *watch, int64_t timeout_ms,
                                       struct coracle_result **ret_result);
void coracle_watch_close(struct coracle_watch *watch);

/* ── Leases ─────────────────────────────────────────────────────────────────────────────────── */

/* Renewed in the background. Its keys disappear ttl_s seconds after the last renewal. */
struct coracle_lease;

enum coracle_status coracle_lease_open(struct coracle *client, int64_t ttl_s,
                                       struct coracle_lease **ret_lease);
int64_t coracle_lease_id(const struct coracle_lease *lease);
/* Sleeps for timeout_ms and returns CORACLE_OK, or returns CORACLE_LEASE_LOST as soon as a renewal
 * is refused or overdue. The time to live counts from when the last renewal was sent. */
enum coracle_status coracle_lease_hold(struct coracle_lease *lease, int64_t timeout_ms);
/* Revokes the lease. If that fails, the lease expires by itself. */
void coracle_lease_close(struct coracle_lease *lease);

/* ── Locks and elections ────────────────────────────────────────────────────────────────────── */

/* A fair lock with a lease of its own, compatible with `etcdctl lock` and `etcdctl elect`. An
 * election is a lock whose value says who leads. A holder that is paused or cut off can lose the
 * lock before it notices: guard writes with coracle_txn_if_locked or coracle_lock_token. */
struct coracle_lock;

/* Waits up to timeout_ms for earlier holders; requests under way have their own timeout. */
enum coracle_status coracle_lock_acquire(struct coracle *client, const char *name,
                                         struct coracle_bytes value, int64_t ttl_s,
                                         int64_t timeout_ms, struct coracle_lock **ret_lock);
/* A fencing token: larger for each later holder of the same name. */
int64_t coracle_lock_token(const struct coracle_lock *lock);
/* coracle_lease_hold for the lock's lease. It also fails once the lock's key is deleted. */
enum coracle_status coracle_lock_hold(struct coracle_lock *lock, int64_t timeout_ms);
void coracle_lock_release(struct coracle_lock *lock);
/* One entry with the holder's value, or no entry if the lock is free. */
enum coracle_status coracle_lock_holder(struct coracle *client, const char *name,
                                        struct coracle_result **ret_result);

/* ── Transactions ───────────────────────────────────────────────────────────────────────────── */

/* Writes that happen together if all conditions hold, and otherwise not at all. */
struct coracle_txn;

struct coracle_txn *coracle_txn_new(void);
/* The key was last changed at mod_revision; 0 means that the key does not exist. */
void coracle_txn_if_unchanged(struct coracle_txn *txn, struct coracle_bytes key,
                              int64_t mod_revision);
void coracle_txn_if_locked(struct coracle_txn *txn, const struct coracle_lock *lock);
void coracle_txn_put(struct coracle_txn *txn, struct coracle_bytes key, struct coracle_bytes value,
                     int64_t lease_id);
void coracle_txn_delete(struct coracle_txn *txn, struct coracle_bytes key,
                        enum coracle_match match);
/* CORACLE_CONFLICT if a condition does not hold. ret_revision may be NULL. */
enum coracle_status coracle_txn_commit(struct coracle *client, const struct coracle_txn *txn,
                                       int64_t *ret_revision);
void coracle_txn_free(struct coracle_txn *txn);

#ifdef __cplusplus
}
#endif
#endif
