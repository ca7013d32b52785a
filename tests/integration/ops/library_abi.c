/* The ABI of libcoracle.so.1 on 64-bit Linux. This file stops compiling if a constant, a field or
 * a prototype changes. Only add to it: any other change breaks programs and needs a new soname. */
#include <coracle.h>

#define SAME(a, b) _Static_assert((a) == (b), #a)
#define FIELD(owner, field, type, offset)        \
    SAME(offsetof(struct owner, field), offset); \
    SAME(__builtin_types_compatible_p(__typeof__(((struct owner *)0)->field), type), 1)

SAME(CORACLE_FOREVER, -1);
SAME(CORACLE_OK, 0);
SAME(CORACLE_FAILED, 1);
SAME(CORACLE_TIMEOUT, 2);
SAME(CORACLE_UNAVAILABLE, 3);
SAME(CORACLE_INVALID, 4);
SAME(CORACLE_DENIED, 5);
SAME(CORACLE_CONFLICT, 6);
SAME(CORACLE_COMPACTED, 7);
SAME(CORACLE_EXHAUSTED, 8);
SAME(CORACLE_LEASE_LOST, 9);
SAME(CORACLE_EXACT, 0);
SAME(CORACLE_PREFIX, 1);

SAME(sizeof(struct coracle_bytes), 16);
FIELD(coracle_bytes, data, const char *, 0);
FIELD(coracle_bytes, size, size_t, 8);
FIELD(coracle_options, size, size_t, 0);
FIELD(coracle_options, endpoints, const char *, 8);
FIELD(coracle_options, ca_file, const char *, 16);
FIELD(coracle_options, cert_file, const char *, 24);
FIELD(coracle_options, key_file, const char *, 32);
FIELD(coracle_options, user, const char *, 40);
FIELD(coracle_options, password, const char *, 48);
FIELD(coracle_options, request_timeout_ms, int64_t, 56);
FIELD(coracle_entry, key, struct coracle_bytes, 0);
FIELD(coracle_entry, value, struct coracle_bytes, 16);
FIELD(coracle_entry, create_revision, int64_t, 32);
FIELD(coracle_entry, mod_revision, int64_t, 40);
FIELD(coracle_entry, version, int64_t, 48);
FIELD(coracle_entry, lease_id, int64_t, 56);

const char *coracle_error(void);
struct coracle_bytes coracle_text(const char *);
enum coracle_status coracle_open(const struct coracle_options *, struct coracle **);
void coracle_close(struct coracle *);
size_t coracle_result_count(const struct coracle_result *);
const struct coracle_entry *coracle_result_entry(const struct coracle_result *, size_t);
int64_t coracle_result_revision(const struct coracle_result *);
void coracle_result_free(struct coracle_result *);
enum coracle_status coracle_get(struct coracle *, struct coracle_bytes, enum coracle_match,
                                struct coracle_result **);
enum coracle_status coracle_put(struct coracle *, struct coracle_bytes, struct coracle_bytes,
                                int64_t, int64_t *);
enum coracle_status coracle_delete(struct coracle *, struct coracle_bytes, enum coracle_match,
                                   int64_t *);
enum coracle_status coracle_watch_open(struct coracle *, struct coracle_bytes, enum coracle_match,
                                       int64_t, struct coracle_watch **);
enum coracle_status coracle_watch_next(struct coracle_watch *, int64_t, struct coracle_result **);
void coracle_watch_close(struct coracle_watch *);
enum coracle_status coracle_lease_open(struct coracle *, int64_t, struct coracle_lease **);
int64_t coracle_lease_id(const struct coracle_lease *);
enum coracle_status coracle_lease_hold(struct coracle_lease *, int64_t);
void coracle_lease_close(struct coracle_lease *);
enum coracle_status coracle_lock_acquire(struct coracle *, const char *, struct coracle_bytes,
                                         int64_t, int64_t, struct coracle_lock **);
int64_t coracle_lock_token(const struct coracle_lock *);
enum coracle_status coracle_lock_hold(struct coracle_lock *, int64_t);
void coracle_lock_release(struct coracle_lock *);
enum coracle_status coracle_lock_holder(struct coracle *, const char *, struct coracle_result **);
struct coracle_txn *coracle_txn_new(void);
void coracle_txn_if_unchanged(struct coracle_txn *, struct coracle_bytes, int64_t);
void coracle_txn_if_locked(struct coracle_txn *, const struct coracle_lock *);
void coracle_txn_put(struct coracle_txn *, struct coracle_bytes, struct coracle_bytes, int64_t);
void coracle_txn_delete(struct coracle_txn *, struct coracle_bytes, enum coracle_match);
enum coracle_status coracle_txn_commit(struct coracle *, const struct coracle_txn *, int64_t *);
void coracle_txn_free(struct coracle_txn *);
