/* What the status page finds in the chronicle. The tests share the one chronicle of the process. */
#include "t.h"

#include "base/chronicle.h"

#include <pthread.h>

#define WRITERS     4
#define EVENTS_EACH 2000

static struct chronicle_event newest(void)
{
    struct chronicle_event event = {0};
    while (chronicle_next(event.number, &event))
        ;
    return event;
}

static void assert_detail(const struct chronicle_event *event, unsigned i, const char *value,
                          bool is_text)
{
    assert_int_equal(event->details[i].len, strlen(value));
    assert_memory_equal(event->values + event->details[i].at, value, strlen(value));
    assert_int_equal(chronicle_detail_is_text(&event->details[i]), is_text);
}

static void an_event_is_kept_although_no_log_is_open(void **state)
{
    const char *const urls[] = {"a", "b", NULL};
    CHRONICLE(CHRONICLE_MEMBERS, LOG_WARN, "added", LOG_HEX("id", 0xab), LOG_INT("n", -3),
              LOG_NS("took", 1500000000), LOG_BOOL("learner", true), LOG_STRS("urls", urls),
              LOG_STR("name", NULL), LOG_BYTES("key", BYTES_LIT("/k")));
    struct chronicle_event event = newest();
    assert_string_equal(chronicle_kind_name(event.kind), "members");
    assert_string_equal(event.message, "added");
    assert_int_equal(event.level, LOG_WARN);
    assert_int_equal(event.detail_count, 7);
    assert_detail(&event, 0, "ab", false);
    assert_detail(&event, 1, "-3", false);
    assert_detail(&event, 2, "1.5s", false);
    assert_detail(&event, 3, "true", false);
    assert_detail(&event, 4, "a, b", true);
    assert_detail(&event, 5, "", true);
    assert_detail(&event, 6, "/k", true);
}

static void long_texts_and_many_fields_are_cut(void **state)
{
    char text[2000] = "";
    memset(text, 'x', sizeof(text) - 1);
    struct log_field fields[2 * CHRONICLE_DETAILS_MAX];
    for (unsigned i = 0; i < 2 * CHRONICLE_DETAILS_MAX; i++)
        fields[i] = LOG_STR("text", text);
    chronicle_add(CHRONICLE_REPAIR, LOG_ERROR, text, fields, 2 * CHRONICLE_DETAILS_MAX);
    struct chronicle_event event = newest();
    assert_int_equal(strlen(event.message), CHRONICLE_MESSAGE_BYTES - 1);
    assert_int_equal(event.detail_count, CHRONICLE_DETAILS_MAX);
    assert_int_equal(event.details[0].len, CHRONICLE_VALUES_BYTES);
    assert_detail(&event, 1, "", true);
}

static void *compact_often(void *unused)
{
    for (int i = 0; i < EVENTS_EACH; i++)
        CHRONICLE_UNLOGGED(CHRONICLE_COMPACTION, LOG_INFO, "compacted", LOG_INT("revision", i));
    return unused;
}

static void a_flood_of_one_kind_spares_the_others(void **state)
{
    CHRONICLE(CHRONICLE_BACKUP, LOG_INFO, "saved");
    uint64_t backup = newest().number;
    pthread_t threads[WRITERS];
    for (unsigned i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, compact_often, NULL), 0);
    (void)newest();
    for (unsigned i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);

    struct chronicle_event event;
    assert_true(chronicle_next(backup - 1, &event));
    assert_string_equal(event.message, "saved");
    unsigned later = 0;
    while (chronicle_next(event.number, &event))
        later++;
    assert_int_equal(later, CHRONICLE_KEPT);
    assert_int_equal(event.number, backup + (uint64_t)WRITERS * EVENTS_EACH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_event_is_kept_although_no_log_is_open),
        cmocka_unit_test(long_texts_and_many_fields_are_cut),
        cmocka_unit_test(a_flood_of_one_kind_spares_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
