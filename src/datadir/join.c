#include "datadir/join.h"

#include "base/check.h"
#include "base/etcd_version.h"
#include "base/log.h"
#include "datadir/remedy.h"
#include "state/ids.h"

#include <stdlib.h>

#define MEMBERS_TIMEOUT_MS 10000
#define NEW_TIMEOUT_MS     1000
/* Asking about a downgrade needs a quorum. Without one, as when a cluster's second member starts,
 * no answer comes, and we assume that there is no downgrade. */
#define DOWNGRADE_TIMEOUT_MS 1500
/* Extra time for slow networks, in heartbeat intervals (about a round trip each): one to connect,
 * one to ask and one to spare. */
#define SLOW_HEARTBEATS 3u

/* ── One question ───────────────────────────────────────────────────────────────────────────── */

struct answer {
    struct io_loop *loop;
    enum peer_fetch_what what;
    err error;
    struct membership *members; /* PEER_FETCH_MEMBERS */
    struct peer_fetch_result result;
};

static void done(void *ctx, err error, const struct peer_fetch_result *result)
{
    struct answer *self = ctx;
    self->error = error;
    self->result = *result;
    if (err_ok(error) && (self->what == PEER_FETCH_MEMBERS || self->what == PEER_FETCH_CLAIM))
        self->members = membership_new();
    for (size_t i = 0; i < result->member_count; i++) {
        struct membership *next = membership_with_member(self->members, &result->members[i]);
        membership_free(self->members);
        self->members = next;
    }
    io_loop_stop(self->loop);
}

static err ask(const struct join *self, enum peer_fetch_what what, struct text_list urls,
               uint64_t timeout_ms, struct answer *ret_answer)
{
    struct peer_fetch *unused;
    if (self->wire) {
        *ret_answer = (struct answer){.what = what};
        return self->wire->ask(self->wire->ctx, what, urls, timeout_ms, &ret_answer->result,
                               &ret_answer->members);
    }
    *ret_answer = (struct answer){.loop = self->loop, .what = what};
    const struct peer_fetch_config fetch = {.loop = self->loop,
                                            .workers = self->workers,
                                            .dialer = self->dialer,
                                            .what = what,
                                            .claim = self->claim,
                                            .urls = urls.items,
                                            .url_count = urls.count,
                                            .timeout_ms = timeout_ms,
                                            .done = done,
                                            .ctx = ret_answer};
    TRY(peer_fetch_start(&fetch, &unused));
    io_loop_run(self->loop);
    return ret_answer->error;
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The peer URLs of all others in --initial-cluster, sorted. */
static struct text_list others(const struct join *self)
{
    size_t most = 0, count = 0;
    for (size_t i = 0; i < self->list->count; i++)
        most += self->list->members[i].peer_urls.count;
    const char **urls = ARENA_ARRAY(self->arena, const char *, most);
    for (size_t i = 0; i < self->list->count; i++) {
        const struct cluster_member *member = &self->list->members[i];
        if (strcmp(member->name, self->config->name) == 0)
            continue;
        for (size_t j = 0; j < member->peer_urls.count; j++)
            urls[count++] = member->peer_urls.items[j].text;
    }
    qsort(urls, count, sizeof(*urls), compare_texts);
    return (struct text_list){urls, count < PEER_FETCH_URLS_MAX ? count : PEER_FETCH_URLS_MAX};
}

/* ── The same members? ──────────────────────────────────────────────────────────────────────── */

static bool texts_equal(const char *const *a, const char *const *b, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(a[i], b[i]) != 0)
            return false;
    return true;
}

