/* Tells the service manager how the member does: systemd's readiness protocol, one datagram a
 * message to the socket that NOTIFY_SOCKET names. Without that variable nothing is sent; a manager
 * that takes nothing holds up nobody, and gets its message again each second.
 *
 *   EXTEND_TIMEOUT_USEC=…  the start goes on: a large data directory is read or taken over. Without
 *                this the manager ends such a start after 90 s, and begins it anew for ever. It is
 *                sent only while the process works, so that one that hangs is still ended
 *   READY=1      the member has started (start_progress); or it has waited long enough that
 *                whoever starts the hosts one after the other shall go on to the next
 *   STATUS=…     one line for people, sent where it changes. The last one stays after an exit
 *   STOPPING=1   a signal has asked for the end
 *
 * Thread: the core's loop; a thread of its own until the member is ready.  Source: sd_notify(3). */
#pragma once

#include "replica/view.h"

#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>

/* A start that waits for others is reported as ready after this, so that `systemctl start` comes
 * back on the first host of a cluster. */
#define SUPERVISOR_PATIENCE_MS 20000
/* A restarted member serves before it has caught up. READY waits this long for that, because
 * a rolling restart stops the next member as soon as `systemctl restart` returns. */
#define SUPERVISOR_LEADER_MS  3000
#define SUPERVISOR_STATUS_MAX 1024
/* So long the manager waits for the next word, which comes each SUPERVISOR_EXTEND_MS. */
#define SUPERVISOR_EXTEND    "EXTEND_TIMEOUT_USEC=60000000"
#define SUPERVISOR_EXTEND_MS 10000

/* systemd and the image's health check wait for the same last step. Only their patience differs. */
enum start_progress {
    PROGRESS_WAITS,   /* for other members, or for its vote after a replacement */
    PROGRESS_SERVES,  /* it accepts clients */
    PROGRESS_STARTED, /* it also has a leader, and has caught up with the cluster */
};

struct supervisor {
    int fd; /* -1: nobody to tell */
    struct sockaddr_un address;
    socklen_t address_len;
    uint64_t begin_ms;
    uint64_t serving_since_ms; /* 0: not yet */
    bool ready;
    char status[SUPERVISOR_STATUS_MAX]; /* as last reported */

    pthread_t thread;
    bool thread_runs;
    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t wake;
    bool ended;
    bool started;       /* the member is ready */
    bool ready_owed;    /* the manager took no READY=1 yet */
    uint64_t work_done; /* when its start was last extended */
};

/* Takes NOTIFY_SOCKET out of the environment, so that no child speaks for us. */
void supervisor_init(struct supervisor *self, uint64_t now_ms);
void supervisor_done(struct supervisor *self);
/* What the view says of the member. obstacle: why it has no leader, or "". */
void supervisor_view(struct supervisor *self, const struct replica_view *view,
                     enum start_progress progress, const char *obstacle, uint64_t now_ms);
/* Whether there is a service manager. */
bool supervisor_listens(const struct supervisor *self);
/* The start waits for other members, for this reason. cause: why it needs them, or NULL. */
void supervisor_waiting(struct supervisor *self, const char *reason, const char *cause,
                        uint64_t now_ms);
/* Another process holds the data directory. Starting the next host would not help, so the time
 * until now does not count towards SUPERVISOR_PATIENCE_MS. */
void supervisor_locked_out(struct supervisor *self, uint64_t now_ms);
/* Whether READY is still to be said. Time alone may make it due. */
bool supervisor_waits(const struct supervisor *self);
/* For a proxy, which has no view: it serves. */
void supervisor_ready(struct supervisor *self);
void supervisor_stopping(struct supervisor *self);
/* The process's last status: why it exits. Between restarts, `systemctl status` shows no log lines.
 * Any thread, also before supervisor_init. remedy may be NULL. */
void supervisor_exiting(const char *problem, const char *reason, const char *remedy);
/* The same; then it flushes the log, and exits with 1 without a clean shutdown. */
[[noreturn]] void supervisor_exit(const char *problem, const char *reason, const char *remedy);
/* Extends the start if the process has worked since the last call. The thread's step. */
void supervisor_extend(struct supervisor *self);

/* "leader; 3 members; term 4". */
void supervisor_describe(const struct replica_view *view, bool serving,
                         char ret_text[SUPERVISOR_STATUS_MAX]);
