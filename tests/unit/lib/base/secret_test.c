#include "base/err.h"
#include "base/prng.h"
#include "base/secret.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

static void credentials_and_keys_are_hidden(void **state)
{
    static const char *const pairs[][2] = {
        {"http://root:pw@host:1", "http://(hidden)@host:1"},
        {"https://token@host/x", "https://(hidden)@host/x"},
        {"a=http://u:p@h:1,b=http://u:q@i:2", "a=http://(hidden)@h:1,b=http://(hidden)@i:2"},
        {"dial \"root:pw@host:2379\": refused", "dial \"(hidden)@host:2379\": refused"},
        {"http://root:1234@[::1]:1", "http://(hidden)@[::1]:1"},
        {"s3://KEY:a/b+c@bucket/path", "s3://(hidden)@bucket/path"},
        {"open -----BEGIN EC PRIVATE KEY-----\nabc\n-----END EC PRIVATE KEY-----: too long",
         "open -----BEGIN EC PRIVATE KEY-----(hidden)-----END EC PRIVATE KEY-----: too long"},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        assert_string_equal(secret_hide(&arena, pairs[i][0]), pairs[i][1]);
        assert_string_equal(secret_hide(&arena, pairs[i][1]), pairs[i][1]);
    }
}

static void other_text_stays(void **state)
{
    static const char *const texts[] = {
        "",
        "http://host:2379: refused for ann@example.org",
        "http://[::1]:2379,http://host:2379/a@b",
        "unix:///run/user@1000/etcd.sock",
        "unix://@abstract",
        "s3://bucket/ann@example.org",
        "user:ann@example.org",
        "spiffe://example.org/ann@work",
        "http://host:port",
        "root@host:22",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        assert_string_equal(secret_hide(&arena, texts[i]), texts[i]);
}

static void a_password_of_any_punctuation_is_hidden(void **state)
{
    static const char bytes[] = "x1 /?#@:,=%\"'[]\\;()";
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned round = 0; round < 20000; round++) {
        char password[8] = "x";
        for (uint64_t i = prng_below(&prng, sizeof(password) - 1); i > 0; i--)
            password[i] = bytes[prng_below(&prng, sizeof(bytes) - 1)];
        const char *text = arena_printf(&arena, "cannot dial http://root:%s@host:1", password);
        if (!strstr(password, "://"))
            assert_string_equal(secret_hide(&arena, text), "cannot dial http://(hidden)@host:1");
    }
}

static void a_swallowed_setting_is_found(void **state)
{
    assert_true(secret_is_swallowed("--my-password=x", "my-password"));
    assert_true(secret_is_swallowed("true -my-password x", "my-password"));
    assert_true(secret_is_swallowed("a\nETCD_MY_PASSWORD=x", "my-password"));
    assert_false(secret_is_swallowed("/etc/my-password", "my-password"));
    assert_false(secret_is_swallowed("/apps/user=ann", "user"));
    assert_false(secret_is_swallowed("super-user=http://host:2380", "user"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(credentials_and_keys_are_hidden),
        cmocka_unit_test(other_text_stays),
        cmocka_unit_test(a_password_of_any_punctuation_is_hidden),
        cmocka_unit_test(a_swallowed_setting_is_found),
    };
    arena_init(&arena, 4096);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
