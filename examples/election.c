/* Leader election. Start several with different names: one leads, and the next takes over when
 * the leader ends. `etcdctl elect -l /example/election` shows who leads. */
#include "connect.h"

#include <signal.h>

#define ELECTION "/example/election"
#define TTL_S    15

static volatile sig_atomic_t stopping;

static void stop(int number)
{
    (void)number;
    stopping = 1;
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: election NAME\n", stderr);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    struct coracle *client = connect_from_environment();

    struct coracle_result *leader;
    check(coracle_lock_holder(client, ELECTION, &leader));
    if (coracle_result_count(leader))
        printf("waiting for %s\n", coracle_result_entry(leader, 0)->value.data);
    coracle_result_free(leader);

    struct coracle_lock *lock;
    check(coracle_lock_acquire(client, ELECTION, coracle_text(argv[1]), TTL_S, CORACLE_FOREVER,
                               &lock));
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    printf("%s leads\n", argv[1]);
    while (!stopping) {
        /* The leader's work goes here. A leader that has lost its lease exits. */
        check(coracle_lock_hold(lock, 200));
    }
    coracle_lock_release(lock); /* the next candidate need not wait for the lease to expire */
    coracle_close(client);
    return 0;
}