/* Whether the URLs are equal as text, or resolve to the same addresses. */
static bool urls_equal(struct arena *arena, const struct url_list *ours, struct text_list theirs)
{
    size_t count = ours->count;
    if (count != theirs.count)
        return false;
    const char **a = ARENA_ARRAY(arena, const char *, count);
    const char **b = ARENA_ARRAY(arena, const char *, count);
    for (size_t i = 0; i < count; i++) {
        a[i] = ours->items[i].text;
        b[i] = theirs.items[i];
    }
    qsort(a, count, sizeof(*a), compare_texts);
    qsort(b, count, sizeof(*b), compare_texts);
    if (texts_equal(a, b, count))
        return true;
    for (size_t i = 0; i < count; i++) {
        a[i] = cluster_url_resolved(arena, a[i]);
        b[i] = cluster_url_resolved(arena, b[i]);
    }
    qsort(a, count, sizeof(*a), compare_texts);
    qsort(b, count, sizeof(*b), compare_texts);
    return texts_equal(a, b, count);
}

static const char *join_texts(struct arena *arena, struct text_list list)
{
    const char *text = "";
    for (size_t i = 0; i < list.count; i++)
        text = arena_printf(arena, "%s%s%s", text, i ? " " : "", list.items[i]);
    return text;
}

static const char *cluster_text(struct arena *arena, uint64_t cluster_id,
                                const struct membership *members)
{
    char id[ID_TEXT_MAX];
    const char *text = arena_printf(arena, "{ClusterID:%s Members:[", id_text(cluster_id, id));
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        text =
            arena_printf(arena,
                         "%s%s&{ID:%s RaftAttributes:{PeerURLs:[%s] IsLearner:%s} "
                         "Attributes:{Name:%s ClientURLs:[%s]}}",
                         text, i ? " " : "", id_text(m->id, id), join_texts(arena, m->peer_urls),
                         m->learner ? "true" : "false", m->name, join_texts(arena, m->client_urls));
    }
    return arena_printf(arena, "%s] RemovedMemberIDs:[]}", text);
}

/* This member's peer URLs. */
static const struct url_list *own_urls(const struct join *self)
{
    for (size_t i = 0; self->list && i < self->list->count; i++)
        if (strcmp(self->list->members[i].name, self->config->name) == 0)
            return &self->list->members[i].peer_urls;
    return &self->config->advertise_peer_urls;
}

/* Finds our id by our URLs. Every member must appear in --initial-cluster. */
static err match(const struct join *self, const struct membership *members, uint64_t *ret_member_id,
                 const char **ret_why)
{
    char id[ID_TEXT_MAX];
    if (members->count != self->list->count) {
        *ret_why = "member count is unequal";
        return ERR_MISMATCH;
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        const struct cluster_member *found = NULL;
        for (size_t j = 0; j < self->list->count && !found; j++)
            if (urls_equal(self->arena, &self->list->members[j].peer_urls, m->peer_urls))
                found = &self->list->members[j];
        if (!found) {
            *ret_why =
                arena_printf(self->arena, "PeerURLs: no match found for existing member (%s, [%s])",
                             id_text(m->id, id), join_texts(self->arena, m->peer_urls));
            return ERR_MISMATCH;
        }
        if (strcmp(found->name, self->config->name) == 0)
            *ret_member_id = m->id;
    }
    return OK;
}

/* What --initial-cluster would have said, for the checks that it gets. */
static struct cluster_list list_of(const struct join *self, const struct membership *members,
                                   uint64_t own_id)
{
    struct cluster_list list = {ARENA_ARRAY(self->arena, struct cluster_member, members->count), 0};
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        struct cluster_member *to = &list.members[list.count];
        const char *unused;
        to->name = m->id == own_id ? self->config->name : m->name;
        list.count += m->peer_urls.count &&
                      err_ok(url_list_parse(self->arena, bytes_str(m->peer_urls.items[0]),
                                            &to->peer_urls, &unused));
    }
    return list;
}

