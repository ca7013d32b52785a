/* A client whose calls all go to one member: the first that answers. After a failure the follower
 * makes a new link, which reads the certificates again and compares the history again.
 *
 * Errors: ERR_UNREACHABLE, whatever the cause; `failure` has the text.
 * Thread: one.  Owns: its client and loop. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "mvccpb.pb-c.h"
#include "tool/ctl.h"
#include "wire/splice.h"

#define LINK_LACKS_V2                                                                              \
    "changes of v2 keys are not archived while the cluster version is below 3.6; finish the move " \
    "from etcd and remove --cluster-version-max, or rely on snapshots from Coracle"

struct link {
    struct ctl ctl;
    int endpoint;
    uint64_t history_id; /* by the last probe */
    bool lacks_history;  /* by the last probe, the member does not serve that call */
    bool lacks_v2;       /* by the last probe, a watch would miss changes of v2 keys */
    char failure[512];
};

/* Of the member's store. */
struct link_size {
    uint64_t store_bytes;
    uint64_t used_bytes; /* a snapshot takes about so many, or more */
};

struct link_size link_size_of(const Etcdserverpb__StatusResponse *status);
/* Whether that member is an etcd that shows v2 keys or guards them. Its snapshots and watches leave
 * them out. False also if it does not answer. */
bool link_is_etcd_with_v2(const struct ctl *ctl, const char *endpoint,
                          const Etcdserverpb__StatusResponse *status);

/* Where the cluster stands, by a linearizable read. */
struct link_probe {
    uint64_t cluster_id;
    uint64_t history_id; /* 0: not known */
    int64_t revision;
    uint64_t index;    /* committed by raft */
    uint64_t asked_ms; /* monotonic */
    struct link_size size;
};

/* link_done is due also after a failure. */
err link_open(struct link *self, const struct ctl_options *options, struct link_probe *ret_probe);
void link_done(struct link *self);

err link_probe(struct link *self, struct link_probe *ret_probe);
/* A checksum of the voters' IDs and peer URLs; 0 if the member does not answer. */
uint32_t link_voters(struct link *self);
/* As archive_position.auth. etcd 3.4 does not tell it. */
err link_auth(struct link *self, uint64_t *ret_auth);
/* False also if the member does not answer. */
bool link_is_coracle(struct link *self);

/* To this member, which must have a leader, with --command-timeout. */
struct client_request link_request(struct link *self, const struct client_method *method,
                                   const ProtobufCMessage *message, struct arena *arena);
/* Each keeps the first failure only. */
err link_fail(struct link *self, const char *format, ...) __attribute__((format(printf, 2, 3)));
err link_fail_call(struct link *self, const char *what, const struct client_result *result);

/* What to append to a member's error: "" unless the member has refused the login. */
const char *link_login_advice(struct bytes error);

/* Borrows the key and the value. */
struct wire_kv link_kv(const Mvccpb__KeyValue *kv);
