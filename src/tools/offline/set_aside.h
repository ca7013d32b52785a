/* Keeps the member that a restore replaces, so that the restore can be undone (salvage.h).
 *
 *     DATA/member     ─>  DATA/member.replaced/NUMBER-TIME
 *     WAL-DIR/N.wal   ─>  DATA/member.replaced/NUMBER-TIME/wal.copy/N.wal
 *
 * A log in a directory of its own is first copied into DATA/member, so that one rename keeps all.
 * A run that is killed before that rename leaves a member that can start. A wal.copy that is there
 * already may be the only copy of its log, so the next is wal.copy.2. Nothing deletes these
 * folders.
 *
 * Thread: the program's.  Owns: `segments`; paths lie in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"
#include "datadir/remedy.h"
#include "io/file.h"
#include "state/history.h"

#define SET_ASIDE_WHEREABOUTS \
    "The member's old data is in %s. Restore again, which also prints how to get it back."

struct set_aside {
    struct arena *arena;
    const char *data_dir;
    const char *wal_apart; /* "" if the log lies within DATA/member */
    /* The rest begins as zeros, and records what set_aside_run has done. */
    struct io_names segments; /* of wal_apart */
    size_t unlinked_count;
    const char *copy_name; /* NULL: it has made no whole copy */
    const char *folder;    /* NULL: nothing lies in member.replaced */
    bool has_member;
};

/* Whether the member is stopped, and can be moved. wal_inside: the path of --wal-dir within
 * DATA/member, or NULL. Fails: ERR_LOCKED; ERR_USAGE. */
err set_aside_check(const struct set_aside *self, const char *wal_inside, const char **ret_reason);
/* Whether a log lies in wal_apart. True also if that folder cannot be read. */
bool set_aside_finds_log(const struct set_aside *self);
/* Does nothing if there is neither a member nor a log. Durable on return. After a failure, call
 * set_aside_revert. Fails: ERR_LOCKED; errors of files. */
err set_aside_run(struct set_aside *self, const char **ret_reason);
/* Puts back what set_aside_run has moved, and removes a log that was made in its place. If that
 * fails too, `folder` may still hold the member. */
err set_aside_revert(struct set_aside *self);
void set_aside_done(struct set_aside *self);

struct set_aside_list {
    size_t count;
    const char *newest;     /* NULL: there is none */
    const char *newest_wal; /* "": the log was not apart */
    bool lacks_log;         /* the newest has none */
    bool is_unused;         /* the newest is as an earlier restore has left it */
    bool is_etcds;          /* the newest has no store of ours */
};

/* Leaves out folders that have only a log. Fails: errors of files. */
err set_aside_list(const char *data_dir, struct arena *arena, struct set_aside_list *ret_list);
/* In a member's folder: the newest copy of its store's log, else the first copy, else "". */
const char *set_aside_log_copy(const char *folder, struct arena *arena);
/* For people: where the member is, if a restore has set it aside and has not finished; else NULL.
 */
const char *set_aside_whereabouts(const char *data_dir, struct arena *arena);
/* Fills replaced_ids from DATA/member and the newest folders, as far as they can be read. */
void set_aside_histories(const char *data_dir, struct arena *arena, struct history *history);
/* The data that a restore replaces: DATA/member, or the newest folder that has been used since its
 * own restore. NULL: there is none. *ret_wal is "" if the log lies within it. */
const char *set_aside_last_used(const struct set_aside *self, const char **ret_wal);