/* The same for --join, which knows no list to compare with. */
static err match_own(const struct join *self, const struct answer *answer, uint64_t *ret_member_id,
                     const char **ret_reason)
{
    const struct config *config = self->config;
    const struct membership *members = answer->members;
    const struct learner_report *theirs = &answer->result.learners;
    const struct member *own = NULL, *namesake = NULL;
    for (size_t i = 0; i < members->count; i++) {
        if (urls_equal(self->arena, own_urls(self), members->members[i].peer_urls))
            own = &members->members[i];
        else if (strcmp(members->members[i].name, config->name) == 0)
            namesake = &members->members[i];
    }
    char id[ID_TEXT_MAX];
    const char *urls = url_list_join(self->arena, own_urls(self));
    if (namesake)
        *ret_reason =
            arena_printf(self->arena,
                         "member %s is named %s too, and has other peer URLs; choose another "
                         "--name, or run etcdctl member replace %s --peer-urls %s",
                         id_text(namesake->id, id), config->name, config->name, urls);
    else if (!own)
        *ret_reason = arena_printf(self->arena,
                                   "the cluster has no member with the peer URLs %s; first run "
                                   "etcdctl member add %s --peer-urls %s %s",
                                   urls, config->name, urls,
                                   config_learner_role(config) == LEARNER_REPLICA ? "--learner"
                                                                                  : "--promote");
    else if (theirs->has_limit && theirs->limit != config->max_learners)
        *ret_reason =
            arena_printf(self->arena, "the cluster runs with --max-learners=%u; set the same here",
                         theirs->limit);
    else {
        const struct cluster_list list = list_of(self, members, own->id);
        *ret_member_id = own->id;
        return cluster_list_check(self->arena, &list, config, false, ret_reason).code ? ERR_MISMATCH
                                                                                      : OK;
    }
    return ERR_MISMATCH;
}

static uint64_t patient_ms(const struct join *self, uint64_t timeout_ms)
{
    return timeout_ms + SLOW_HEARTBEATS * self->config->heartbeat_interval_ms;
}

err join_ask(const struct join *self, enum peer_fetch_what what, const char *url,
             uint64_t timeout_ms, struct join_answer *ret_answer)
{
    struct answer answer = {0};
    err e = ask(self, what, (struct text_list){&url, 1}, patient_ms(self, timeout_ms), &answer);
    *ret_answer = (struct join_answer){answer.members, answer.result};
    return e;
}

const struct member *join_find_own(const struct join *self, const struct membership *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (urls_equal(self->arena, own_urls(self), members->members[i].peer_urls))
            return &members->members[i];
    return NULL;
}

/* ── Does our version fit? ──────────────────────────────────────────────────────────────────── */

/* We may join a cluster whose version is not above ours, or is on its way down to ours. A cluster
 * whose version is not decided yet lets every member in, because it must hear of all of them. */
err join_check_version(const struct join *self, const struct membership *members, uint64_t own_id)
{
    struct cluster_version low = {3, 0}, high = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR};
    uint64_t timeout_ms = 5000 + 2 * self->config->election_timeout_ms;
    bool asked = false, fits = false;
    char undecided[CLUSTER_VERSION_TEXT_MAX];
    (void)cluster_version_text((struct cluster_version){0, 0}, undecided);
    for (size_t i = 0; i < members->count && !asked; i++) {
        struct answer answer;
        const struct member *m = &members->members[i];
        if (m->id == own_id || !err_ok(ask(self, PEER_FETCH_DOWNGRADE, m->peer_urls,
                                           patient_ms(self, DOWNGRADE_TIMEOUT_MS), &answer)))
            continue;
        asked = true;
        if (answer.result.downgrading)
            high.minor++;
    }
    for (size_t i = 0; i < members->count; i++) {
        struct answer answer;
        struct cluster_version version;
        const struct member *m = &members->members[i];
        if (m->id == own_id ||
            !err_ok(ask(self, PEER_FETCH_VERSION, m->peer_urls, timeout_ms, &answer)))
            continue;
        if (!err_ok(cluster_version_parse(bytes_str(answer.result.cluster_version), &version))) {
            fits = fits || strcmp(answer.result.cluster_version, undecided) == 0;
            continue;
        }
        bool too_low = cluster_version_compare(version, low) < 0;
        if (too_low || cluster_version_compare(version, high) > 0) {
            LOGW(too_low ? "cluster version of remote member is not compatible; too low"
                         : "cluster version of remote member is not compatible; too high",
                 LOG_HEX("remote-member-id", m->id),
                 LOG_STR("remote-member-cluster-version", answer.result.cluster_version));
            return ERR_MISMATCH;
        }
        fits = true;
    }
    return fits ? OK : ERR_MISMATCH;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

