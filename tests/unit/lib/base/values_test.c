/* err, crc, prng, duration, check: numbers in, numbers and texts out. */
#include "t.h"

#include "base/array.h"
#include "base/check.h"
#include "base/child.h"
#include "base/clock.h"
#include "base/crc.h"
#include "base/duration.h"
#include "base/err_system.h"
#include "base/number.h"
#include "base/percent.h"
#include "base/prng.h"
#include "base/time_text.h"
#include "base/url.h"

#include <errno.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static void err_knows_its_table(void **state)
{
    assert_string_equal(err_text(ERR_COMPACTED),
                        "etcdserver: mvcc: required revision has been compacted");
    assert_string_equal(err_name(ERR_COMPACTED), "ERR_COMPACTED");
    assert_int_equal(err_grpc_code(ERR_COMPACTED), 11);
    assert_true(err_ok(OK));
    assert_int_equal(err_grpc_code(OK), 0);
    assert_false(err_ok(ERR_IO));
    assert_true(err_is(ERR_IO, ERR_IO));
    for (int code = 1; code < ERR_COUNT_; code++) {
        assert_true(strlen(err_text((err){code})) > 0);
        assert_in_range(err_grpc_code((err){code}), 1, 16);
    }
    assert_string_equal(err_text((err){ERR_COUNT_}), "unknown error");
    assert_string_equal(err_text((err){-1}), "unknown error");
    assert_int_equal(err_grpc_code((err){1 << 30}), 2);
}

static void err_names_what_the_system_says(void **state)
{
    assert_err(err_from_errno(ENOSPC), ERR_DISK_FULL);
    assert_err(err_from_errno(EDQUOT), ERR_DISK_FULL);
    assert_err(err_from_errno(EACCES), ERR_ACCESS);
    assert_err(err_from_errno(EPERM), ERR_ACCESS);
    assert_err(err_from_errno(ENOENT), ERR_NOT_FOUND);
    assert_err(err_from_errno(EIO), ERR_IO);
    assert_err(err_from_errno(EUCLEAN), ERR_IO);
    assert_false(err_may_pass(ERR_IO) || err_may_pass(ERR_NOT_FOUND) || err_may_pass(OK));
    static const int passing[] = {ENOMEM, ESTALE, EMFILE, ENFILE, ETIMEDOUT, ENOTCONN};
    for (size_t i = 0; i < sizeof(passing) / sizeof(passing[0]); i++) {
        assert_true(err_may_pass(err_from_errno(passing[i])));
        assert_string_equal(err_text(err_from_errno(passing[i])), strerror(passing[i]));
    }
}

static err fails_on_odd(int n)
{
    return n % 2 ? ERR_MISMATCH : OK;
}

static err tries(int n, int *ret_reached)
{
    TRY(fails_on_odd(n));
    *ret_reached = n;
    return OK;
}

static void try_returns_the_first_failure(void **state)
{
    int reached = 0;
    assert_err(tries(1, &reached), ERR_MISMATCH);
    assert_int_equal(reached, 0);
    assert_ok(tries(2, &reached));
    assert_int_equal(reached, 2);
    char *p = (char *)&reached;
    assert_ptr_equal(TAKE(p), &reached);
    assert_null(p);
}

static void crc_has_the_known_values(void **state)
{
    assert_int_equal(crc32c(0, BYTES_NONE), 0);
    assert_int_equal(crc32c(0, BYTES_LIT("123456789")), 0xE3069283);
    assert_int_equal(crc32c(0, BYTES_LIT("key")), 1084519789);
    uint8_t zeros[32] = {0}; /* RFC 3720 appendix B.4 */
    assert_int_equal(crc32c(0, bytes_of(zeros, 32)), 0x8a9136aa);
    uint8_t ones[32];
    memset(ones, 0xff, sizeof(ones));
    assert_int_equal(crc32c(0, bytes_of(ones, 32)), 0x62a8ab43);
}

static void crc_continues_and_combines(void **state)
{
    static uint8_t data[300000];
    struct prng prng;
    prng_init(&prng, 3);
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)prng_next(&prng);
    for (int i = 0; i < 2000; i++) {
        size_t n = prng_below(&prng, i % 10 ? 600 : sizeof(data));
        size_t cut = prng_below(&prng, n + 1);
        struct bytes a = bytes_of(data, cut);
        struct bytes b = bytes_of(data + cut, n - cut);
        uint32_t whole = crc32c(0, bytes_of(data, n));
        assert_int_equal(crc32c(crc32c(0, a), b), whole);
        assert_int_equal(crc32c_combine(crc32c(0, a), crc32c(0, b), b.len), whole);
    }
}

static uint32_t crc_bit_by_bit(uint32_t crc, uint8_t byte)
{
    uint32_t state = ~crc ^ byte;
    for (int bit = 0; bit < 8; bit++)
        state = (state >> 1) ^ (state & 1 ? 0x82f63b78U : 0);
    return ~state;
}

