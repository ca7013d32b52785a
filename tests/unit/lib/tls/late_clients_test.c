/* How long a late client stays listed. integration/tls/expiry_test.py has the cases that take no
 * hours. */
#include "tls/late_clients.h"

#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

#define HOUR_S ((int64_t)3600)
#define END_S  ((int64_t)825 * TLS_DAY_S)
#define LATE_S (END_S - TLS_NOTICE_S)

static const struct tls_sighting old = {"CN=job", {END_S, TLS_NOTICE_S}, -1};
static const struct tls_sighting renewed = {"CN=job", {2 * END_S, TLS_NOTICE_S}, -1};

static unsigned listed_at(struct tls_late_clients *clients, int64_t now_s)
{
    struct tls_late_list list;
    tls_late_clients_recount(clients, now_s);
    tls_late_clients_list(clients, &list);
    return list.count;
}

static void a_nightly_job_stays_until_it_is_gone(void **state)
{
    struct tls_late_clients clients = {0};
    for (int64_t night = 0; night < 3; night++) {
        tls_late_clients_handshake(&clients, old, LATE_S + night * TLS_DAY_S);
        assert_int_equal(listed_at(&clients, LATE_S + night * TLS_DAY_S + 25 * HOUR_S), 1);
    }
    assert_int_equal(listed_at(&clients, LATE_S + 74 * HOUR_S), 0);
}

static void a_short_life_is_soon_forgotten(void **state)
{
    struct tls_late_clients clients = {0};
    tls_late_clients_handshake(&clients, (struct tls_sighting){"CN=once", {END_S, 180}, -1},
                               END_S - 100);
    assert_int_equal(listed_at(&clients, END_S), 1);
    assert_int_equal(listed_at(&clients, END_S + 80), 0);
}

static void a_shared_subject_clears_with_time(void **state)
{
    struct tls_late_clients clients = {0};
    for (unsigned night = 0; night < 2; night++) {
        tls_late_clients_handshake(&clients, old, LATE_S + night * 24 * HOUR_S);
        tls_late_clients_handshake(&clients, renewed, LATE_S + night * 24 * HOUR_S);
        assert_int_equal(listed_at(&clients, LATE_S + night * 24 * HOUR_S), night);
    }
    assert_int_equal(listed_at(&clients, LATE_S + 50 * HOUR_S), 0);
}

static void a_wrong_clock_leaves_nothing(void **state)
{
    struct tls_late_clients clients = {0};
    tls_late_clients_handshake(&clients, old, LATE_S);
    assert_int_equal(listed_at(&clients, 0), 0);
}

static void renewed_clients_make_space(void **state)
{
    struct tls_late_clients clients = {0};
    for (unsigned i = 0; i < 3 * TLS_LATE_CLIENTS_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "CN=%u", i);
        tls_late_clients_handshake(&clients, (struct tls_sighting){name, old.expiry, -1}, LATE_S);
        assert_int_equal(listed_at(&clients, LATE_S), 1);
        tls_late_clients_handshake(&clients, (struct tls_sighting){name, renewed.expiry, -1},
                                   LATE_S);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_nightly_job_stays_until_it_is_gone),
                                       cmocka_unit_test(a_short_life_is_soon_forgotten),
                                       cmocka_unit_test(a_shared_subject_clears_with_time),
                                       cmocka_unit_test(a_wrong_clock_leaves_nothing),
                                       cmocka_unit_test(renewed_clients_make_space)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
