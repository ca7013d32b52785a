/* Paces the scrub, which reads every stored byte from the device and checks it. The store's thread
 * reads the store (storage/scrub.c), and a worker the log (wal/log_scrub.c).
 *
 *     a round:  store slice ─ pause ─ … ─ log slice ─ pause ─ …
 *
 * A round is spread over half the interval, and the next one follows at once. So a byte is read
 * again within the interval, wherever it lies in the two rounds. The first round of a life takes an
 * hour at most, or a member that is restarted daily would never finish one.
 *
 * After a finding the rounds are short, so that a member soon learns if the cause has ended. They
 * become longer while the damage stays, to spare a failing disk.
 *
 * Thread: the core's. */
#pragma once

#include "storage/storage.h"
#include "wal/log.h"

struct scrub_config {
    uint64_t interval_ms; /* 0: there is no scrub */
    bool may_mend;        /* as storage_store_scrub has it */
    bool is_urgent;       /* the first round begins at once and makes no long pauses */
    struct storage_store *store;
    struct wal_log *log;
};

struct scrub {
    struct scrub_config config;
    bool in_log; /* the round has come to it */
    bool is_reading;
    bool reads_log;      /* the newest slice is the log's */
    unsigned log_passes; /* that scrub_check_log still wants */
    uint64_t asked_ms;   /* for the slice that is being read */
    uint64_t next_ms;    /* for the next slice */
    uint64_t end_ms;     /* by when this round is to end */
    uint64_t overdue_ms; /* from when on it is too late */
    uint64_t round_ms;   /* how long this round is to take */
    bool has_finding;    /* in this round */
    bool had_finding;    /* in the round before */
    bool waits;          /* the last slice could not be read */
};

/* Once, before threads start. */
void scrub_register_metrics(void);
void scrub_init(struct scrub *self, const struct scrub_config *config, uint64_t now_ms);
/* Call in each pass. Returns the time by which to call again, or UINT64_MAX. */
uint64_t scrub_tick(struct scrub *self, uint64_t now_ms);
/* Reads the whole log now, also if there is no scrub otherwise, and then goes on with the round.
 * That is done when log_passes is 0 again. */
void scrub_check_log(struct scrub *self);
/* Somebody else has made a finding, which counts for the pace as one of this round. */
void scrub_note_finding(struct scrub *self, uint64_t now_ms);
/* The slice has come back from the store or the log. Returns true if it has ended a round. */
bool scrub_slice_done(struct scrub *self, const struct io_scrub_report *report, uint64_t now_ms);