/* A line of its own, because scripts match the reason, which is in etcd's words. */
static err advise(const struct join *self, err e)
{
    const char *way_out =
        err_is(e, ERR_EXISTS) ? "check --data-dir and --wal-dir, and that their disks are mounted; "
                                "if the data is lost, " REMEDY_REPLACE
        : self->seeds ? "check that --join names a running member, and that the cluster lists "
                        "--initial-advertise-peer-urls"
        : err_is(e, ERR_UNREACHABLE)
            ? "start the other members, and check their peer URLs in --initial-cluster"
            : "set --initial-cluster as etcdctl member add has printed it, and check this member's "
              "version and --max-learners";
    LOGW("this member has no data, and cannot join its cluster",
         LOG_STR("data-dir", self->config->data_dir), LOG_STR("way-out", way_out));
    return e;
}

static err refuse_bootstrapped(const struct join *self, uint64_t id, const char **ret_reason)
{
    char text[ID_TEXT_MAX];
    *ret_reason =
        arena_printf(self->arena, "member %s has already been bootstrapped", id_text(id, text));
    return ERR_EXISTS;
}

static err check_members(const struct join *self, const struct answer *answer,
                         uint64_t *ret_member_id, const char **ret_reason)
{
    const struct membership *members = answer->members;
    const char *why = "";
    uint64_t id = 0;
    if (self->seeds) {
        TRY(match_own(self, answer, &id, ret_reason));
    } else if (!err_ok(match(self, members, &id, &why))) {
        *ret_reason =
            arena_printf(self->arena, "error validating peerURLs %s: %s",
                         cluster_text(self->arena, answer->result.cluster_id, members), why);
        return ERR_MISMATCH;
    }
    if (!err_ok(join_check_version(self, members, id))) {
        *ret_reason = "incompatible with current running cluster";
        return ERR_MISMATCH;
    }
    if (members->count - membership_voter_count(members) > (size_t)self->config->max_learners) {
        *ret_reason = "membership: too many learner members in cluster";
        return ERR_MISMATCH;
    }
    /* This member has run before and has lost its votes and acknowledgements with its disk. It must
     * be removed and added under a new id. etcd starts, then dies at the first heartbeat. */
    if (membership_find(members, id)->client_urls.count)
        return refuse_bootstrapped(self, id, ret_reason);
    if (config_learner_role(self->config) == LEARNER_REPLICA &&
        !membership_find(members, id)->learner) {
        *ret_reason =
            "--learner-role=replica, but this member was added as a voter; remove it, and add it "
            "with --learner";
        return ERR_MISMATCH;
    }
    *ret_member_id = id;
    return OK;
}

/* Returns the id of the unstarted member that has our URLs, or 0. */
static uint64_t known_as(const struct join *self, const struct membership *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].client_urls.count == 0 &&
            urls_equal(self->arena, own_urls(self), members->members[i].peer_urls))
            return members->members[i].id;
    return 0;
}

/* What members have said so far. */
struct joined {
    const char **urls; /* to ask, in order; room for PEER_FETCH_URLS_MAX */
    size_t url_count;
    struct membership *members; /* NULL until an answer includes us */
    uint64_t member_id, cluster_id;
    struct origin origin;
    uint64_t known_as;  /* our id in the first answer with our URLs */
    bool contradicted;  /* another answer gave us a different id */
    uint64_t index;     /* the log index of `members`; 0 from etcd */
    uint64_t newest;    /* the greatest index in any answer */
    uint64_t newest_as; /* our id in that answer */
    const char **heard; /* the URLs at which somebody answered */
    size_t heard_count;
    err refused;        /* the first refusal */
    const char *reason; /* and why */
};