/* Members on different processors read each other's checksums. */
static void crc_is_the_same_on_every_processor(void **state)
{
    static uint8_t data[400000];
    struct prng prng;
    prng_init(&prng, 4);
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)prng_next(&prng);
    for (size_t from = 0; from < 8; from++) {
        uint32_t before = (uint32_t)prng_next(&prng);
        uint32_t expected = before;
        for (size_t n = 0; from + n < sizeof(data); n++) {
            if (n < 1700 || n % 49152 == 0 || n % 39989 == 0) {
                assert_int_equal(crc32c(before, bytes_of(data + from, n)), expected);
                assert_int_equal(crc32c_portable(before, bytes_of(data + from, n)), expected);
            }
            expected = crc_bit_by_bit(expected, data[from + n]);
        }
    }
}

/* A length of 2^40 cannot be laid out: a run of zeros is folded by doubling instead. */
static void crc_combines_long_lengths(void **state)
{
    uint8_t zero = 0;
    uint32_t crc = crc32c(0, bytes_of(&zero, 1));
    uint64_t len = 1;
    for (int i = 0; i < 40; i++, len *= 2)
        crc = crc32c_combine(crc, crc, len);
    uint32_t other = crc32c(0, bytes_of(&zero, 1));
    uint64_t step = len - 1;
    uint32_t rest = 0;
    uint64_t have = 0;
    uint32_t power = other;
    for (uint64_t bit = 1; bit <= step; bit *= 2) {
        rest = crc32c_combine(rest, power, bit);
        have += bit;
        power = crc32c_combine(power, power, bit);
    }
    assert_int_equal(have, step);
    assert_int_equal(crc32c_combine(other, rest, step), crc);
}

static void prng_repeats_and_stays_within_bounds(void **state)
{
    struct prng a;
    struct prng b;
    prng_init(&a, 42);
    prng_init(&b, 42);
    unsigned counts[10] = {0};
    for (int i = 0; i < 10000; i++) {
        assert_int_equal(prng_next(&a), prng_next(&b));
        uint64_t n = prng_below(&a, 10);
        assert_int_equal(n, prng_below(&b, 10));
        assert_true(n < 10);
        counts[n]++;
    }
    for (int i = 0; i < 10; i++)
        assert_in_range(counts[i], 800, 1200);
    assert_int_equal(prng_below(&a, 1), 0);
    prng_init(&b, 43);
    assert_int_not_equal(prng_next(&a), prng_next(&b));
}

static void duration_reads_as_go_writes_it(void **state)
{
    static const struct {
        int64_t ns;
        const char *text;
    } rows[] = {
        {0, "0s"},
        {1, "1ns"},
        {-999, "-999ns"},
        {1500, "1.5\xc2\xb5s"},
        {100000000, "100ms"},
        {1500000000, "1.5s"},
        {7000000000, "7s"},
        {1001, "1.001\xc2\xb5s"},
        {1000000, "1ms"},
        {123456789, "123.456789ms"},
        {60000000000, "1m0s"},
        {90500000000, "1m30.5s"},
        {3600000000000, "1h0m0s"},
        {-5400000000000, "-1h30m0s"},
        {INT64_MAX, "2562047h47m16.854775807s"},
        {INT64_MIN, "-2562047h47m16.854775808s"},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char text[DURATION_TEXT_MAX];
        assert_int_equal(duration_text(rows[i].ns, text), strlen(rows[i].text));
        assert_string_equal(text, rows[i].text);
        int64_t back = 1;
        assert_ok(duration_parse(rows[i].text, &back));
        assert_int_equal(back, rows[i].ns);
    }
}

