/* The nightly backup: a verified snapshot in a folder, and perhaps a copy of it elsewhere. */
#pragma once

#include "nightly/continuity.h"
#include "nightly/restore_points.h"
#include "objects/objects.h"
#include "tool/ctl.h"

#define NIGHTLY_DEFAULT_DIR "/backups"

/* A file or an object that is dated further ahead comes from a wrong clock. */
#define NIGHTLY_FUTURE_S 3600

#define NIGHTLY_BUT_FOR_BUMP ", or so it seems beneath a recovery's bump"

/* What the steps find out. It lies in memory that they share with their parent. */
struct nightly_findings {
    struct restore_points snapshots, copies;
    bool has_removed_snapshots; /* for disk space */
};

struct nightly {
    struct ctl *ctl;
    const char *dir, *host;
    const char *copy_to, *metrics; /* may be NULL */
    const char *record;     /* the file that remembers the days (restore_points.h); may be NULL */
    const char *unfinished; /* the path of this run's snapshot until it is verified */
    uint64_t keep;          /* 0: all */
    int64_t timeout_s, max_age_s;
    struct nightly_findings *findings;
};

struct nightly_snapshot {
    const char *path; /* NULL: not saved */
    int64_t revision;
    struct link_size size; /* of the member that sent it */
    int64_t log_revision;  /* likewise: its log began at this revision or above */
    bool lacks_leader;     /* likewise */
    uint64_t history_id;   /* likewise; 0: not known */
    bool lacks_v2;
    struct continuity continuity; /* from the snapshot before it */
};

/* Whether the last backup, of that revision, may hold writes that the cluster has lost since.
 * `path` is the new snapshot's file, or NULL. In doubt, the answer is yes. */
bool nightly_has_fallen(const struct nightly *self, int64_t earlier_revision,
                        const struct nightly_snapshot *saved, const char *path);

/* Each of these has said why it returns false. */

/* folder.c */
/* Calls `take` with ctl set to one member after another, until it succeeds. */
bool nightly_fetch(const struct nightly *self, struct nightly_snapshot *saved,
                   bool (*take)(const struct nightly *self, struct nightly_snapshot *saved));
/* Saves a snapshot, names it, and removes the oldest. May abandon the step with CHILD_LACKS_SPACE.
 * A snapshot of a member without a leader is saved too, but displaces none, and counts as a
 * failure. Sets saved->path once the snapshot has its name, even if the rest fails. */
bool nightly_save(const struct nightly *self, struct nightly_snapshot *saved);
/* Prints the state of the newest snapshot. */
bool nightly_check(const struct nightly *self);
/* When the newest snapshot was saved; 0 if there is none. */
int64_t nightly_saved_at(const struct nightly *self);
void nightly_measure(const struct nightly *self);

/* copies.c */
/* A snapshot without a path is streamed from ctl's member. Only its digest can be verified then, so
 * it displaces no older copy. */
bool nightly_copy(const struct nightly *self, struct nightly_snapshot *saved);
/* Also measures the copies. */
bool nightly_check_copy(const struct nightly *self);
/* Silent if the copies cannot be listed: they then stay unmeasured. */
void nightly_measure_copies(const struct nightly *self);

struct nightly_copy {
    const char *full_name;
    int64_t revision, made_s;
    uint64_t size_bytes;
    bool is_kept; /* until somebody removes it */
};

/* The copies of all hosts, the newest first. Prints nothing. Fails: as objects_list. */
err nightly_list_copies(struct objects *objects, struct arena *arena,
                        const struct nightly_copy **ret_copies, size_t *ret_count);