/* Our own listener would take the question and never answer it. */
static void plan_to_ask(const struct join *self, const char *url, struct joined *joined)
{
    for (size_t i = 0; i < joined->url_count; i++)
        if (strcmp(joined->urls[i], url) == 0)
            return;
    const struct url_list *own = own_urls(self);
    for (size_t i = 0; i < own->count; i++)
        if (urls_equal(self->arena, &(struct url_list){&own->items[i], 1},
                       (struct text_list){&url, 1}))
            return;
    if (joined->url_count < PEER_FETCH_URLS_MAX)
        joined->urls[joined->url_count++] = arena_copy_str(self->arena, bytes_str(url));
}

/* Voters come first, because only their answers can be enough. */
static void plan_to_ask_all(const struct join *self, const struct membership *members,
                            struct joined *joined)
{
    for (int learners = 0; learners <= 1; learners++) {
        for (size_t i = 0; i < members->count; i++) {
            const struct member *m = &members->members[i];
            for (size_t j = 0; m->learner == learners && j < m->peer_urls.count; j++)
                plan_to_ask(self, m->peer_urls.items[j], joined);
        }
    }
}

static struct joined joined_begin(const struct join *self)
{
    struct joined joined = {.urls = ARENA_ARRAY(self->arena, const char *, PEER_FETCH_URLS_MAX),
                            .heard = ARENA_ARRAY(self->arena, const char *, PEER_FETCH_URLS_MAX),
                            .refused = ERR_UNREACHABLE,
                            .reason =
                                "cannot fetch cluster info from peer urls: could not "
                                "retrieve cluster information from the given URLs"};
    if (self->seeds) {
        for (size_t i = 0; i < self->seeds->count; i++)
            plan_to_ask(self, self->seeds->items[i].text, &joined);
        return joined;
    }
    const struct text_list urls = others(self);
    while (joined.url_count < urls.count) {
        joined.urls[joined.url_count] = urls.items[joined.url_count];
        joined.url_count++;
    }
    return joined;
}

/* Asks one member. Once an answer includes us, later answers can only contradict it. */
static void join_by(const struct join *self, struct text_list url, uint64_t timeout_ms,
                    struct joined *joined)
{
    struct answer answer = {0};
    const char *reason = joined->reason;
    err e = ask(self, PEER_FETCH_MEMBERS, url, timeout_ms, &answer);
    if (err_ok(e) && (!answer.members || answer.members->count == 0))
        e = ERR_UNREACHABLE;
    if (e.code) {
        LOGW("failed to get cluster response", LOG_STR("address", url.items[0]), LOG_ERR(e));
    } else {
        uint64_t id = known_as(self, answer.members);
        joined->heard[joined->heard_count++] = url.items[0];
        joined->contradicted |= id && joined->known_as && id != joined->known_as;
        joined->known_as = joined->known_as ? joined->known_as : id;
        if (answer.result.applied_index > joined->newest) {
            joined->newest = answer.result.applied_index;
            joined->newest_as = id;
        }
        if (self->seeds)
            plan_to_ask_all(self, answer.members, joined);
        if (!joined->members)
            e = check_members(self, &answer, &joined->member_id, &reason);
    }
    if (err_ok(e) && !joined->members) {
        joined->members = answer.members;
        joined->cluster_id = answer.result.cluster_id;
        joined->origin = answer.result.origin;
        joined->index = answer.result.applied_index;
        return;
    }
    membership_free(answer.members);
    if (err_is(joined->refused, ERR_UNREACHABLE) && e.code) {
        joined->refused = e;
        joined->reason = reason;
    }
}