static void duration_parses_what_flags_say(void **state)
{
    int64_t ns = -1;
    assert_ok(duration_parse("1h15m30.918s", &ns));
    assert_int_equal(ns, 4530918000000);
    assert_ok(duration_parse("+.5s", &ns));
    assert_int_equal(ns, 500000000);
    assert_ok(duration_parse("1.s", &ns));
    assert_int_equal(ns, 1000000000);
    assert_ok(duration_parse("0", &ns));
    assert_int_equal(ns, 0);
    assert_ok(duration_parse("3us", &ns));
    assert_int_equal(ns, 3000);
    assert_ok(duration_parse("0.3333333333333333333333h", &ns));
    assert_int_equal(ns, 1199999999999);
    ns = 77;
    const char *bad[] = {"", "-", "5", "s", ".s", "1x", "1.2.3s", "5 s", "1sm", "ms1", "--1s"};
    for (unsigned i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_err(duration_parse(bad[i], &ns), ERR_SYNTAX);
    assert_err(duration_parse("99999999999999999999s", &ns), ERR_LIMIT);
    assert_err(duration_parse("2562048h", &ns), ERR_LIMIT);
    assert_err(duration_parse("9223372036854775808ns", &ns), ERR_LIMIT);
    assert_int_equal(ns, 77);
}

static void clocks_move_forward(void **state)
{
    uint64_t before = clock_mono_ns();
    assert_true(clock_mono_ns() >= before);
    assert_true(clock_mono_ms() >= before / 1000000);
    assert_true(clock_wall_ns() > 1600000000ULL * 1000000000ULL);
}

static void a_failed_check_ends_the_process_with_its_place(void **state)
{
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    pid_t pid = fork();
    if (pid == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        signal(SIGABRT, SIG_DFL);
        dup2(fds[1], 2);
        CHECK(1 + 1 == 3);
        _exit(0);
    }
    close(fds[1]);
    char text[256] = {0};
    assert_true(read(fds[0], text, sizeof(text) - 1) > 0);
    close(fds[0]);
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    assert_non_null(strstr(text, "values_test.c:"));
    assert_non_null(strstr(text, "check failed: 1 + 1 == 3"));
}

static void digits_are_read_within_their_bounds(void **state)
{
    static const char *const refused[] = {"",   "+1", "-1",  " 1",
                                          "1 ", "1a", "1_0", "18446744073709551616"};
    uint64_t n = 7;
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
        assert_false(number_from_bytes(bytes_str(refused[i]), 10, UINT64_MAX, &n));
    assert_false(number_from_bytes(BYTES_LIT("65536"), 10, UINT16_MAX, &n));
    assert_false(number_from_name("00Ff", 4, &n));
    assert_false(number_from_name("0ff", 4, &n));
    assert_int_equal(n, 7);
    assert_true(number_from_bytes(BYTES_LIT("18446744073709551615"), 10, UINT64_MAX, &n));
    assert_int_equal(n, UINT64_MAX);
    assert_true(number_from_name("00ffe", 4, &n));
    assert_int_equal(n, 255);
    struct bytes text = BYTES_LIT("Fe.1");
    assert_true(number_take(&text, 16, 254, &n));
    assert_int_equal(n, 254);
    assert_true(bytes_equal(text, BYTES_LIT(".1")));
}

static void a_time_names_a_day_that_exists(void **state)
{
    int64_t ns = 0;
    const char *const wrong[] = {"2027-02-31T00:00:00Z", "2027-02-29T00:00:00Z",
                                 "2100-02-29T00:00:00Z", "2027-04-31T23:00:00+02:00"};
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_true(err_is(time_text_parse(bytes_str(wrong[i]), &ns), ERR_SYNTAX));
    assert_true(err_ok(time_text_parse(BYTES_LIT("2028-02-29T00:00:00Z"), &ns)));
    assert_int_equal(ns, 1835395200000000000);
    assert_true(err_ok(time_text_parse(BYTES_LIT("2016-12-31T23:59:60Z"), &ns)));
    assert_int_equal(ns, 1483228800000000000);
}

static void hosts_and_ports_are_split(void **state)
{
    static const char *const good[][3] = {{"a:1", "a", "1"},       {"a", "a", NULL},
                                          {"a:", "a", ""},         {":1", "", "1"},
                                          {"[::1]:2", "::1", "2"}, {"[::1]", "::1", NULL}};
    static const char *const bad[] = {"::1", "a:1:2", "[::1", "[::1]2", "[::1]x:2", "[a]:1:2"};
    struct bytes host, port;
    for (size_t i = 0; i < COUNT(good); i++) {
        assert_true(url_split_host_port(bytes_str(good[i][0]), &host, &port));
        assert_true(bytes_equal(host, bytes_str(good[i][1])));
        assert_true(good[i][2] ? port.data && bytes_equal(port, bytes_str(good[i][2]))
                               : !port.data);
    }
    for (size_t i = 0; i < COUNT(bad); i++)
        assert_false(url_split_host_port(bytes_str(bad[i]), &host, &port));
}

static void percent_keeps_only_what_is_named(void **state)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    assert_string_equal(percent_encoded(BYTES_LIT("aZ9-._~/: %\0\xff"), "/", &arena),
                        "aZ9-._~/%3A%20%25%00%FF");
}

static int wait_for_signal(void *ctx)
{
    return pause();
}

static void a_child_outlives_a_timeout(void **state)
{
    int status;
    pid_t child = child_fork(wait_for_signal, NULL);
    assert_true(child > 0);
    assert_false(child_wait(child, 5, &status));
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_true(child_wait(child, CHILD_NO_TIMEOUT, &status));
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(err_knows_its_table),
        cmocka_unit_test(err_names_what_the_system_says),
        cmocka_unit_test(try_returns_the_first_failure),
        cmocka_unit_test(crc_has_the_known_values),
        cmocka_unit_test(crc_continues_and_combines),
        cmocka_unit_test(crc_is_the_same_on_every_processor),
        cmocka_unit_test(crc_combines_long_lengths),
        cmocka_unit_test(prng_repeats_and_stays_within_bounds),
        cmocka_unit_test(duration_reads_as_go_writes_it),
        cmocka_unit_test(duration_parses_what_flags_say),
        cmocka_unit_test(digits_are_read_within_their_bounds),
        cmocka_unit_test(a_time_names_a_day_that_exists),
        cmocka_unit_test(hosts_and_ports_are_split),
        cmocka_unit_test(percent_keeps_only_what_is_named),
        cmocka_unit_test(a_child_outlives_a_timeout),
        cmocka_unit_test(clocks_move_forward),
        cmocka_unit_test(a_failed_check_ends_the_process_with_its_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
