#include "peer/peer_metrics.h"

#include "base/array.h"
#include "base/check.h"
#include "peer/statistics.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A series lasts as long as its peer, which must not be able to make any number of them. */
#define RELEASES_MAX      32
#define RELEASE_BYTES_MAX 64

struct peer_release {
    struct metric runs;
    char labels[RELEASE_BYTES_MAX + 64];
    struct peer_release *next;
};

/* Registered once each; the list finds them again. */
static struct peer_metrics *known;

static void add(struct metric *metric, const char *name, const char *help, enum metric_kind kind,
                const char *labels)
{
    metric->name = name;
    metric->help = help;
    metric->kind = kind;
    metric->labels = labels;
    metric_register(metric);
}

static void register_snapshots(struct peer_metrics *self)
{
    struct peer_snapshot_metrics *out = &self->snapshots_out, *in = &self->snapshots_in;
    out->seconds.bucket_start = in->seconds.bucket_start = 0.1;
    out->seconds.bucket_factor = in->seconds.bucket_factor = 2;
    out->seconds.bucket_count = in->seconds.bucket_count = 10;
    add(&out->success, "etcd_network_snapshot_send_success", "Snapshots sent to a peer.",
        METRIC_COUNTER, self->to_label);
    add(&out->failures, "etcd_network_snapshot_send_failures",
        "Snapshots that failed to reach a peer.", METRIC_COUNTER, self->to_label);
    add(&out->inflights, "etcd_network_snapshot_send_inflights_total", "Snapshots being sent.",
        METRIC_GAUGE, self->to_label);
    add(&out->seconds, "etcd_network_snapshot_send_total_duration_seconds",
        "Duration of sending a snapshot.", METRIC_HISTOGRAM, self->to_label);
    add(&in->success, "etcd_network_snapshot_receive_success", "Snapshots received from a peer.",
        METRIC_COUNTER, self->from_label);
    add(&in->failures, "etcd_network_snapshot_receive_failures",
        "Snapshots from a peer that failed to arrive.", METRIC_COUNTER, self->from_label);
    add(&in->inflights, "etcd_network_snapshot_receive_inflights_total",
        "Snapshots being received.", METRIC_GAUGE, self->from_label);
    add(&in->seconds, "etcd_network_snapshot_receive_total_duration_seconds",
        "Duration of receiving a snapshot.", METRIC_HISTOGRAM, self->from_label);
}

static void register_all(struct peer_metrics *self)
{
    register_snapshots(self);
    self->round_trip.bucket_start = 0.0001;
    self->round_trip.bucket_factor = 2;
    self->round_trip.bucket_count = 16;
    add(&self->active, "etcd_network_active_peers", "Whether messages go both ways to a peer.",
        METRIC_GAUGE, self->pair_labels);
    add(&self->disconnected, "etcd_network_disconnected_peers_total",
        "How often a peer went from active to inactive.", METRIC_COUNTER, self->pair_labels);
    add(&self->sent, "etcd_network_peer_sent_bytes_total", "Bytes of messages sent to a peer.",
        METRIC_COUNTER, self->to_label);
    add(&self->received, "etcd_network_peer_received_bytes_total",
        "Bytes of messages received from a peer.", METRIC_COUNTER, self->from_label);
    add(&self->sent_failures, "etcd_network_peer_sent_failures_total",
        "Messages to a peer that were dropped or could not be delivered.", METRIC_COUNTER,
        self->to_label);
    add(&self->received_failures, "etcd_network_peer_received_failures_total",
        "Messages and streams of a peer that could not be read.", METRIC_COUNTER, self->from_label);
    add(&self->round_trip, "etcd_network_peer_round_trip_time_seconds",
        "Time from a probe to its answer.", METRIC_HISTOGRAM, self->to_label);
    self->clock_offset.scale = 1e-9;
    peer_metrics_forget_probe(self);
    add(&self->lag, "coracle_peer_lag_entries",
        "Entries committed here that a peer has not applied; -1 if unknown.", METRIC_GAUGE,
        self->to_label);
    add(&self->clock_offset, "coracle_peer_clock_offset_seconds",
        "A peer's clock minus this member's.", METRIC_GAUGE, self->to_label);
    add(&self->version, "coracle_peer_version_number",
        "A peer's version: 3.7.4 is 3007004; 0 if unknown.", METRIC_GAUGE, self->to_label);
    add(&self->disk_full, "coracle_peer_disk_full", "Whether a peer says that its disk is full.",
        METRIC_GAUGE, self->to_label);
    add(&self->disk_stalled, "coracle_peer_disk_stalled",
        "Whether a peer says that its disk does not answer.", METRIC_GAUGE, self->to_label);
    add(&self->files_damaged, "coracle_peer_files_damaged",
        "Whether a peer says that its files are damaged.", METRIC_GAUGE, self->to_label);
    add(&self->other_history, "coracle_peer_other_history",
        "Whether a peer's history had diverged (split brain) at the last contact.", METRIC_GAUGE,
        self->to_label);
    add(&self->is_replica, "coracle_peer_is_read_replica",
        "Whether a peer last said that it is a read replica.", METRIC_GAUGE, self->to_label);
    add(&self->fit, "coracle_peer_healthy",
        "Whether a peer is reachable, is not behind and has a working disk.", METRIC_GAUGE,
        self->to_label);
}

