/* The state of the store's thread, shared by the files of this folder. All fields belong to that
 * thread, except where marked. */
#pragma once

#include "base/list.h"
#include "base/prng.h"
#include "base/units.h"
#include "io/bulk.h"
#include "revlog/cleaning.h"
#include "revlog/segment_format.h"
#include "revlog/segment_writer.h"
#include "revlog/verify.h"
#include "storage/storage.h"

#include <pthread.h>
#include <semaphore.h>

#define STORE_BEGIN_BYTES     ((size_t)8 << 20)    /* written by one begin at most */
#define STORE_BEGIN_NS        (100 * NS_PER_MS)    /* or a slow disk would seem hung */
#define STORE_UNSYNCED_BYTES  ((uint64_t)16 << 20) /* a start distrusts no more than that */
#define STORE_SPARES          2
#define STORE_UNLINKED_MAX    16 /* unlinked files whose space is given back piece by piece */
#define STORE_FILE_NAME_BYTES 96
#define STORE_UNFINISHED      ".new" /* behind the name of a directory that is being built */

/* What lies behind a published segment: its mappings, and its way back from the core. */
struct store_files {
    struct mailbox_node node; /* when the core has released the segment */
    struct storage_store *store;
    struct segment *segment;
    uint64_t saved_floor;        /* of its .dead file; 0: none */
    uint64_t saved_bucket_floor; /* likewise; not known after a start */
    uint64_t saved_count;        /* so many bits, at least, that file has */
    uint64_t defragmentation;    /* the number of the newest one when its cleaning began */
    bool has_dead_file;
    bool obsolete;   /* replaced by a cleaning: to be unlinked */
    bool dead_moved; /* its dead bits went on in the sealed segment */
};

struct store_spare {
    uint32_t number;
    uint64_t bytes;
};

struct store_install {
    uint64_t first;
    uint64_t last;
    struct segment *segment;
};

struct store_reply {
    struct storage_store_reply base;
    struct storage_store_status status;
    unsigned install_count;
    size_t install_capacity;
    struct store_install *installs;
};

enum store_job_kind {
    STORE_FLUSH,
    STORE_SPILL,
    STORE_SYNC,
    STORE_DEFRAGMENT,
    STORE_SCRUB,
    STORE_SCRUB_AND_MEND,
    STORE_BUCKETS_SWEPT,
    STORE_SWEPT
};
struct store_job {
    struct mailbox_node node;
    enum store_job_kind kind;
    struct mvcc_frame frame; /* its ConfState lies behind the job; seq alone in other kinds */
    uint8_t conf_state[];
};

enum store_checkpoint_step { CHECKPOINT_IDLE, CHECKPOINT_FILL, CHECKPOINT_WAIT };
struct store_checkpoint {
    enum store_checkpoint_step step;
    struct checkpoint_info info;
    struct checkpoint_writer writer;
    struct io_bulk file;
    uint64_t offset;
    bool wanted; /* at once, however little is new */
};

enum store_clean_step { CLEAN_IDLE, CLEAN_SAVE_DEAD, CLEAN_COPY, CLEAN_CARRY };
struct store_clean {
    enum store_clean_step step;
    bool due;      /* something changed since nothing was found */
    bool is_held;  /* see storage_store_hold_cleaning */
    bool blocked;  /* damaged bytes were found; left for the operator */
    bool borrows;  /* a spare was removed to make space for the next result */
    unsigned next; /* CLEAN_SAVE_DEAD: index of the older segment */
    struct cleaning_plan plan;
    struct cleaning_run run;
    struct segment_writer writer;
    struct io_bulk file;
    char tmp[STORE_FILE_NAME_BYTES];
    struct {            /* the input that is being read, ahead of its mapping */
        unsigned input; /* its number in the run */
        bool is_open;
        int file;
        uint64_t offset; /* read up to here */
        uint8_t *bytes;
    } ahead;
    unsigned failed_reads;           /* in a row, with errors that may pass */
    uint64_t retry_ns;               /* after such a read; 0: none has failed */
    uint64_t floor, defragmentation; /* when it began */
    struct segment *result;          /* published, its inputs not yet all released */
    bool came[CLEANING_RUN_MAX];
    unsigned came_count;
    uint32_t carry_row;
    uint64_t unpaid_bytes; /* written since store_clean_slices_owed last looked */
    uint64_t least_bytes;  /* of the segments, since cleaning began to lag */
};

