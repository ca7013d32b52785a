/* Turns facts into findings. These rules use no clock, file or socket.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "doctor/findings.h"
#include "doctor/reports.h"

enum host_clock { HOST_CLOCK_UNKNOWN, HOST_CLOCK_SYNCHRONISED, HOST_CLOCK_ADRIFT };

struct host_backups {
    const char *folder; /* NULL: nobody has looked */
    bool is_unreadable;
    bool has_snapshot;
    bool lack_user;           /* etcd-backup is in use, and does not log in */
    int64_t age_s, age_max_s; /* of the newest one */
};

/* A folder that a recovery has set aside (datadir/kept_folders.h). */
struct host_folder {
    const char *path;
    uint64_t bytes;
    int64_t age_s;
};

/* What only `etcd doctor` can know: the facts of its own host that no report has. A text is NULL if
 * there is nothing to say. */
struct host_facts {
    const char *name;
    const char *source;    /* of the settings, for remedies */
    const char *user;      /* as whom files were opened */
    struct findings start; /* what the steps of a start have found, and what will differ */
    const char *plan;      /* what a start would do, if none of those steps refuses */
    /* What the settings say. NULL if they cannot be used. */
    const Doctorpb__Chart *planned;
    const Doctorpb__Chart *running; /* the member that runs here */
    const char *busy_port;          /* why the doctor cannot have a port, if no member answers */
    const char *blocked_path;       /* that the user cannot write */
    const char *untried_disk;       /* why no trial file was synced */
    const char *uncertified_url;    /* advertised to clients, and not in the certificate */
    const char *uninvited;          /* has asked with --wait, and is not in the list */
    bool is_log_locked;             /* a member runs, whether it answers or not */
    bool is_guess;         /* the unit hides settings or mounts, and no member shows them */
    bool has_waited;       /* --wait: the other hosts should have answered */
    bool may_skip_release; /* CORACLE_PREFLIGHT=off */
    enum host_clock clock;
    struct host_backups backups;
    const struct host_folder *kept;
    size_t kept_count;
};

/* "5 minutes ago" */
const char *doctor_age_text(int64_t age_s, struct arena *arena);
const char *host_folder_text(const struct host_folder *self, struct arena *arena);

/* Adds findings, subject by subject, and one `ok` for each subject that has none. Reports must have
 * come through reports_add. host is NULL for `etcdctl doctor`. */
void doctor_check(const struct reports *reports, const struct host_facts *host,
                  struct findings *out);
/* Only what decides whether this program may take the member's place. A sick cluster does not,
 * because the new program may be its cure. */
void doctor_check_preflight(const struct reports *reports, const struct host_facts *host,
                            struct findings *out);
