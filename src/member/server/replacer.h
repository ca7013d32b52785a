/* What the process does around a replacement (datadir/replacement.h): it waits at a start, and it
 * ends a running member whose log is in doubt.
 *
 *     running ── log damaged ──> serves on ── the others can spare it ──> mark, stop, new process
 *     running ── its lost cluster calls ────────────────────────────────> mark, new process
 *     running ── it was rolled back ──> mark ── it has caught up ───────> no mark
 *
 * The member's ID is in every front, metric and connection, so a new ID takes a new process.
 * Thread: the core's.  Owns: the replacement, and the lobby while it waits. */
#pragma once

#include "datadir/replacement.h"
#include "server/listeners.h"
#include "server/member_tls.h"
#include "server/supervisor.h"

/* All of it is borrowed. */
struct replacer_config {
    const struct config *config;
    const struct io_fs *fs;
    struct io_loop *loop;
    struct listeners *listeners;
    struct member_tls *tls;
    struct supervisor *supervisor;
    const struct replica *(*replica)(void *ctx);
    /* Stop in good order, and start a new process. */
    void (*restart)(void *ctx);
    void *ctx;
};

struct replacer {
    struct replacer_config config;
    struct replacement replacement;
    struct peer_lobby *lobby; /* takes the peer port's connections; NULL: the member does */
    struct io_timer pause_timer, damage_timer;
    uint64_t tried_ms;        /* when the last try to start began */
    uint64_t locked_until_ms; /* the end of the wait for the lock; 0: it has not begun */
    bool is_damaged;
    uint64_t damaged_ms;
    uint32_t said_crc; /* of the reason for waiting that was logged last, */
    uint64_t said_ms;  /* and when */
};

void replacer_init(struct replacer *self, const struct replacer_config *config);
/* Harmless on a zeroed struct. */
void replacer_done(struct replacer *self);

/* After startup_open has failed with ERR_AGAIN: tells the log and the service manager. */
void replacer_say_waiting(struct replacer *self, const char *reason, const char *cause);
/* Serves the lobby until the next try is due. Fails: if the peer port cannot be listened on. */
err replacer_pause(struct replacer *self, const char **ret_reason);
/* Waits until the log's lock is free, as a successor must in a rolling update of a Deployment.
 * Fails: ERR_LOCKED, a minute after the first call. */
err replacer_await_lock(struct replacer *self, const char *log_dir, const char *cause);
/* The start has succeeded: the peer port is the member's from here on. */
void replacer_opened(struct replacer *self);
void replacer_view_changed(struct replacer *self);

/* Bytes of the running member's log are damaged. What it holds in memory is still right, so it
 * serves until it can be replaced. Does nothing without --auto-repair=all. */
void replacer_log_damaged(struct replacer *self);
/* Records VERDICT_ROLLED_BACK or VERDICT_LOST_CLUSTER for later starts. After the second, the
 * process may restart to be replaced. Fails: as replacement_doubt. */
err replacer_record(struct replacer *self, enum replica_verdict verdict, struct bytes caller_urls,
                    bool may_restart);