struct store_defragment {
    bool wanted;
    bool runs;
    uint64_t number;   /* of the newest one, from 1 */
    uint64_t last_seq; /* later changes are none of its business */
};

enum store_scrub_step { SCRUB_IDLE, SCRUB_RECORDS, SCRUB_ROWS, SCRUB_DEAD, SCRUB_CHECKPOINT };
struct store_scrub {
    bool wanted, may_mend; /* the next slice */
    enum store_scrub_step step;
    uint64_t last_first;           /* segments that begin later are left to the next round */
    struct segment_name name;      /* of the segment that is being read */
    const struct segment *segment; /* during a slice; NULL if it was replaced */
    uint64_t checkpoint_seq;       /* of the checkpoint that is being read */
    uint64_t offset;               /* in the file */
    unsigned failed_reads;
    struct verify_walk walk;
    struct checkpoint_walk blocks;
};

/* The files that an opening has found (recovery.c). */
struct store_found {
    struct segment_name *segments; /* sorted by first, then generation, higher first */
    size_t segment_count;
    struct segment_name *chosen; /* tile [1, …] */
    size_t chosen_count;
    uint64_t *checkpoints; /* newest first */
    size_t checkpoint_count;
    struct io_names names;
};

/* What an opening has yet to change on the disk. */
struct store_unprepared {
    struct store_found found;
    size_t count;                /* of the chosen segments that stay */
    uint64_t torn_from, torn_to; /* in the last of them */
};

struct storage_store {
    struct storage_store_config config;
    const struct io_fs *fs;
    char *dir_name;
    int dir;
    struct prng prng;
    struct epoch_slot *slot;
    const struct checkpoint_source *source;

    struct revlog *log;      /* the core's */
    struct tail *tail;       /* the core's; read under a guard */
    struct mailbox jobs;     /* from the core */
    struct mailbox released; /* store_files, from the core */
    pthread_t thread;
    sem_t wake;
    atomic_bool stop;
    bool started;
    uint64_t stop_extra_ms; /* set by the core before `stop` */

    /* The log as this thread knows it: ahead of the published table by what is in replies. */
    struct segment **segments;
    unsigned segment_count;
    size_t segment_capacity;
    bool is_open; /* the last of them is written to, by: */
    struct segment_writer writer;
    struct io_bulk open_file;
    struct store_unprepared unprepared;
    struct mvcc_frame frame; /* newest written; ConfState owned */
    uint64_t written_seq;
    uint64_t unsynced_bytes;
    uint64_t flush_bytes; /* written since nothing more was wanted */
    uint64_t synced_seq;  /* what the newest durable frame closes */
    uint64_t synced_index;

    bool has_want;          /* a frame to write */
    struct mvcc_frame want; /* ConfState owned */
    uint64_t want_seq;      /* records to write, with or without a frame */
    bool want_sync;
    bool is_unhurried;    /* the thread's last slice was of tombstones that no writer waits for */
    uint64_t quota_bytes; /* 0: none */
    uint64_t floor, bucket_floor;

    struct store_spare spares[STORE_SPARES];
    unsigned spare_count;
    uint32_t spare_number;
    uint64_t expected_bytes; /* of a store that is being built; sets the size of its segments */
    int unlinked_fds[STORE_UNLINKED_MAX];
    unsigned unlinked_count;
    struct io_bulk_freeing freeing;
    bool has_unsynced_unlinks; /* their unlinking is not durable yet */
    uint64_t rest_to_ns;       /* no work before; 0 once no work is left */
    bool disk_full;
    bool disk_full_reported;
    uint64_t retry_ns; /* not before */
    struct store_reply *reply;

