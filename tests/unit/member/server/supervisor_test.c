/* What systemd hears of a member: when it counts as started, and its line of status. */
#include "base/check.h"
#include "server/supervisor.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

struct manager {
    int fd;
    struct supervisor supervisor;
    struct membership *members;
    struct replica_view view;
};

/* The manager's socket, in the abstract namespace: nothing is left on the disk. */
static void set_up(struct manager *self)
{
    char path[64];
    int len = snprintf(path, sizeof(path), "@coracle-supervisor-%d", (int)getpid());
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path + 1, path + 1, (size_t)len - 1);
    self->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    assert_true(self->fd >= 0);
    assert_int_equal(bind(self->fd, (struct sockaddr *)&address,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)len)),
                     0);
    assert_int_equal(setenv("NOTIFY_SOCKET", path, 1), 0);
    supervisor_init(&self->supervisor, 1000);
    assert_null(getenv("NOTIFY_SOCKET"));
    assert_true(err_ok(membership_parse_initial(
        bytes_str("a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3"), bytes_str("t"),
        &self->members)));
    self->view =
        (struct replica_view){.members = self->members, .member_id = self->members->members[0].id};
}

static void tear_down(struct manager *self)
{
    supervisor_done(&self->supervisor);
    membership_free(self->members);
    (void)close(self->fd);
}

static void assert_heard(struct manager *self, const char *text)
{
    char buffer[512];
    ssize_t n = recv(self->fd, buffer, sizeof(buffer) - 1, 0);
    if (!text) {
        assert_true(n < 0);
        return;
    }
    assert_true(n > 0);
    buffer[n] = '\0';
    assert_string_equal(buffer, text);
}

static void test_ready_when_it_serves(void **state)
{
    struct manager at;
    set_up(&at);
    supervisor_view(&at.supervisor, &at.view, PROGRESS_WAITS, "", 1001);
    assert_heard(&at, "STATUS=no leader; 3 members; waiting for the other members");
    at.view.leader_id = at.view.member_id;
    at.view.term = 4;
    supervisor_view(&at.supervisor, &at.view, PROGRESS_STARTED, "", 1002);
    assert_heard(&at, "READY=1");
    assert_heard(&at, "STATUS=leader; 3 members; term 4");
    supervisor_view(&at.supervisor, &at.view, PROGRESS_STARTED, "", 1003);
    assert_heard(&at, NULL);
    at.view.leader_id = at.members->members[1].id;
    at.view.term = 5;
    supervisor_view(&at.supervisor, &at.view, PROGRESS_STARTED, "", 1004);
    char expected[128];
    const char *name = at.members->members[1].name;
    (void)snprintf(expected, sizeof(expected), "STATUS=follower of %s; 3 members; term 5", name);
    assert_true(name[0]);
    assert_heard(&at, expected);
    supervisor_stopping(&at.supervisor);
    assert_heard(&at, "STOPPING=1\nSTATUS=stopping");
    tear_down(&at);
}

/* The first host of a cluster that is started host by host. */
static void test_ready_though_alone(void **state)
{
    struct manager at;
    set_up(&at);
    supervisor_view(&at.supervisor, &at.view, PROGRESS_WAITS, "",
                    1000 + SUPERVISOR_PATIENCE_MS - 1);
    assert_heard(&at, "STATUS=no leader; 3 members; waiting for the other members");
    assert_heard(&at, NULL);
    supervisor_view(&at.supervisor, &at.view, PROGRESS_WAITS, "", 1000 + SUPERVISOR_PATIENCE_MS);
    assert_heard(&at, "READY=1");
    assert_heard(&at, NULL);
    tear_down(&at);
}

static void test_a_restart_waits_for_the_leader(void **state)
{
    for (int comes = 0; comes <= 1; comes++) {
        struct manager at;
        set_up(&at);
        uint64_t loaded_ms = 1000 + 2 * SUPERVISOR_PATIENCE_MS; /* a large store */
        supervisor_view(&at.supervisor, &at.view, PROGRESS_SERVES, "", loaded_ms);
        assert_true(supervisor_waits(&at.supervisor));
        assert_true(recv(at.fd, (char[64]){0}, 64, 0) > 0); /* its status */
        assert_heard(&at, NULL);
        at.view.leader_id = comes ? at.members->members[1].id : 0;
        supervisor_view(&at.supervisor, &at.view, comes ? PROGRESS_STARTED : PROGRESS_SERVES, "",
                        loaded_ms + (comes ? 1 : SUPERVISOR_LEADER_MS));
        assert_heard(&at, "READY=1");
        tear_down(&at);
    }
}

/* A start that reads much is given time; one that hangs is not. */
static void test_a_start_that_works_is_extended(void **state)
{
    struct manager at;
    set_up(&at);
    supervisor_extend(&at.supervisor);
    while (recv(at.fd, (char[64]){0}, 64, 0) > 0)
        ;
    supervisor_extend(&at.supervisor);
    assert_heard(&at, NULL);
    clock_t from = clock();
    while (clock() - from < CLOCKS_PER_SEC / 20)
        ;
    supervisor_extend(&at.supervisor);
    assert_heard(&at, "EXTEND_TIMEOUT_USEC=60000000");
    tear_down(&at);
}

/* The manager's queue is full: it hears of a ready member when it has read what was there. */
static void test_ready_is_reported_until_it_is_taken(void **state)
{
    struct manager at;
    set_up(&at);
    while (sendto(at.supervisor.fd, "x", 1, 0, (struct sockaddr *)&at.supervisor.address,
                  at.supervisor.address_len) == 1)
        ;
    at.view.leader_id = at.view.member_id;
    supervisor_view(&at.supervisor, &at.view, PROGRESS_STARTED, "", 1001);
    char text[512];
    bool heard = false;
    for (unsigned waits = 0; !heard && waits < 3000;) {
        ssize_t n = recv(at.fd, text, sizeof(text) - 1, 0);
        text[n > 0 ? n : 0] = '\0';
        heard = strcmp(text, "READY=1") == 0;
        if (n < 0) {
            (void)poll(&(struct pollfd){.fd = at.fd, .events = POLLIN}, 1, 10);
            waits++;
        }
    }
    assert_true(heard);
    tear_down(&at);
}

static void test_nobody_to_report(void **state)
{
    static const char *const bad[] = {"", "relative", "/", "@"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct supervisor supervisor;
        assert_int_equal(setenv("NOTIFY_SOCKET", bad[i], 1), 0);
        supervisor_init(&supervisor, 0);
        assert_int_equal(supervisor.fd, -1);
        supervisor_stopping(&supervisor);
        supervisor_done(&supervisor);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ready_when_it_serves),
        cmocka_unit_test(test_ready_though_alone),
        cmocka_unit_test(test_a_restart_waits_for_the_leader),
        cmocka_unit_test(test_a_start_that_works_is_extended),
        cmocka_unit_test(test_ready_is_reported_until_it_is_taken),
        cmocka_unit_test(test_nobody_to_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
