/* Files of one state have one origin, and each difference that a client could see gives another. */
#include "store_fixture.h"

#include "bolt/writer.h"
#include "state/history.h"
#include "state/origin.h"

#define CHANGES_MAX 600

/* A change of a key of one letter; value 0 is a deletion, and key 0 the change of a bump. */
struct change {
    int64_t revision;
    char key, value;
};

struct contents {
    struct change changes[CHANGES_MAX];
    int64_t compacted;
    const char *bucket, *key, *value; /* one more entry, of a bucket before "key" or "lease" */
};

static struct bytes revision_key(int64_t revision, bool tombstone, uint8_t key[18])
{
    memset(key, 0, 18);
    bytes_put_be64(key, (uint64_t)revision);
    key[8] = '_';
    key[17] = 't';
    return bytes_of(key, tombstone ? 18 : 17);
}

static void put_extra(struct bolt_writer *writer, const struct contents *contents)
{
    MUST_OK(bolt_writer_bucket_begin(writer, bytes_str(contents->bucket)));
    MUST_OK(bolt_writer_put(writer, bytes_str(contents->key), bytes_str(contents->value)));
    MUST_OK(bolt_writer_bucket_end(writer));
}

static void put_all(struct bolt_writer *writer, const struct contents *contents,
                    struct bolt_extent *ret_extent)
{
    uint8_t key[18];
    if (contents->bucket && strcmp(contents->bucket, "key") < 0)
        put_extra(writer, contents);
    MUST_OK(bolt_writer_bucket_begin(writer, BYTES_LIT("key")));
    for (const struct change *at = contents->changes; at->revision; at++) {
        const char kv[] = {0x0a, 1, at->key, 0x2a, 1, at->value};
        MUST_OK(bolt_writer_put(writer, revision_key(at->revision, at->key && !at->value, key),
                                bytes_of(kv, !at->key    ? 0
                                             : at->value ? 6
                                                         : 3)));
    }
    MUST_OK(bolt_writer_bucket_end(writer));
    if (contents->bucket && strcmp(contents->bucket, "key") > 0)
        put_extra(writer, contents);
    MUST_OK(bolt_writer_bucket_begin(writer, BYTES_LIT("meta")));
    if (contents->compacted)
        MUST_OK(bolt_writer_put(writer, BYTES_LIT("scheduledCompactRev"),
                                revision_key(contents->compacted, false, key)));
    MUST_OK(bolt_writer_bucket_end(writer));
    MUST_OK(bolt_writer_end(writer, ret_extent));
}

static struct origin origin_of(struct contents contents, uint64_t bump)
{
    AUTO(buf_done) struct buf bytes = {0};
    struct bolt_writer writer;
    struct bolt_extent extent, again;
    struct bolt_file file;
    struct origin origin;
    bolt_writer_init(&writer, NULL);
    put_all(&writer, &contents, &extent);
    bolt_writer_done(&writer);
    bolt_writer_init(&writer, &bytes);
    MUST_OK(bolt_writer_begin(&writer, &extent));
    put_all(&writer, &contents, &again);
    bolt_writer_done(&writer);
    MUST_OK(bolt_file_open(&file, buf_bytes(&bytes), NULL));
    MUST_OK(origin_of_file(&file, bump, &origin));
    return origin;
}

static const struct contents history = {
    .changes = {{2, 'a', '1'}, {3, 'b', '1'}, {4, 'a', '2'}, {5, 'b', 0}, {6, 'c', '1'}},
    .compacted = 5};

static struct origin with_entry(const char *bucket, const char *key, const char *value)
{
    struct contents contents = history;
    contents.bucket = bucket;
    contents.key = key;
    contents.value = value;
    return origin_of(contents, 0);
}

static void one_state_has_one_origin(void **unused)
{
    const struct contents swept = {.changes = {{4, 'a', '2'}, {6, 'c', '1'}}, .compacted = 5};
    const struct contents bumped = {.changes = {{4, 'a', '2'}, {6, 'c', '1'}, {106}},
                                    .compacted = 106};
    struct origin origin = origin_of(history, 0);
    assert_false(origins_differ(origin, origin_of(swept, 0)));
    assert_false(origins_differ(origin_of(history, 100), origin_of(bumped, 0)));
    assert_false(origins_differ(origin, with_entry("members", "1", "{}")));
    assert_false(origins_differ(origin, with_entry("auth", "authEnabled", "")));
    assert_false(origins_differ(with_entry("authUsers", "u", "\x12\1x"),
                                with_entry("authUsers", "u", "\x12\1y")));
    assert_false(origins_differ(origin_empty(), origin_of((struct contents){0}, 0)));
}

