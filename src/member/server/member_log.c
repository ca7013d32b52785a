#include "server/member_log.h"

#include "base/check.h"
#include "base/chronicle.h"
#include "base/metrics.h"
#include "state/ids.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ── Metrics with a label that is known only now ────────────────────────────────────────────── */

/* Registered once each. */
struct labelled {
    struct metric metric;
    struct labelled *next;
    uint64_t member_id; /* that it is about, or 0 */
    char labels[256];
};

static struct metric promote_successes = {.name = "etcd_server_learner_promote_successes",
                                          .help = "Learners that were promoted.",
                                          .kind = METRIC_COUNTER};
static const struct metric promote_failures = {.name = "etcd_server_learner_promote_failures",
                                               .help = "Promotions that failed.",
                                               .kind = METRIC_COUNTER};
static struct metric own_promotions = {.name = "coracle_self_promotions_total",
                                       .help = "Promotions that this member asked for and got.",
                                       .kind = METRIC_COUNTER};
static struct metric own_failures = {.name = "coracle_self_promotion_failures_total",
                                     .help = "Failed attempts of this learner to promote itself.",
                                     .kind = METRIC_COUNTER};
static const struct metric known_peers = {
    .name = "etcd_network_known_peers", .help = "Whether a member is known.", .kind = METRIC_GAUGE};
static const struct metric cluster_version = {
    .name = "etcd_cluster_version", .help = "Version of the cluster.", .kind = METRIC_GAUGE};

static struct labelled *all;

static struct labelled *labelled_of(const struct metric *like, const char *labels)
{
    for (struct labelled *at = all; at; at = at->next)
        if (at->metric.name == like->name && strcmp(at->labels, labels) == 0)
            return at;
    struct labelled *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->metric.name = like->name;
    self->metric.help = like->help;
    self->metric.kind = like->kind;
    self->metric.labels = self->labels;
    snprintf(self->labels, sizeof(self->labels), "%s", labels);
    self->next = all;
    all = self;
    metric_register(&self->metric);
    return self;
}

/* etcd keeps a 0 for every removed member, by which alert rules ignore its last failures. Here only
 * the member that was removed last has one. */
static void set_known(const struct member_log *self, const struct membership *members)
{
    static struct labelled *removed;
    for (struct labelled **link = &all, *at; (at = *link);) {
        if (!membership_was_removed(members, at->member_id) ||
            membership_find(members, at->member_id)) {
            link = &at->next;
            continue;
        }
        *link = at->next;
        if (removed)
            metric_unregister(&removed->metric);
        free(removed);
        removed = at;
        metric_set(&removed->metric, 0);
    }
    for (size_t i = 0; i < members->count; i++) {
        char labels[64];
        snprintf(labels, sizeof(labels), "Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"",
                 self->member_id, members->members[i].id);
        struct labelled *known = labelled_of(&known_peers, labels);
        known->member_id = members->members[i].id;
        metric_set(&known->metric, 1);
    }
}

static void set_version(struct cluster_version version, bool is)
{
    char labels[48];
    snprintf(labels, sizeof(labels), "cluster_version=\"%u.%u\"", version.major, version.minor);
    if (version.major)
        metric_set(&labelled_of(&cluster_version, labels)->metric, is);
}

void member_changes_promoted(err outcome)
{
    char labels[160];
    if (err_ok(outcome)) {
        metric_add(&promote_successes, 1);
        return;
    }
    const char *reason = err_is(outcome, ERR_MEMBER_NOT_FOUND) ? "membership: ID not found"
                         : err_is(outcome, ERR_MEMBER_NOT_LEARNER)
                             ? "membership: can only promote a learner member"
                             : err_text(outcome);
    snprintf(labels, sizeof(labels), "Reason=\"%s\"", reason);
    metric_add(&labelled_of(&promote_failures, labels)->metric, 1);
}

/* ── Lines ──────────────────────────────────────────────────────────────────────────────────── */

void member_log_own_promotion(const struct replica_view *view, err answer)
{
    static err last; /* a refusal comes again every few seconds */
    bool is_new = !err_is(answer, last);
    last = answer;
    if (err_is(answer, ERR_MEMBER_NOT_LEARNER))
        return; /* somebody else was faster */
    metric_add(err_ok(answer) ? &own_promotions : &own_failures, 1);
    if (err_ok(answer))
        CHRONICLE(CHRONICLE_MEMBERS, LOG_INFO,
                  "this member has kept up with the leader, and is a voter now",
                  LOG_HEX("local-member-id", view->member_id));
    else if (is_new && view->auth.enabled && err_is(answer, ERR_REFUSED))
        CHRONICLE(
            CHRONICLE_MEMBERS, LOG_WARN,
            "the leader refuses this learner's promotion; with authentication on, the leader must "
            "run Coracle and verify peer certificates",
            LOG_HEX("leader-id", view->leader_id),
            LOG_STR("way-out", "run etcdctl member promote as root"), LOG_PROBLEM("learner"));
    else if (is_new)
        CHRONICLE(CHRONICLE_MEMBERS, LOG_WARN, "this learner was not promoted, and will ask again",
                  LOG_HEX("leader-id", view->leader_id), LOG_ERR(answer), LOG_PROBLEM("learner"));
}

