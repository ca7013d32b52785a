/* What the files of the Watch service share.
 *
 *     watch_front.c    the hub of a front: when it runs, leader loss, faults, metrics
 *     watch_bell.c     whether the core wakes a front for a new view
 *     watch.c          streams of clients
 *     watch_head.c     the fields of a response before its events
 *     watch_large.c    responses too large to be made in one piece
 *     watch_local.c    requests of the front that wait for something to happen */
#pragma once

#include "api/watch_bell.h"
#include "base/map.h"
#include "base/metrics.h"
#include "base/prng.h"
#include "front/call_metrics.h"
#include "watch/watch.h"

/* The first field of anything that owns a stream of the hub. */
struct watch_owner {
    const struct watch_ops *ops;
    /* This stream is gone, because the hub has failed or the member gets no entries. was_behind:
     * it had watchers that were reading the history. */
    void (*lost)(struct watch_owner *self, err why, bool was_behind);
    /* A slice of work, while it is in watch_front.busy. True: done, or waiting for its client. */
    bool (*work)(struct watch_owner *self, unsigned *budget);
    /* Users or roles have changed. May be NULL. */
    void (*auth_changed)(struct watch_owner *self);
    /* It stays while the disk hangs, because its client would not resume at another member. */
    bool outlasts_stall;
    const struct request *request;
    struct list busy_node;
    struct watch_front *watch;
    struct watch_stream *stream; /* NULL: lost */
    struct list node;            /* watch_front.owners */
};

struct watch_front {
    struct front *front;
    struct watch_hub *hub;
    struct fetcher live_fetcher, walk_fetcher, cold_fetcher;
    struct list owners;
    struct list busy; /* clients with work in slices: parts of a response, timed progress */
    const struct watch_parts *json_writer; /* whose line of JSON is being built, or NULL */
    struct io_stage stage;
    struct io_timer timer;
    struct prng prng;
    struct watch_counts counted; /* as the metrics have them */
    size_t reported_bytes;       /* to bounds.watchers */
    uint64_t ran_ms;
    uint64_t stale_since_ms; /* this member has got no entries since then; 0: it gets them */
    uint64_t sent_responses, sent_events; /* in the run of the hub that goes on */
    uint64_t auth_stamp;                  /* for which auth_changed has been called */
    struct watch_bell bell;
};

struct watch_front *watch_front_of(const struct front *front);
/* Makes the owner's stream. */
void watch_owner_init(struct watch_owner *self, struct watch_front *watch);
void watch_owner_done(struct watch_owner *self, struct watch_front *watch);
/* Whether the watchers of all fronts leave space for another one on this stream. */
bool watch_front_has_space(struct watch_front *self, const struct watch_stream *stream,
                           size_t key_bytes);
/* A pass soon: the hub has got something to do. */
void watch_front_wake(struct watch_front *self);

/* WatchResponse without its events; they follow. */
struct watch_head {
    int64_t revision, watch_id, compact_revision;
    bool created, canceled, fragment;
    const char *reason; /* NULL: none */
};

/* A response that goes out in parts. */
struct watch_parts;

/* A stream of a client. */
struct watch_client {
    struct watch_owner owner;  /* first */
    struct watch_parts *parts; /* until all of them are queued, nothing else goes out */
    struct watch_head *held;   /* what is to be said behind them */
    size_t held_count, held_cap;
    struct request *request;
    struct map spans;      /* of the watches of a traced stream, by id */
    struct io_timer timer; /* of progress; armed where a watcher wants it */
    uint64_t notify_ms;
    uint32_t notify_place;
    uint64_t first_stamp; /* auth_view_stamp when the stream began */
    uint32_t review_place;
    bool reviews; /* its watchers are being checked again */
    bool notifies;
    bool paused; /* its requests are not read until it takes answers */
};

#define WATCH_HEAD_BYTES_MAX 512
size_t watch_head_put(const struct request *request, const struct watch_head *head,
                      uint8_t out[WATCH_HEAD_BYTES_MAX]);

/* Sends a delivery that carries no bytes. */
void watch_send_large(struct request *request, const struct watch_delivery *delivery);
/* Begins one that is larger than a client takes in one message: parts below limit bytes of events,
 * or of one event. Without `fragment`, the gateway builds it in parts and sends it whole. */
struct watch_parts *watch_parts_new(struct request *request, const struct watch_delivery *delivery,
                                    size_t limit);
/* Queues the next parts. *ret_waits: the client must read first. *ret_done: all parts are queued.
 * Fails if an event cannot be read. */
err watch_parts_run(struct watch_parts *self, struct request *request, unsigned *budget,
                    bool *ret_waits, bool *ret_done);
/* NULL is legal. */
void watch_parts_free(struct watch_parts *self, struct front *front);

/* metrics */
enum watch_timing { WATCH_TIMING_CONTROL, WATCH_TIMING_PROGRESS };
void watch_metrics_init(void);
void watch_metrics_count(struct watch_front *self);
void watch_metrics_took(enum watch_timing what, uint64_t took_ns);
/* Of a run of the hub: responses with events, which cost too little to be timed one by one. Each
 * counts once, as etcd counts them, with its share of the time. */
void watch_metrics_sent(uint64_t took_ns, uint64_t responses, uint64_t events);
