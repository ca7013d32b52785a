/* Reads a line for each member: its name, and then what `etcdutl identity` has printed. */
#include "etcdutl/etcdutl.h"

#include "base/number.h"
#include "datadir/newest.h"

#include <stdio.h>

#define LINES_MAX  1024
#define LINE_BYTES 4096

/* Fields that it does not know are passed over. A line that lacks one of the three that every log
 * has stands for a log that cannot be read. */
static err parse(char *line, struct arena *arena, struct log_end *ret_end)
{
    struct log_end end = {0};
    struct {
        const char *key;
        unsigned base;
        uint64_t *value;
        bool is_given;
    } fields[] = {{"cluster", 16, &end.cluster_id},
                  {"term", 10, &end.term},
                  {"entry", 10, &end.index},
                  {"history", 16, &end.history_id}};
    char *rest;
    const char *name = strtok_r(line, " \t\r\n", &rest);
    if (strchr(name, '='))
        return ERR_SYNTAX;
    for (char *word; (word = strtok_r(NULL, " \t\r\n", &rest));) {
        char *value = strchr(word, '=');
        if (!value)
            return ERR_SYNTAX;
        *value++ = '\0';
        for (size_t i = 0; i < COUNT(fields); i++) {
            if (strcmp(word, fields[i].key) != 0 || !*value)
                continue;
            if (fields[i].is_given ||
                number_read_unsigned(value, fields[i].base, fields[i].value).code)
                return ERR_SYNTAX;
            fields[i].is_given = true;
        }
    }
    if (!fields[1].is_given || !fields[2].is_given)
        end.cluster_id = 0;
    end.name = arena_copy_str(arena, bytes_str(name));
    *ret_end = end;
    return OK;
}

int etcdutl_run_newest(struct ctl *ctl, const void *options, struct strings args)
{
    struct log_end *ends = ARENA_ARRAY(&ctl->arena, struct log_end, LINES_MAX);
    char line[LINE_BYTES];
    size_t count = 0;
    for (unsigned number = 1; fgets(line, sizeof(line), stdin); number++) {
        if (!line[strspn(line, " \t\r\n")])
            continue;
        if (count == LINES_MAX || strlen(line) == sizeof(line) - 1)
            return ctl_fail(CTL_ERROR, "the input is too long at line %u", number);
        if (parse(line, &ctl->arena, &ends[count++]).code)
            return ctl_fail(
                CTL_ERROR, "line %u is not a name and then the output of etcdutl identity", number);
    }
    if (ferror(stdin) || !count)
        return ctl_fail(CTL_ERROR, "the standard input names no member, or cannot be read");
    const struct newest newest = newest_choose(ends, count);
    if (newest.verdict != NEWEST_FOUND)
        return ctl_fail(CTL_ERROR, "%s", newest_refusal(newest, &ctl->arena));
    (void)puts(newest.member->name);
    return CTL_OK;
}