static bool was_heard(const struct join *self, const struct joined *joined, struct text_list urls)
{
    for (size_t i = 0; i < joined->heard_count; i++)
        for (size_t j = 0; j < urls.count; j++)
            if (strcmp(joined->heard[i], urls.items[j]) == 0 ||
                strcmp(cluster_url_resolved(self->arena, joined->heard[i]),
                       cluster_url_resolved(self->arena, urls.items[j])) == 0)
                return true;
    return false;
}

/* Whether we and the members that answered form a quorum. */
static bool are_enough(const struct join *self, const struct joined *joined)
{
    size_t voters = 0, heard = 0;
    for (size_t i = 0; i < joined->members->count; i++) {
        const struct member *member = &joined->members->members[i];
        if (member->learner)
            continue;
        voters++;
        heard += member->id == joined->member_id || was_heard(self, joined, member->peer_urls);
    }
    return heard > voters / 2;
}

static void refuse_joined(struct joined *self, err e, const char *reason)
{
    membership_free(self->members);
    self->members = NULL;
    self->refused = e;
    self->reason = reason;
}

/* Asks every member, because a lagging member may not know us yet. If no answer includes us, the
 * first refusal is reported.
 *
 * A lagging or removed member may also give us the id of an earlier member with our URLs, and that
 * id must never be used again. So the start is refused in three cases:
 * 1. Two answers give different ids. Nothing tells which id is newer.
 * 2. A member that has applied more entries does not know our URLs.
 * 3. Too few members answer to form a quorum with us. They might all lag, whereas a quorum includes
 *    a member that saw us being added. */
err join_existing(const struct join *self, struct membership **ret_members, uint64_t *ret_member_id,
                  uint64_t *ret_cluster_id, struct origin *ret_origin, const char **ret_reason)
{
    CHECK(!self->list != !self->seeds);
    struct joined joined = joined_begin(self);
    for (size_t i = 0; i < joined.url_count; i++) {
        /* Hurry only if the start no longer depends on the answer: a busy member may be slow. */
        bool is_needed = !joined.members || !are_enough(self, &joined);
        join_by(self, (struct text_list){joined.urls + i, 1},
                is_needed ? MEMBERS_TIMEOUT_MS : patient_ms(self, NEW_TIMEOUT_MS), &joined);
    }
    bool lags =
        joined.index && joined.newest > joined.index && joined.newest_as != joined.member_id;
    if (joined.members && joined.contradicted)
        refuse_joined(&joined, ERR_MISMATCH,
                      "members know our peer URLs under different ids: one of them lags, or was "
                      "removed and has not heard of it");
    else if (joined.members && lags)
        refuse_joined(&joined, ERR_MISMATCH,
                      "who knows our peer URLs lags behind another member, which does not know "
                      "them: they may be those of a member that was removed");
    else if (joined.members && !are_enough(self, &joined))
        refuse_joined(&joined, ERR_UNREACHABLE,
                      "cannot fetch cluster info from peer urls: too few members answer to lead "
                      "with this one, and those who do may lag");
    *ret_reason = joined.reason;
    if (!joined.members)
        return advise(self, joined.refused);
    *ret_members = joined.members;
    *ret_member_id = joined.member_id;
    *ret_cluster_id = joined.cluster_id;
    *ret_origin = joined.origin;
    return OK;
}

err join_check_new(const struct join *self, uint64_t member_id, const char **ret_reason)
{
    struct answer answer;
    struct text_list urls = others(self);
    if (urls.count == 0 ||
        !err_ok(ask(self, PEER_FETCH_MEMBERS, urls, patient_ms(self, NEW_TIMEOUT_MS), &answer)))
        return OK;
    const struct member *own = membership_find(answer.members, member_id);
    bool started = own && own->client_urls.count;
    membership_free(answer.members);
    return started ? advise(self, refuse_bootstrapped(self, member_id, ret_reason)) : OK;
}
