/* Uses libcoracle as a program does. library_test.py builds it against the installed library. */
#include <assert.h>
#include <coracle.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>

#define PATIENCE_MS          60000
#define T                    coracle_text
#define EXPECT(wanted, call) expect(wanted, call, __LINE__)
#define OK(call)             EXPECT(CORACLE_OK, call)

static struct coracle *client;

static void expect(enum coracle_status wanted, enum coracle_status status, int line)
{
    if (status == wanted)
        return;
    fprintf(stderr, "line %d: status %d: %s\n", line, status, coracle_error());
    exit(1);
}

static size_t count(const char *prefix)
{
    struct coracle_result *result;
    OK(coracle_get(client, T(prefix), CORACLE_PREFIX, &result));
    size_t n = coracle_result_count(result);
    assert(!coracle_result_entry(result, n));
    coracle_result_free(result);
    return n;
}

static void check_options(void)
{
    struct coracle *other;
    struct {
        struct coracle_options known;
        int64_t added_later;
    } newer = {
        {.size = sizeof(newer), .endpoints = "unix:///dev/null/none", .request_timeout_ms = 50}, 1};
    EXPECT(CORACLE_INVALID, coracle_open(&(struct coracle_options){0}, &other));
    EXPECT(CORACLE_INVALID, coracle_open(&newer.known, &other));
    newer.added_later = 0;
    OK(coracle_open(&newer.known, &other));
    struct coracle_watch *watch;
    EXPECT(CORACLE_TIMEOUT, coracle_put(other, T("key"), T(""), 0, NULL));
    EXPECT(CORACLE_TIMEOUT, coracle_watch_open(other, T("key"), CORACLE_EXACT, 0, &watch));
    coracle_close(other);
    newer.known.ca_file = "/dev/null/ca.crt";
    EXPECT(CORACLE_INVALID, coracle_open(&newer.known, &other));
    assert(strstr(coracle_error(), "ca.crt"));
}

static void check_keys(void)
{
    int64_t revision, deleted;
    OK(coracle_put(client, (struct coracle_bytes){"a\xff\0z", 4}, T(NULL), 0, NULL));
    OK(coracle_put(client, T("b"), T("1"), 0, &revision));
    assert(count("a\xff") == 1 && count("") == 2 && count("\xff") == 0);
    EXPECT(CORACLE_INVALID, coracle_delete(client, T(""), CORACLE_EXACT, NULL));
    struct coracle_txn *txn = coracle_txn_new();
    coracle_txn_if_unchanged(txn, T("b"), revision);
    coracle_txn_if_unchanged(txn, T("missing"), 0);
    coracle_txn_put(txn, T("b"), T("2"), 0);
    coracle_txn_delete(txn, T("a"), CORACLE_PREFIX);
    OK(coracle_txn_commit(client, txn, NULL));
    EXPECT(CORACLE_CONFLICT, coracle_txn_commit(client, txn, NULL));
    coracle_txn_free(txn);
    OK(coracle_delete(client, T(""), CORACLE_PREFIX, &deleted));
    assert(deleted == 1);
}

/* Far more than a watch queues. Other calls go on meanwhile, and no change is lost. */
static void check_slow_watcher(void)
{
    enum { CHANGES = 40 };
    static const char large[500000];
    struct coracle_watch *watch, *never_read;
    struct coracle_result *result;
    OK(coracle_watch_open(client, T("large"), CORACLE_EXACT, 0, &watch));
    OK(coracle_watch_open(client, T("large"), CORACLE_EXACT, 0, &never_read));
    for (int i = 0; i < CHANGES; i++)
        OK(coracle_put(client, T("large"), (struct coracle_bytes){large, sizeof(large)}, 0, NULL));
    for (int64_t version = 1; version <= CHANGES; coracle_result_free(result)) {
        OK(coracle_watch_next(watch, PATIENCE_MS, &result));
        for (size_t i = 0; i < coracle_result_count(result); i++, version++) {
            const struct coracle_entry *entry = coracle_result_entry(result, i);
            assert(entry->version == version && entry->value.size == sizeof(large));
        }
    }
    EXPECT(CORACLE_TIMEOUT, coracle_watch_next(watch, 0, &result));
    coracle_watch_close(watch);
    coracle_watch_close(never_read);
}