struct line {
    const char *msg, *id, *urls, *learner; /* keys; urls NULL: the id alone */
};

static void say(const struct member_log *self, const struct line *line, const struct member *member)
{
    const char *urls[MEMBER_URLS_MAX + 1] = {NULL};
    for (size_t i = 0; i < member->peer_urls.count && i < MEMBER_URLS_MAX; i++)
        urls[i] = member->peer_urls.items[i];
    const struct log_field fields[] = {LOG_HEX("cluster-id", self->cluster_id),
                                       LOG_HEX("local-member-id", self->member_id),
                                       LOG_HEX(line->id, member->id), LOG_STRS(line->urls, urls),
                                       LOG_BOOL(line->learner, member->learner)};
    log_line(LOG_INFO, NULL, __FILE__, __LINE__, line->msg, fields, line->urls ? 5 : 3);
    CHRONICLE_UNLOGGED(CHRONICLE_MEMBERS, LOG_INFO, line->msg, LOG_HEX("member-id", member->id),
                       LOG_STRS("peer-urls", urls), LOG_BOOL("learner", member->learner));
}

static bool urls_equal(struct text_list a, struct text_list b)
{
    if (a.count != b.count)
        return false;
    for (size_t i = 0; i < a.count; i++)
        if (strcmp(a.items[i], b.items[i]) != 0)
            return false;
    return true;
}

static void compare(const struct member_log *self, const struct member *old,
                    const struct member *now)
{
    static const struct line added = {"added member", "added-peer-id", "added-peer-peer-urls",
                                      "added-peer-is-learner"};
    static const struct line promoted = {"promote member", "promoted-member-id", NULL, NULL};
    static const struct line updated = {"updated member", "updated-remote-peer-id",
                                        "updated-remote-peer-urls",
                                        "updated-remote-peer-is-learner"};
    if (!old) {
        say(self, &added, now);
        return;
    }
    if (old->learner && !now->learner)
        say(self, &promoted, now);
    if (!urls_equal(old->peer_urls, now->peer_urls))
        say(self, &updated, now);
}

static void take(struct member_log *self, const struct membership *now)
{
    set_known(self, now);
    struct membership *copy = membership_versioned(now, now->version);
    membership_free(self->seen);
    self->seen = copy;
}

/* A leader that runs etcd promotes a replica like any learner. The others then count on its vote.
 */
static void warn_if_replica_votes(struct member_log *self, const struct replica_view *view)
{
    if (view->learners.role != LEARNER_REPLICA || view->is_learner || view->is_removed ||
        self->replica_votes)
        return;
    self->replica_votes = true;
    CHRONICLE(CHRONICLE_MEMBERS, LOG_WARN,
              "this member has --learner-role=replica, but it is a voter, and votes",
              LOG_STR("way-out", "remove it, and add it again with etcdctl member add --learner"),
              LOG_PROBLEM("learner"));
}

/* A new member first replays the cluster's history. Changes from before it joined are not
 * logged. */
void member_log_view(struct member_log *self, const struct replica_view *view)
{
    static const struct line removed = {"removed member", "removed-remote-peer-id",
                                        "removed-remote-peer-urls",
                                        "removed-remote-peer-is-learner"};
    const struct membership *now = view->members;
    if (!view->is_member && !view->is_removed)
        return;
    warn_if_replica_votes(self, view);
    for (size_t i = 0; i < now->count; i++)
        compare(self, membership_find(self->seen, now->members[i].id), &now->members[i]);
    for (size_t i = 0; i < self->seen->count; i++)
        if (!membership_find(now, self->seen->members[i].id))
            say(self, &removed, &self->seen->members[i]);
    if (cluster_version_compare(now->version, self->seen->version) != 0) {
        set_version(self->seen->version, false);
        set_version(now->version, true);
    }
    take(self, now);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

void member_log_init(struct member_log *self, uint64_t member_id, uint64_t cluster_id,
                     const struct membership *known)
{
    *self = (struct member_log){.member_id = member_id, .cluster_id = cluster_id};
    metric_register(&promote_successes);
    metric_register(&own_promotions);
    metric_register(&own_failures);
    set_version(known->version, true);
    take(self, known);
}

void member_log_done(struct member_log *self)
{
    membership_free(self->seen);
}
