#include "base/buf.h"
#include "wire/json_tree.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FFFD "\xEF\xBF\xBD"

static struct arena arena;

static const struct json *read_ok(const char *text)
{
    const struct json *value = NULL;
    assert_true(err_ok(json_read(bytes_str(text), 4, &arena, &value)));
    return value;
}

static void strings_are_mended_as_go_mends_them(void **state)
{
    const struct {
        const char *json;
        struct bytes text;
    } rows[] = {
        {"\"a\\u0000b\"", BYTES_LIT("a\0b")},
        {"\"\\ud83d\\ude00\"", BYTES_LIT("\xF0\x9F\x98\x80")},
        {"\"\\ud83dx\"", BYTES_LIT(FFFD "x")},
        {"\"\\ude00\\ud83d\\u0041\"", BYTES_LIT(FFFD FFFD "A")},
        {"\"\\ud83d\\ud83d\\ude00\"", BYTES_LIT(FFFD "\xF0\x9F\x98\x80")},
        {"\"\xC0\x80\xFF\"", BYTES_LIT(FFFD FFFD FFFD)},
        {"\"\xC3\xA9\xC3\\n\"", BYTES_LIT("\xC3\xA9" FFFD "\n")},
        {"\"a\xFF\"", BYTES_LIT("a" FFFD)},
        {"\"a\x7F\\\"b\"", BYTES_LIT("a\x7F\"b")},
        {"\"a\tb\"", BYTES_LIT("a\tb")},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_true(bytes_equal(json_text(read_ok(rows[i].json)), rows[i].text));
}

static void the_last_of_a_name_counts(void **state)
{
    const struct json *root =
        read_ok(" {\"b\":1, \"a\":[2], \"a\\u0000\":3, \"\\u0062\":null, \"a\":{\"c\":4}}\n");
    assert_int_equal(json_object_count(root), 3);
    assert_int_equal(json_int64(&root->items[0]), 3);
    assert_int_equal(json_get(root, "b")->kind, JSON_NULL);
    assert_int_equal(json_int64(json_get(json_get(root, "a"), "c")), 4);
    assert_int_equal(json_get(json_get(root, "x"), "c")->kind, JSON_ABSENT);
}

static void integers_are_exact_or_the_nearest(void **state)
{
    const struct json *n =
        read_ok("[18446744073709551614,-9223372036854775807,-99999999999999999999,1e3]")->items;
    assert_true(json_uint64(&n[0]) == UINT64_MAX - 1 && json_int64(&n[0]) == INT64_MAX);
    assert_true(json_int64(&n[1]) == INT64_MIN + 1 && json_uint64(&n[1]) == 0);
    assert_true(json_int64(&n[2]) == INT64_MIN);
    assert_int_equal(n[3].kind, JSON_REAL);
}

static void other_texts_are_refused(void **state)
{
    static const char *const bad[] = {"",     "{",     "[1,]",    "{\"a\"}",
                                      "[01]", "[nul]", "\"\\x\"", "{} x"};
    const struct json *value = NULL;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_true(err_is(json_read(bytes_str(bad[i]), 4, &arena, &value), ERR_SYNTAX));
    assert_true(err_is(json_read(BYTES_LIT("[[[]]]"), 2, &arena, &value), ERR_LIMIT));
    assert_true(err_is(json_read_first(BYTES_LIT("{"), 2, &arena, &value), ERR_TORN));
    assert_null(value);
    assert_true(err_ok(json_read_first(BYTES_LIT("[[]] x"), 2, &arena, &value)));
}

static void the_first_value_is_as_strict(void **state)
{
    const struct json *value;
    assert_true(err_is(json_read_first(BYTES_LIT("{'a': 1}"), 2, &arena, &value), ERR_SYNTAX));
    assert_true(err_is(json_read_first(BYTES_LIT("[1, /* */ 2]"), 2, &arena, &value), ERR_SYNTAX));
}

/* A reader that compared each name with all others would run into the test's time limit. */
static void a_large_object_is_read(void **state)
{
    enum { NAMES = 100000 };
    AUTO(buf_done) struct buf text = {0};
    for (int i = 0; i <= NAMES; i++)
        assert_true(err_ok(buf_printf(&text, "%c\"%d\":%d", i ? ',' : '{', i % NAMES, i)));
    assert_true(err_ok(buf_printf(&text, "}")));
    const struct json *root = read_ok((const char *)text.data);
    assert_int_equal(root->count, NAMES);
    assert_int_equal(json_int64(json_get(root, "0")), NAMES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strings_are_mended_as_go_mends_them),
        cmocka_unit_test(the_last_of_a_name_counts),
        cmocka_unit_test(integers_are_exact_or_the_nearest),
        cmocka_unit_test(other_texts_are_refused),
        cmocka_unit_test(the_first_value_is_as_strict),
        cmocka_unit_test(a_large_object_is_read),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
