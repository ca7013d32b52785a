#include "wire/json_writer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const char sample[] =
    "{\"a\":[-9223372036854775808,18446744073709551615,{},[],null],\"\\\"\":true,"
    "\"b\":[\"\\u003c\\n\",\"\"],\"c\":\"AP8=\",\"d\":0.50,\"e\":\"ff\"}\n";

/* If `sent` is given, the buffer is emptied into it on the way. */
static err write_sample(struct buf *out, struct buf *sent)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_begin_array(&json, "a");
    json_put_int(&json, NULL, INT64_MIN);
    if (sent) {
        assert_true(err_ok(buf_append(sent, buf_bytes(out))));
        buf_clear(out);
    }
    json_put_uint(&json, NULL, UINT64_MAX);
    json_begin_object(&json, NULL);
    json_end_object(&json);
    json_put_texts(&json, NULL, NULL, 0);
    json_put_null(&json, NULL);
    json_end_array(&json);
    json_put_name(&json, BYTES_LIT("\""));
    json_put_bool(&json, NULL, true);
    json_put_texts(&json, "b", (const char *[]){"<\n", ""}, 2);
    json_put_base64(&json, "c", BYTES_LIT("\0\xff"));
    json_put_number(&json, "d", "%.2f", 0.5);
    json_put_quoted(&json, "e", "%x", 255U);
    json_end_object(&json);
    return json_end_line(&json);
}

static void slices_add_up_to_the_whole(void **state)
{
    AUTO(buf_done) struct buf whole = {0};
    AUTO(buf_done) struct buf out = {0};
    AUTO(buf_done) struct buf sent = {0};
    assert_true(err_ok(write_sample(&whole, NULL)));
    assert_true(bytes_equal(buf_bytes(&whole), bytes_str(sample)));
    assert_true(err_ok(write_sample(&out, &sent)) && err_ok(buf_append(&sent, buf_bytes(&out))));
    assert_true(bytes_equal(buf_bytes(&sent), bytes_str(sample)));
}

static void a_limit_leaves_no_hole(void **state)
{
    for (size_t limit = 1; limit < strlen(sample); limit++) {
        AUTO(buf_done) struct buf out = {.limit = limit};
        assert_true(err_is(write_sample(&out, NULL), ERR_LIMIT));
        assert_true(bytes_has_prefix(bytes_str(sample), buf_bytes(&out)));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slices_add_up_to_the_whole),
        cmocka_unit_test(a_limit_leaves_no_hole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
