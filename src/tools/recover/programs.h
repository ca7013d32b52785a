/* Asks the programs that are installed beside this one. They read what may crash their reader or
 * hang it: a damaged store, a dead file server.
 *
 * Each prints its facts as lines that begin with PROGRAMS_FACTS, followed by facts_format.
 * Thread: one that may wait.  Owns: nothing; all lies in the arena. */
#pragma once

#include "recover/facts.h"

#define PROGRAMS_FACTS "facts "

struct program_answer {
    Recoverpb__Facts *facts; /* never NULL */
    char **remarks;          /* all other lines */
    size_t n_remarks;
    bool is_installed;
    bool has_ended; /* by itself */
};

/* For the programs that are asked. */
void programs_print(const Recoverpb__Facts *facts, struct arena *arena);

/* `etcd-backup points`. wish may be NULL. A place that has not answered has a source without a
 * revision. */
struct program_answer programs_ask_backups(const Recoverpb__Wish *wish, int silence_ms,
                                           struct arena *arena);
/* `etcd doctor`, for own_host_look. settings: a file of ETCD_ variables, or "". */
struct program_answer programs_ask_host(const Recoverpb__Facts *known, const char *settings,
                                        struct arena *arena);