static void check_lease_and_lock(void)
{
    struct coracle_lease *lease;
    OK(coracle_lease_open(client, 100, &lease));
    int64_t id = coracle_lease_id(lease);
    OK(coracle_put(client, T("leased"), T(""), id, NULL));
    OK(coracle_lease_hold(lease, 1));
    coracle_lease_close(lease);
    assert(count("leased") == 0);
    EXPECT(CORACLE_LEASE_LOST, coracle_put(client, T("leased"), T(""), id, NULL));

    struct coracle_lock *lock, *second;
    OK(coracle_lock_acquire(client, "lock", T(""), 100, 0, &lock));
    EXPECT(CORACLE_TIMEOUT, coracle_lock_acquire(client, "lock", T(""), 100, 50, &second));
    assert(count("lock/") == 1);
    struct coracle_txn *txn = coracle_txn_new();
    coracle_txn_if_locked(txn, lock);
    OK(coracle_txn_commit(client, txn, NULL));
    coracle_lock_release(lock);
    EXPECT(CORACLE_CONFLICT, coracle_txn_commit(client, txn, NULL));
    coracle_txn_free(txn);
}

static void *take_turns(void *unused)
{
    static _Atomic int64_t last_token;
    for (int i = 0; i < 5; i++) {
        struct coracle_lock *lock;
        OK(coracle_lock_acquire(client, "turns", T(""), 100, CORACLE_FOREVER, &lock));
        assert(coracle_lock_token(lock) > last_token);
        last_token = coracle_lock_token(lock);
        OK(coracle_put(client, T("work"), T(""), 0, NULL));
        assert(coracle_lock_token(lock) == last_token);
        coracle_lock_release(lock);
    }
    return unused;
}

/* library_test.py lets the program go on once the lease has expired. */
static void check_paused_holder(void)
{
    struct coracle_lease *lease;
    OK(coracle_lease_open(client, 2, &lease));
    raise(SIGSTOP);
    EXPECT(CORACLE_LEASE_LOST, coracle_lease_hold(lease, 0));
    coracle_lease_close(lease);
}

static volatile sig_atomic_t alarms;

static void on_alarm(int number)
{
    (void)number;
    alarms = alarms + 1;
}

/* A signal handler of the program interrupts the wait for an answer, but must not end it. */
static void check_signals(void)
{
    const struct itimerval often = {{0, 200}, {0, 200}}, never = {{0, 0}, {0, 0}};
    assert(sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL) == 0);
    OK(coracle_put(client, T("/signalled"), T(""), 0, NULL));
    assert(setitimer(ITIMER_REAL, &often, NULL) == 0);
    while (alarms < 200)
        assert(count("/signalled") == 1);
    assert(setitimer(ITIMER_REAL, &never, NULL) == 0);
}

static struct coracle_options secure = {.size = sizeof(secure), .request_timeout_ms = PATIENCE_MS};

static void write_over_tls(void)
{
    coracle_close(client);
    OK(coracle_open(&secure, &client));
    OK(coracle_put(client, coracle_text("/exit"), coracle_text(""), 0, NULL));
}

/* The thread of an open client may use TLS at any moment of the program's exit. */
static void check_exit(const char *endpoints, const char *ca_file)
{
    secure.endpoints = endpoints;
    secure.ca_file = ca_file;
    assert(atexit(write_over_tls) == 0); /* runs after any handler that OpenSSL adds */
    write_over_tls();
}

int main(int argc, char **argv)
{
    if (argc == 3) {
        check_exit(argv[1], argv[2]);
        return 0;
    }
    assert(argc == 2);
    const struct coracle_options options = {
        .size = sizeof(options), .endpoints = argv[1], .request_timeout_ms = PATIENCE_MS};
    OK(coracle_open(&options, &client));
    check_options();
    check_keys();
    check_slow_watcher();
    check_lease_and_lock();
    pthread_t threads[4];
    for (int i = 0; i < 4; i++)
        assert(pthread_create(&threads[i], NULL, take_turns, NULL) == 0);
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    check_signals();
    check_paused_holder();
    coracle_close(client);
    return 0;
}
