/* Adds one to a counter under a lock. Run many at once: each prints another number. */
#include "connect.h"

int main(void)
{
    struct coracle *client = connect_from_environment();
    struct coracle_lock *lock;
    check(coracle_lock_acquire(client, "/example/lock", coracle_text(""), 30, 120000, &lock));

    struct coracle_bytes key = coracle_text("/example/counter");
    struct coracle_result *result;
    check(coracle_get(client, key, CORACLE_EXACT, &result));
    const struct coracle_entry *counter = coracle_result_entry(result, 0);
    char next[32];
    snprintf(next, sizeof(next), "%ld", counter ? strtol(counter->value.data, NULL, 10) + 1 : 1);
    coracle_result_free(result);

    /* If this process was paused and has lost the lock, the write must not happen. */
    struct coracle_txn *txn = coracle_txn_new();
    coracle_txn_if_locked(txn, lock);
    coracle_txn_put(txn, key, coracle_text(next), 0);
    check(coracle_txn_commit(client, txn, NULL));
    coracle_txn_free(txn);
    puts(next);

    coracle_lock_release(lock);
    coracle_close(client);
    return 0;
}
