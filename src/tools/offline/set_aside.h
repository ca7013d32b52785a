/* Keeps the member that a restore replaces, so that the restore can be undone (salvage.h).
 *
 *     DATA/member     ─>  DATA/member.replaced/NUMBER-TIME
 *     WAL-DIR/N.wal   ─>  DATA/member.replaced/NUMBER-TIME/wal.copy/N.wal
 *
 * A log in a directory of its own is first copied into DATA/member, so that one rename keeps all.
 * A run that is killed before that rename leaves a member that can start. Nothing deletes these
 * folders.
 *
 * Thread: the program's.  Owns: nothing; paths lie in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#define SET_ASIDE_FOLDER "member.replaced"

/* The member must not run. wal_apart is "" if the log lies within DATA/member. Does nothing if
 * there is neither a member nor a log. Durable on return. Fails: errors of files. */
MUST err set_aside_run(const char *data_dir, const char *wal_apart, struct arena *arena);

struct set_aside_list {
    size_t count;
    const char *newest;     /* NULL: there is none */
    const char *newest_wal; /* "": the log was not apart */
    bool lacks_log;         /* the newest has none */
    bool is_etcds;          /* the newest has no store of ours */
};

/* Leaves out folders that have only a log. Fails: errors of files. */
MUST err set_aside_list(const char *data_dir, struct arena *arena, struct set_aside_list *ret_list);