void peer_metrics_set_tolerance(int64_t members)
{
    static struct metric tolerance;
    metric_set(&tolerance, members);
    if (!tolerance.name)
        add(&tolerance, "coracle_failure_tolerance",
            "How many more members may fail; negative if the healthy ones are no majority.",
            METRIC_GAUGE, NULL);
}

void peer_metrics_forget_probe(struct peer_metrics *self)
{
    metric_set(&self->disk_full, 0);
    metric_set(&self->disk_stalled, 0);
    metric_set(&self->files_damaged, 0);
    metric_set(&self->fit, 0);
    metric_set(&self->lag, -1);
    metric_set(&self->clock_offset, 0);
}

void peer_metrics_set_version(struct peer_metrics *self, const char *text)
{
    int64_t number = 0;
    for (int part = 0; part < 3; part++) {
        char *end;
        number = number * 1000 + (int64_t)(strtoul(text, &end, 10) % 1000);
        text = *end == '.' ? end + 1 : "";
    }
    metric_set(&self->version, number);
}

static bool is_release(struct bytes text)
{
    static const char marks[] = {'.', '+', '-', '~'};
    for (size_t i = 0; i < text.len; i++)
        if (!isalnum(text.data[i]) && !memchr(marks, text.data[i], sizeof(marks)))
            return false;
    return text.len > 0 && text.len <= RELEASE_BYTES_MAX;
}

void peer_metrics_set_release(struct peer_metrics *self, struct bytes version)
{
    char labels[sizeof(self->releases->labels)] = "";
    if (is_release(version))
        (void)snprintf(labels, sizeof(labels), "%s,version=\"%.*s\"", self->to_label,
                       (int)version.len, (const char *)version.data);
    bool is_new = labels[0] != '\0';
    unsigned count = 0;
    for (struct peer_release *at = self->releases; at; at = at->next, count++) {
        bool runs = strcmp(at->labels, labels) == 0;
        metric_set(&at->runs, runs);
        is_new &= !runs;
    }
    if (!is_new || count == RELEASES_MAX)
        return;
    struct peer_release *release = calloc(1, sizeof(*release));
    CHECK(release);
    memcpy(release->labels, labels, sizeof(labels));
    metric_set(&release->runs, 1);
    add(&release->runs, "coracle_peer_build_info",
        "Whether a peer ran this version of Coracle when it last answered.", METRIC_GAUGE,
        release->labels);
    release->next = self->releases;
    self->releases = release;
}

void peer_snapshot_metrics_begin(struct peer_snapshot_metrics *self)
{
    metric_add(&self->inflights, 1);
}

void peer_snapshot_metrics_end(struct peer_snapshot_metrics *self, bool arrived, uint64_t took_ns)
{
    metric_add(&self->inflights, -1);
    metric_add(arrived ? &self->success : &self->failures, 1);
    if (arrived)
        metric_observe_ns(&self->seconds, took_ns);
}

struct peer_metrics *peer_metrics_of(uint64_t local, uint64_t remote)
{
    for (struct peer_metrics *at = known; at; at = at->next)
        if (at->local == local && at->remote == remote)
            return at;
    struct peer_metrics *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->local = local;
    self->remote = remote;
    snprintf(self->pair_labels, sizeof(self->pair_labels),
             "Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"", local, remote);
    snprintf(self->to_label, sizeof(self->to_label), "To=\"%" PRIx64 "\"", remote);
    snprintf(self->from_label, sizeof(self->from_label), "From=\"%" PRIx64 "\"", remote);
    register_all(self);
    self->next = known;
    known = self;
    return self;
}

static void peer_metrics_free(struct peer_metrics *self)
{
    struct peer_snapshot_metrics *out = &self->snapshots_out, *in = &self->snapshots_in;
    struct metric *const all[] = {&self->active,     &self->disconnected,  &self->sent,
                                  &self->received,   &self->sent_failures, &self->received_failures,
                                  &self->round_trip, &self->lag,           &self->clock_offset,
                                  &self->version,    &self->disk_full,     &self->disk_stalled,
                                  &self->fit,        &self->files_damaged, &self->other_history,
                                  &self->is_replica, &out->success,        &out->failures,
                                  &out->inflights,   &out->seconds,        &in->success,
                                  &in->failures,     &in->inflights,       &in->seconds};
    static_assert(COUNT(all) * sizeof(struct metric) == offsetof(struct peer_metrics, releases),
                  "a series is missing");
    for (size_t i = 0; i < COUNT(all); i++)
        metric_unregister(all[i]);
    for (struct peer_release *at = self->releases, *next; at; at = next) {
        next = at->next;
        metric_unregister(&at->runs);
        free(at);
    }
    free(self);
}

void peer_metrics_drop_removed(uint64_t local, const struct membership *members)
{
    for (struct peer_metrics **link = &known, *at; (at = *link);) {
        if (at->local == local && membership_was_removed(members, at->remote) &&
            !membership_find(members, at->remote) && /* etcd's data can have an ID in both lists */
            metric_read(&at->snapshots_in.inflights).value == 0) {
            *link = at->next;
            statistics_forget(at->remote);
            peer_metrics_free(at);
        } else {
            link = &at->next;
        }
    }
}
