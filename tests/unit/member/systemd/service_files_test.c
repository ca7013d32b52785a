/* The syntax of systemd's files of variables, and of its units. */
#include "systemd/environment_file.h"
#include "systemd/service_unit.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena arena;

static const char *variables_of(const char *text, enum environment_syntax syntax)
{
    const char *all = "";
    const struct environment_line *line = environment_file_parse(bytes_str(text), syntax, &arena);
    for (; line; line = line->next)
        if (!line->is_dropped)
            all = arena_printf(&arena, "%s[%s=%s]", all, line->name, line->value);
    return all;
}

static void settings_are_read_as_systemd_reads_them(void **state)
{
    static const char *const rows[][2] = {
        {"A=1\n  B = two words  \r\nC=", "[A=1][B=two words][C=]"},
        {"# A=1\n; B=2\n\nC\nD=4", "[D=4]"},
        {"A=1\nAB=2\nA=3", "[A=1][AB=2][A=3]"},
        {"A=\"x \\\" \\n\"\nB='x \\ \"'", "[A=x \" \\n][B=x \\ \"]"},
        {"A=\"a\" // name\nB=b # name", "[A=a// name][B=b # name]"},
        {"A=a,\\\nb\nB=\"a,\\\nb\"\nC=\"a\nb\"", "[A=a,b][B=a,b][C=a\nb]"},
        {"A=a\"b\"\nB=a\\ ", "[A=a\"b\"][B=a ]"},
        {"export A=1\n\xef\xbb\xbf"
         "B=2\n=3\nC=4",
         "[C=4]"},
        {"A=a \\\n\nB=b", "[A=a ][B=b]"},
        {"A=\"open", "[A=open]"},
        {"A=a\\", "[A=a]"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_string_equal(variables_of(rows[i][0], ENVIRONMENT_SYSTEMD), rows[i][1]);
}

static void the_last_assignment_counts(void **state)
{
    const struct environment_line *lines = environment_file_parse(
        BYTES_LIT("A=\\\n1\n#\nA=3\nAB=2\nexport A=4\nB=1\nB="), ENVIRONMENT_SYSTEMD, &arena);
    assert_string_equal(environment_file_value(lines, "A", "none"), "3");
    assert_string_equal(environment_file_value(lines, "B", "none"), "none");
    assert_int_equal(lines->next->number, 4);
}

static void backup_settings_allow_more(void **state)
{
    assert_string_equal(
        variables_of("export A=a,\\\r\nb\r\nB=\\\n 'c\\\nd'\nC=e\\", ENVIRONMENT_LENIENT),
        "[A=a,b][B=cd][C=e\\]");
    assert_string_equal(variables_of("A=a\\ \\\n\nB=b\\\\\nC=c", ENVIRONMENT_LENIENT),
                        "[A=a\\][B=b\\][C=c]");
}

static void units_are_read_as_systemd_reads_them(void **state)
{
    static const char *const rows[][2] = {
        {"Environment=A=1 \"B=2 3\" C='4 5'\r\n Environment = D=6", "[A=1][B=2 3][C=4 5][D=6]"},
        {"Environment=A=1\nEnvironment=\nEnvironment=B=2", "[B=2]"},
        {"Environment=A=1\\\r\n# B=2\nC=3\\\\\nD=4", "[A=1][C=3\\]"},
        {"Environment=A=%S/%p%% B=\\x41\\102\\s\\\"", "[A=/var/lib/etcd%][B=AB \"]"},
        {"[Unit]\nEnvironment=A=1", ""},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct service_unit unit = {0};
        const char *text = arena_printf(&arena, "[Service]\n%s", rows[i][0]), *all = "";
        assert_true(err_ok(service_unit_parse(&unit, bytes_str(text), &arena)));
        for (char **word = unit.environment.items; *word; word++)
            all = arena_printf(&arena, "%s[%s]", all, *word);
        assert_string_equal(all, rows[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_are_read_as_systemd_reads_them),
        cmocka_unit_test(the_last_assignment_counts),
        cmocka_unit_test(backup_settings_allow_more),
        cmocka_unit_test(units_are_read_as_systemd_reads_them),
    };
    arena_init(&arena, 4096);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