static void each_difference_counts(void **unused)
{
    struct contents old_value = history, new_value = history, compacted_less = history;
    old_value.changes[2].value = new_value.changes[4].value = 'x';
    compacted_less.compacted = 4;
    const struct origin all[] = {origin_empty(),
                                 origin_of(history, 0),
                                 origin_of(history, 1),
                                 origin_of(old_value, 0),
                                 origin_of(new_value, 0),
                                 origin_of(compacted_less, 0),
                                 with_entry("lease", "12345678", ""),
                                 with_entry("alarm", "a", ""),
                                 with_entry("auth", "authEnabled", "\1"),
                                 with_entry("authRoles", "r", "r"),
                                 with_entry("authUsers", "u", ""),
                                 with_entry("authUsers", "u", "\x1a\1r")};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        for (size_t j = 0; j < i; j++)
            assert_true(origins_differ(all[i], all[j]));
}

/* Members of all releases must compute and spell it alike. */
static void the_digest_never_changes(void **unused)
{
    char text[ORIGIN_TEXT_BYTES];
    assert_string_equal(origin_format(origin_of(history, 0), text), "6-48d4440ec2b79dad");
    assert_string_equal(origin_format(origin_empty(), text), "1-ed8b7b2c2c6bae3a");
    struct contents longer = {.compacted = CHANGES_MAX / 2};
    for (int i = 0; i < CHANGES_MAX - 1; i++)
        longer.changes[i] = (struct change){i + 2, (char)('0' + i * i % 71), (char)(i % 5)};
    assert_string_equal(origin_format(origin_of(longer, 0), text), "258-1fafcd4f166c9043");
    assert_string_equal(origin_format(origin_of(longer, 9), text), "261-45492de87c55941c");
}

static void what_is_unknown_differs_from_nothing(void **unused)
{
    static const char *const unreadable[] = {"",   "-",   "6",     "6-",
                                             "-1", "6-x", "6-1-1", "ffffffffffffffff-1"};
    struct origin origin = origin_parse(BYTES_LIT("10-2"));
    for (size_t i = 0; i < sizeof(unreadable) / sizeof(unreadable[0]); i++)
        assert_false(origins_differ(origin, origin_parse(bytes_str(unreadable[i]))));
    assert_false(origins_differ(origin, (struct origin){.revision = 16}));
    assert_true(origins_differ(origin, (struct origin){.revision = 17}));
}

/* The other member is a forgotten host if it has an ID that the restored one cannot share. */
static void only_an_id_of_unknown_origin_is_older_than_a_restore(void **unused)
{
    const struct origin origins[] = {ORIGIN_UNKNOWN, origin_empty(), {.revision = 9}};
    const struct {
        struct history history;
        bool may_share;
    } members[] = {
        {{.term = 1}, false},                                         /* of an earlier release */
        {{.term = 1, .logged_count = 1, .is_restored = true}, false}, /* in its first election */
        {{.term = 3, .is_restored = true}, false},
        {{.term = 3}, true}, /* it has met etcd */
        {{.term = 0}, true}, /* it joins */
    };
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
        for (unsigned bits = 0; bits < 3 * 3 * 2; bits++) {
            unsigned ours = bits % 3, theirs = bits / 3 % 3, id = bits / 9;
            assert_int_equal(origin_is_restored_since(origins[ours], &members[i].history,
                                                      origins[theirs], &(struct history){.id = id}),
                             !members[i].may_share && ours == 2 && theirs == 0 && id);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_state_has_one_origin),
        cmocka_unit_test(each_difference_counts),
        cmocka_unit_test(the_digest_never_changes),
        cmocka_unit_test(what_is_unknown_differs_from_nothing),
        cmocka_unit_test(only_an_id_of_unknown_origin_is_older_than_a_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
