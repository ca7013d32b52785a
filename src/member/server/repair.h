/* Decides whether a member whose store is damaged asks for a new one, and tells the operator.
 * replica/renewal.h says how the store comes, and datadir/condemned.h what becomes of the old one.
 *
 * The member asks only if all of this holds. Otherwise it says why, and looks again later.
 *  1. --auto-repair allows it.
 *  2. Its log is sound. Otherwise it could not open the log again to install the store. The scrub
 *     reads the log once more to be sure, except if the member has halted and so has no other way.
 *  3. The other voters can be a quorum.
 *  4. No alarm CORRUPT is raised.
 *  5. Its last repair began an hour ago or more, or this is still that repair.
 *  6. The disk has space for the snapshot and the new store beside the old one.
 *  7. The store is marked and the repair recorded, so that the evidence and the hour last.
 *
 * A damaged log needs no other member's files, because term and vote are in memory. The log goes on
 * in a new segment, and drops all earlier ones as soon as the store holds their entries.
 *
 * What the scrub has found counts until it has been through the same files without a finding.
 * A page that a read error has taken from a mapping stays lost (base/map_guard.h). If the scrub
 * then finds all files intact, the member restarts.
 *
 * Thread: the core's. It syncs two small files once for each repair. */
#pragma once

#include "io/file.h"
#include "replica/replica.h"
#include "revlog/revlog.h"
#include "wal/log.h"

struct repair_config {
    bool is_allowed;
    const struct io_fs *fs;
    const char *data_dir, *store_dir; /* borrowed */
    /* The start has found damaged dead bits, without which deleted keys may come back. */
    bool has_lost_dead_bits;
    void (*log_damaged)(void *ctx);     /* only a new ID can help; may be NULL */
    void (*reads_recovered)(void *ctx); /* a restart would end the damage; may be NULL */
    uint64_t (*wall_s)(void *ctx);      /* NULL: the system's clock */
    void *ctx;
};

struct repair {
    struct repair_config config;
    struct replica *replica;
    const struct revlog *store;
    struct wal_log *log;
    bool is_marked;         /* the store is condemned */
    bool store_has_finding; /* that a round of the scrub has yet to disprove */
    bool round_has_finding; /* in the store, since this round began */
    bool has_lost_pages;    /* a read error may be all that is wrong */
    uint64_t page_faults;   /* map_guard_faults, as last seen */
    enum {
        LOG_INTACT,
        LOG_REPORTED, /* damaged, and no repair is allowed */
        LOG_DROPPING, /* its segments up to the damage and beyond are on their way out */
        LOG_LOST,
    } log_state;
    struct revlog_fault log_fault;
    enum { LOG_UNCHECKED, LOG_IN_CHECK, LOG_CHECKED } log_check;
    enum files_state files;
    const char *obstacle; /* as last reported */
    uint64_t look_ms;
};

/* Once, before threads start. */
void repair_register_metrics(void);
void repair_init(struct repair *self, const struct repair_config *config, struct replica *replica,
                 const struct revlog *store, struct wal_log *log);
/* Call before each pass. Any reader may have found damage since the last one. Returns true, once,
 * if the caller is to have the log checked, and to call repair_note_log_checked after that. */
bool repair_tick(struct repair *self, uint64_t now_ms);
void repair_note_log_checked(struct repair *self);
/* Call after each pass, which may have read a damaged entry. */
void repair_note_log_reads(struct repair *self);
/* The store's damage is a read that the disk has failed, and may be over. */
void repair_note_read_error(struct repair *self);
/* A slice of the scrub has come back. */
void repair_note_slice(struct repair *self, const struct io_scrub_report *report, bool is_of_log);
/* The scrub has been through all files. If nothing was found, an earlier repair is called off. */
void repair_note_round(struct repair *self);
/* The free disk space that this member needs to receive a store like its own. Thread: any. */
uint64_t repair_disk_need(const struct replica_view *view);
bool repair_lacks_space(const struct io_fs *fs, const char *path, uint64_t bytes);
/* This life has begun with a store that replaces the damaged one, which is kept in `evidence`. */
void repair_report_done(const char *evidence);