    uint64_t log_bytes;          /* written since the last checkpoint */
    uint64_t log_deletions;      /* among them; after a start, all changes count */
    uint64_t checkpoint_size;    /* of the last one */
    uint64_t checkpoint_items;   /* its heads and entries */
    uint64_t checkpoint_floor;   /* of the last one that was loaded or begun */
    uint64_t checkpoint_seqs[2]; /* kept ones, newest first; 0: none */
    struct store_checkpoint checkpoint;
    struct store_clean clean;
    struct store_defragment defragment;
    struct store_scrub scrub;
    struct {
        uint64_t seq;    /* in the segment that is being loaded; 0: finished */
        uint64_t offset; /* in that segment */
        uint64_t bytes;  /* loaded so far */
    } preload;

    /* Opening only. */
    struct checkpoint_reader reader;
    bool has_reader;
    void *reader_map;
    size_t reader_map_bytes;
};

/* dirs.c */
/* Of a store, with its files. Nothing if there is none. */
err store_dir_remove(const struct io_fs *fs, int parent, const char *name);

/* metrics.c */
void store_note_commit(uint64_t took_ns);
void store_note_write(uint64_t took_ns);
void store_note_free_space(uint64_t bytes);

/* reply.c */
__attribute__((noreturn)) void store_fatal(struct storage_store *self, const char *what,
                                           const char *file, err e);
uint64_t store_now_ns(const struct storage_store *self);
struct store_reply *store_reply(struct storage_store *self);
/* Replaces what lies in [first, last] of our own list and of the table, when the reply arrives. */
void store_publish(struct storage_store *self, uint64_t first, uint64_t last,
                   struct segment *segment);
static inline struct store_files *store_files_of(const struct segment *segment)
{
    return segment->release_ctx;
}

/* Ends the thread's sleep. Any thread. */
void store_wake(void *ctx);

/* What one slice of idle work reads or writes, a piece of bulk writing. */
static inline size_t store_slice_bytes(const struct storage_store *self)
{
    return (size_t)io_bulk_piece_bytes(self->fs);
}

/* files.c */
/* Returns true for a full disk or a lack of descriptors, after which the caller tries again. Any
 * other error is fatal. */
bool store_must_wait(struct storage_store *self, err e, const char *what, const char *file);
/* Fails: ERR_DISK_FULL. */
err store_bulk_write(struct storage_store *self, struct io_bulk *bulk, struct bytes what,
                     uint64_t offset, const char *name);
/* Makes a file of its own with these bytes, synced, under name.tmp, then under its name; the
 * directory is not synced. Fails: ERR_DISK_FULL (nothing is left). */
err store_file_make(struct storage_store *self, const char *name, struct bytes what);
/* The same for the row file of a segment that is to be sealed as `name`. */
err store_row_file_make(struct storage_store *self, const struct segment *rows,
                        const struct segment_name *name);
err store_file_create(struct storage_store *self, const char *name, uint64_t allocate_bytes,
                      int *ret_file);
