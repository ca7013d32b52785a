#include "recover/programs.h"

#include "base/units.h"
#include "io/child_output.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* The doctor says nothing while it loads the stores. */
#define HOST_SILENCE_MS (30 * 60 * MS_PER_S)

void programs_print(const Recoverpb__Facts *facts, struct arena *arena)
{
    (void)printf(PROGRAMS_FACTS "%s\n", facts_format(facts, arena));
    (void)fflush(stdout);
}

static char *path_beside_own(const char *name, struct arena *arena)
{
    char own[PATH_MAX] = "";
    const char *slash =
        readlink("/proc/self/exe", own, sizeof(own) - 1) > 0 ? strrchr(own, '/') : NULL;
    return arena_printf(arena, "%.*s/%s", slash ? (int)(slash - own) : 0, own, name);
}

/* A later line replaces an earlier one. */
static struct program_answer ask(char **argv, int silence_ms, struct arena *arena)
{
    struct program_answer answer = {.facts = RECOVER_NEW(arena, Facts, facts)};
    const char *text = io_child_output(argv, environ, silence_ms, arena, &answer.has_ended);
    answer.is_installed = text;
    for (char *rest = text ? arena_copy_str(arena, bytes_str(text)) : NULL; rest && *rest;) {
        const char *line = strsep(&rest, "\n");
        if (!bytes_has_prefix(bytes_str(line), BYTES_LIT(PROGRAMS_FACTS)))
            REPORT_ADD(arena, &answer, remarks, report_text(arena, line));
        else if (facts_parse(line + strlen(PROGRAMS_FACTS), 0, arena, &answer.facts).code)
            answer.has_ended = false;
    }
    return answer;
}

struct program_answer programs_ask_backups(const Recoverpb__Wish *wish, int silence_ms,
                                           struct arena *arena)
{
    char *argv[] = {path_beside_own("etcd-backup", arena),
                    arena_printf(arena, "points"),
                    arena_printf(arena, "--rev=%" PRId64, wish ? wish->revision : 0),
                    arena_printf(arena, "--timeline=%" PRId64, wish ? wish->timeline : 0),
                    wish && wish->time[0] ? arena_printf(arena, "--time=%s", wish->time) : NULL,
                    NULL};
    return ask(argv, silence_ms, arena);
}

struct program_answer programs_ask_host(const Recoverpb__Facts *known, const char *settings,
                                        struct arena *arena)
{
    char *argv[] = {path_beside_own("etcd", arena),
                    arena_printf(arena, "doctor"),
                    arena_printf(arena, "--show=recovery"),
                    arena_printf(arena, "--settings=%s", settings),
                    arena_printf(arena, "--seen=%s", facts_format(known, arena)),
                    NULL};
    return ask(argv, HOST_SILENCE_MS, arena);
}
