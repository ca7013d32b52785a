/* Writes the log lines about peers, the disk and this member's own progress.
 * Thread: the core's loop. */
#pragma once

#include "config/config.h"
#include "datadir/boot.h"
#include "front/front.h"
#include "peer/peers.h"
#include "replica/view.h"
#include "server/core.h"

void event_log_peer(uint64_t member_id, uint64_t now_ms, const struct peer_notice *notice);
/* The identifier with which that line ends; NULL if it is no warning. */
const char *event_log_peer_problem(enum peer_notice_kind kind);

/* The arena of boot is used. */
void event_log_start(const struct config *config, struct boot *boot);
/* For each store: what opening it has found and done. */
void event_log_opened(const struct boot *boot);

void event_log_disk(const struct boot *boot, enum core_notice kind,
                    const struct revlog_fault *fault);

/* Any thread. */
void event_log_slow_call(const struct front_slow_call *call);
void event_log_snapshot(uint64_t bytes, const char *version);
/* A pass of the core, or an entry that took several; index: of the last one applied. */
void event_log_slow_apply(uint64_t took_ns, uint64_t limit_ns, uint64_t index);
/* Warns if this fdatasync of the write-ahead log was slow. */
void event_log_sync(uint64_t took_ns, uint64_t apply_limit_ns);

/* What was seen of the views so far, so that each change is logged once. */
struct member_watch {
    const struct config *config;
    uint64_t member_id, cluster_id;
    uint64_t leader_id, term;
    bool had_leader; /* since the start */
    struct cluster_version version;
    bool published, ready, stalled, store_stalled, corrupt, no_space;
    uint64_t overloaded_from_ms; /* 0: it is not overloaded */
    uint64_t corrupt_id;         /* a member with the alarm CORRUPT; 0: none */
    int64_t compact_revision;
};

void member_watch_init(struct member_watch *self, const struct config *config, uint64_t member_id,
                       uint64_t cluster_id);
void member_watch_view(struct member_watch *self, const struct replica_view *view, uint64_t now_ms);