/* What it takes on the disk is given back by store_unlinked_free_piece. */
void store_file_unlink(struct storage_store *self, const char *name);
/* Gives back a piece. False: there is none. */
bool store_unlinked_free_piece(struct storage_store *self);
/* Gives all space back at once, because a write waits for it. */
void store_unlinked_close_all(struct storage_store *self);
void store_found_done(struct store_found *self);
void store_dir_sync(struct storage_store *self);
/* The whole file, for reading. */
err store_file_map(struct storage_store *self, const char *name, struct bytes *ret_map);
/* The same for a file whose later writes the map must show. */
err store_file_map_growing(struct storage_store *self, const char *name, struct bytes *ret_map);
void store_unmap(struct storage_store *self, struct bytes map);
/* Gives a segment its files, so that the core's release brings it back to us. */
void store_files_attach(struct storage_store *self, struct segment *segment);
/* Takes back what the core has released. False: nothing came. */
bool store_files_reclaim(struct storage_store *self);
/* The size of a new segment, and the size up to which one is merged with its neighbours. */
uint64_t store_segment_bytes(const struct storage_store *self);
uint64_t store_small_bytes(const struct storage_store *self);
/* Brings a slice of the store that was opened into the page cache. False: no more is to come. */
bool store_preload(struct storage_store *self);
uint64_t store_nonce(struct storage_store *self);

/* flush.c */
void store_conf_state_set(struct mvcc_frame *frame, const struct mvcc_frame *from);
/* Writes at most STORE_BEGIN_BYTES of what is wanted. False: the disk is full, try later. */
bool store_write(struct storage_store *self);
bool store_wants_write(const struct storage_store *self);
void store_sync_now(struct storage_store *self);
/* Writes the newest frame again after it has been synced, so that the next start knows it was
 * durable. */
void store_frame_again(struct storage_store *self);
/* Seals the open segment where it has records, and opens the next with the frame in front and space
 * for so many bytes. Fails: ERR_DISK_FULL. */
err store_roll(struct storage_store *self, size_t capacity, const struct mvcc_frame *frame);
/* Makes a spare where one is missing. False: none is, or none can be made now. */
bool store_spare_make(struct storage_store *self);
/* Removes a spare, so that other files can use its space. Returns false if there is none. */
bool store_spare_remove(struct storage_store *self);
/* A sealed segment over the files of this name. Fails: ERR_CORRUPT, ERR_MISMATCH, ERR_NOT_FOUND. */
err store_sealed_open(struct storage_store *self, const struct segment_name *name,
                      struct segment_dead *dead, struct segment **ret_segment);

/* checkpoints.c */
bool store_checkpoint_work(struct storage_store *self);
/* Does the work on checkpoints that cannot wait for an idle moment. If writers could outrun
 * checkpoints, the replay at the next start would have no bound. */
void store_checkpoint_keep_up(struct storage_store *self);
/* Whether writing a checkpoint now is quicker than replaying the new changes at the next start. */
bool store_checkpoint_saves_time(const struct storage_store *self);
void store_checkpoint_abandon(struct storage_store *self);
void store_checkpoint_name(uint64_t seq, char out[STORE_FILE_NAME_BYTES]);

/* clean.c */
bool store_clean_work(struct storage_store *self);
/* The slices of work that the writes since the last call must wait for. There are some only if
 * cleaning lags: most of the store is dead, and that is much. */
uint64_t store_clean_slices_owed(struct storage_store *self);
/* Drops a result that is not published yet. */
void store_clean_abandon(struct storage_store *self);
/* Lets the inputs that came back go, carried over or not. */
void store_clean_inputs_free(struct storage_store *self);

/* defragment.c */
bool store_defragment_may_begin(const struct storage_store *self);
void store_defragment_begin(struct storage_store *self);
/* Plans the next cleaning of a running defragmentation. Returns false if none is left. */
bool store_defragment_pick(const struct storage_store *self, const struct segment_table *table,
                           struct cleaning_limits limits, struct cleaning_plan *ret_plan);
/* Brings the segments behind the first `count`, which cleaning may not take yet, within its reach.
 * Fails: ERR_NOT_FOUND if they hold no dead value; ERR_AGAIN until a flush; ERR_DISK_FULL. */
err store_defragment_reach(struct storage_store *self, unsigned count);
/* Answers a running defragmentation. */
void store_defragment_end(struct storage_store *self, err result);

/* scrub.c */
void store_scrub_slice(struct storage_store *store, struct io_scrub_report *ret_report);
