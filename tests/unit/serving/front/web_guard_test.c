/* Every combination of a few origins, hosts and lists gets the verdict that its labels imply. */
#include "conns/web_guard.h"

#include "base/array.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static const struct {
    const char *text;
    bool is_trusted;
} hosts[] = {{"127.0.0.1:2379", true},  {"[::1]:2379", true},
             {"10.0.0.1", true},        {"localhost:2379", true},
             {"LocalHost", true},       {"etcd.example:2379", true},
             {"evil.example", false},   {"localhost.evil.example:2379", false},
             {"127.0.0.1.evil", false}, {"my.etcd.example:2379", false},
             {"[evil]:2379", false},    {"", false}};

enum site { ABSENT, OWN, LISTED, FOREIGN, OPAQUE };
static const struct {
    const char *before, *after; /* the host stands between, unless `after` is NULL */
    enum site site;
} origins[] = {{NULL, NULL, ABSENT},
               {"http://", "", OWN},
               {"wss://", "", OWN},
               {"https://app.example", NULL, LISTED},
               {"http://app.example", NULL, FOREIGN},
               {"https://app.example.evil", NULL, FOREIGN},
               {"http://", "0", FOREIGN},
               {"http://evil.", "", FOREIGN},
               {"null", NULL, OPAQUE},
               {"", NULL, OPAQUE}};

static void check(size_t host, size_t origin, unsigned bits)
{
    static const char *const names[] = {"etcd.example", "", NULL};
    static const char *const lists[][2] = {{NULL}, {"https://app.example"}, {"*"}, {NULL}};
    bool lists_app = (bits & 3) == 1, allows_all = (bits & 3) == 2, browser_vouches = bits & 4;
    char text[100] = "";
    enum site site = origins[origin].site;
    if (site != ABSENT)
        (void)snprintf(text, sizeof(text), "%s%s%s", origins[origin].before,
                       origins[origin].after ? hosts[host].text : "", origins[origin].after ?: "");
    if (site == OWN && !hosts[host].text[0])
        site = FOREIGN;
    const struct web_policy policy = {(bits & 3) == 3 ? NULL : lists[bits & 3], names};
    const struct web_request request = {
        .origin = site == ABSENT ? BYTES_NONE : bytes_str(text),
        .host = bytes_str(hosts[host].text),
        .fetch_site = bytes_str(browser_vouches ? "same-origin" : "same-site"),
        .is_plain_loopback = bits & 8,
        .is_for_browsers = bits & 16};
    bool is_known = site == ABSENT || site == OWN || (site == LISTED && lists_app) ||
                    (browser_vouches && site != OPAQUE);
    bool is_rebound = request.is_plain_loopback && !hosts[host].is_trusted &&
                      (site != ABSENT || request.is_for_browsers);
    enum web_verdict expected = is_rebound ? WEB_FOREIGN_HOST : WEB_PASSES;
    if (!is_known && !allows_all)
        expected = WEB_FOREIGN_ORIGIN;
    if (web_guard_decide(&policy, &request) != expected ||
        web_origin_is_known(&policy, &request) != is_known)
        fail_msg("Host \"%s\", Origin \"%s\", bits %u", hosts[host].text, text, bits);
}

static void all_combinations(void **state)
{
    for (size_t host = 0; host < COUNT(hosts); host++)
        for (size_t origin = 0; origin < COUNT(origins); origin++)
            for (unsigned bits = 0; bits < 32; bits++)
                check(host, origin, bits);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_combinations)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
