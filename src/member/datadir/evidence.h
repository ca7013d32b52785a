/* Moves the files of a member that is to be replaced out of its successor's way. Nothing is
 * deleted.
 *
 *     DATA/member/store, snap   ─>  DATA/member.damaged/OLD-ID/store, snap
 *     the log's segments        ─>  DATA/member.damaged/OLD-ID/wal/
 *                                   WAL-DIR/member.damaged/OLD-ID/wal/, with --wal-dir
 *
 * The three directories stay, because each may be a link or a mount point. One that lies on another
 * file system gets its own member.damaged, like WAL-DIR. Each rename is one step, so the move can
 * be repeated after a crash.
 * Thread: the starting one. */
#pragma once

#include "datadir/boot.h"

#define EVIDENCE_FOLDER "member.damaged"

/* The folder of that member's files below DATA or WAL-DIR, in the arena. */
const char *evidence_path(struct arena *arena, const char *below, uint64_t member_id);
/* The boot holds the lock of the log. Durable on return. Fails: errors of files. */
err evidence_keep(struct boot *boot, const struct boot_config *config, uint64_t member_id);
