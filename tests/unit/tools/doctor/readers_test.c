/* What the doctor reads and writes: reports, etcd's metrics, and its findings. */
#include "doctor/adapter.h"
#include "doctor/findings.h"
#include "doctor/reports.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

static void a_report_needs_a_version_and_bounds(void **state)
{
    Doctorpb__Chart *report;
    const char *members = "{}";
    assert_true(
        err_ok(report_parse(BYTES_LIT("{\"version\":\"3.7.0\",\"later\":1}"), &arena, &report)));
    assert_true(err_is(report_parse(BYTES_LIT("{}"), &arena, &report), ERR_SYNTAX));
    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        members = arena_printf(&arena, "%s,{}", members);
    const char *page = arena_printf(&arena, "{\"version\":\"3\",\"members\":[%s]}", members);
    assert_true(err_is(report_parse(bytes_str(page), &arena, &report), ERR_LIMIT));
}

static void urls_have_a_scope(void **state)
{
    static const char *const own[] = {"http://localhost:1", "https://127.0.1.1:1", "http://[::1]:1",
                                      "unix://a:1"};
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        assert_int_equal(report_url_scope(own[i]), REPORT_SCOPE_OWN_HOST);
    assert_int_equal(report_url_scope("http://0.0.0.0:1"), REPORT_SCOPE_WILDCARD);
    assert_int_equal(report_url_scope("http://[::]:1"), REPORT_SCOPE_WILDCARD);
    assert_int_equal(report_url_scope("http://:1"), REPORT_SCOPE_WILDCARD);
    assert_int_equal(report_url_scope("http://etcd1:1"), REPORT_SCOPE_NETWORK);
    assert_int_equal(report_url_scope("http://[fd00::1]:1"), REPORT_SCOPE_NETWORK);
}

static void the_fuller_report_of_a_member_is_kept(void **state)
{
    struct reports reports = {0};
    Doctorpb__Chart *brief = REPORT_NEW(&arena, Chart, chart),
                    *full = REPORT_NEW(&arena, Chart, chart);
    full->is_examined = true;
    assert_ptr_equal(reports_add(&reports, brief), brief);
    assert_ptr_equal(reports_add(&reports, full), full);
    assert_ptr_equal(reports_add(&reports, brief), full);
    assert_int_equal(reports.count, 1);
    for (char name[] = "a"; name[0] < 'c'; name[0]++) { /* members of etcd, known by name alone */
        Doctorpb__Chart *other = REPORT_NEW(&arena, Chart, chart);
        other->kind = DOCTORPB__KIND__OTHER;
        other->name = report_text(&arena, name);
        assert_ptr_equal(reports_add(&reports, other), other);
    }
}

static void metrics_of_etcd_are_read(void **state)
{
    Doctorpb__Chart *report = REPORT_NEW(&arena, Chart, chart);
    adapter_read_metrics(report,
                         BYTES_LIT("# HELP etcd_server_has_leader 1\n"
                                   "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.008\"} 80\n"
                                   "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.016\"} 90\n"
                                   "etcd_disk_wal_fsync_duration_seconds_count 100\n"
                                   "etcd_mvcc_db_total_size_in_bytes NaN\n"
                                   "etcd_server_has_leader 0\n"
                                   "etcd_server_quota_backend_bytes 2.147483648e+09"),
                         &arena);
    assert_int_equal(report->quota_bytes, INT64_C(1) << 31);
    assert_int_equal(report->used_bytes, 0);
    assert_true(report->is_leaderless);
    assert_int_equal(report->syncs->count, 100);
    assert_int_equal(report->syncs->slow_count, 10);

#define SIZES "etcd_mvcc_db_total_size_in_bytes 9\netcd_mvcc_db_total_size_in_use_in_bytes 5\n"
    adapter_read_metrics(report, BYTES_LIT(SIZES), &arena);
    assert_int_equal(report->used_bytes, 9);
    adapter_read_metrics(report, BYTES_LIT("coracle_leases 0\n" SIZES), &arena);
    assert_int_equal(report->used_bytes, 5);
}

/* Otherwise `member can-stop` would count on a member that its peers do not count on. */
static void each_trouble_that_costs_health_is_listed(void **state)
{
    for (unsigned trouble = 1; trouble < 1u << TROUBLE_COUNT; trouble *= 2) {
        if (trouble == TROUBLE_MAY_LEAVE) /* only assumed, while a repair is planned */
            continue;
        Doctorpb__Chart *report = REPORT_NEW(&arena, Chart, chart);
        problems_add_own(report, trouble, &arena);
        unsigned counted = report->n_problems ? problem_troubles(report->problems[0]) : 0;
        assert_int_equal(troubles_imply(counted, NOT_HEALTHY),
                         troubles_imply(trouble, NOT_HEALTHY));
    }
}

static void findings_stay_text(void **state)
{
    struct findings findings = {.arena = &arena};
    struct buf AUTO(buf_done) text = {0};
    struct buf AUTO(buf_done) json = {0};
    findings_add(&findings, (struct finding){FINDING_OK, "disk", "disk", "fast"});
    assert_false(findings_have_failure(&findings));
    for (int twice = 0; twice < 2; twice++)
        findings_add(&findings, (struct finding){FINDING_FAIL, "tls", "a → b",
                                                 "\"\x1b\n\xff\xc2\x9b", "Act."});
    assert_true(err_ok(findings_put_text(&findings, &text)));
    assert_string_equal((const char *)text.data,
                        "ok    disk  fast\nfail  a → b  \"????. Act. [tls]\n");
    assert_true(err_ok(findings_put_json(&findings, &json)));
    assert_true(err_ok(buf_append(&json, bytes_of("", 1))));
    assert_string_equal(
        (const char *)json.data,
        "{\"failed\":true,\"findings\":[{\"level\":\"ok\",\"rule\":\"disk\","
        "\"subject\":\"disk\",\"text\":\"fast\",\"remedy\":\"\"},{\"level\":\"fail\","
        "\"rule\":\"tls\",\"subject\":\"a → b\",\"text\":\"\\\"????\","
        "\"remedy\":\"Act.\",\"problem\":\"tls\"}]}\n");
}

static void a_failure_counts_beyond_the_last_line(void **state)
{
    struct findings findings = {.arena = &arena};
    for (unsigned i = 0; i < FINDINGS_MAX + 2; i++)
        findings_add(&findings, (struct finding){i == FINDINGS_MAX ? FINDING_FAIL : FINDING_WARN,
                                                 "rule", "a", arena_printf(&arena, "%u", i)});
    assert_int_equal(findings.count, FINDINGS_MAX);
    assert_true(findings_have_failure(&findings));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_report_needs_a_version_and_bounds),
        cmocka_unit_test(urls_have_a_scope),
        cmocka_unit_test(the_fuller_report_of_a_member_is_kept),
        cmocka_unit_test(metrics_of_etcd_are_read),
        cmocka_unit_test(each_trouble_that_costs_health_is_listed),
        cmocka_unit_test(findings_stay_text),
        cmocka_unit_test(a_failure_counts_beyond_the_last_line),
    };
    arena_init(&arena, 4096);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
