/* The steps of a replacement on the network. Each round begins afresh with a survey of the cluster,
 * because anything may have changed while the member waited. */
#include "datadir/replacement.h"

#include "base/bug.h"
#include "base/check.h"
#include "datadir/discover.h"
#include "datadir/founding.h"
#include "datadir/repair_record.h"
#include "state/member_urls.h"

#define SURVEY_TIMEOUT_MS 1000
#define ASKED_MAX         256
/* A claim removes the old ID, and the next one adds the new ID. */
#define CLAIMS_A_ROUND 2

struct asked {
    const char *url;
    bool has_members, is_empty;
};

struct round {
    struct replacement *self;
    struct join join;
    struct cluster_list founders; /* of the settings; none with --join */
    struct asked asked[ASKED_MAX];
    size_t asked_count;
    struct join_answer newest; /* members NULL: no member has answered */
    uint64_t old_id;           /* these two: what is claimed */
    struct text_list urls;
    const char *reason;
};

static err wait_for(struct round *round, const char *reason)
{
    round->reason = reason;
    return ERR_AGAIN;
}

/* ── The survey ─────────────────────────────────────────────────────────────────────────────── */

static struct asked *asked_at(struct round *round, const char *url)
{
    for (size_t i = 0; i < round->asked_count; i++)
        if (strcmp(round->asked[i].url, url) == 0)
            return &round->asked[i];
    return NULL;
}

static void plan(struct round *round, const char *url)
{
    const struct url_list *own = &round->join.config->advertise_peer_urls;
    for (size_t i = 0; i < own->count; i++)
        if (strcmp(own->items[i].text, url) == 0)
            return;
    if (round->asked_count < ASKED_MAX && !asked_at(round, url))
        round->asked[round->asked_count++].url = arena_copy_str(round->join.arena, bytes_str(url));
}

static void plan_texts(struct round *round, struct text_list urls)
{
    for (size_t i = 0; i < urls.count; i++)
        plan(round, urls.items[i]);
}

static void plan_urls(struct round *round, const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++)
        plan(round, urls->items[i].text);
}

static bool is_own(const struct round *round, const struct cluster_member *founder)
{
    return strcmp(founder->name, round->join.config->name) == 0;
}

/* A discovery service is not asked, because it would register this member. */
static err plan_by_settings(struct round *round)
{
    const struct config *config = round->join.config;
    plan_urls(round, &config->join);
    if (config->join.count || config->discovery_endpoints.count || config->needs_v2_discovery)
        return OK;
    TRY(discover_cluster(config, round->join.arena, &round->join.config, &round->reason));
    TRY(cluster_list_parse(round->join.arena, round->join.config->initial_cluster, &round->founders,
                           &round->reason));
    for (size_t i = 0; i < round->founders.count; i++)
        if (!is_own(round, &round->founders.members[i]))
            plan_urls(round, &round->founders.members[i].peer_urls);
    return OK;
}

/* The member that this process is, or was; NULL if the list has none. */
static const struct member *find_own(const struct round *round, const struct membership *members)
{
    uint64_t id = round->self->mark.old_id;
    return id ? membership_find(members, id) : join_find_own(&round->join, members);
}

static bool has_run(const struct member *member)
{
    return member && member->client_urls.count;
}

/* Members of etcd give no index. */
static bool is_newer(const struct round *round, const struct join_answer *answer)
{
    const struct join_answer *newest = &round->newest;
    if (!newest->members || answer->result.applied_index != newest->result.applied_index)
        return !newest->members || answer->result.applied_index > newest->result.applied_index;
    return has_run(find_own(round, answer->members));
}

static void survey(struct round *round)
{
    uint64_t cluster_id = round->self->mark.cluster_id;
    for (size_t i = 0; i < round->asked_count; i++) {
        struct asked *asked = &round->asked[i];
        struct join_answer answer;
        err e = join_ask(&round->join, PEER_FETCH_MEMBERS, asked->url, SURVEY_TIMEOUT_MS, &answer);
        asked->is_empty = err_is(e, ERR_NOT_FOUND);
        asked->has_members = err_ok(e) && answer.members->count &&
                             (!cluster_id || answer.result.cluster_id == cluster_id);
        for (size_t j = 0; asked->has_members && j < answer.members->count; j++)
            plan_texts(round, answer.members->members[j].peer_urls);
        if (asked->has_members && is_newer(round, &answer)) {
            membership_free(round->newest.members);
            round->newest = answer;
        } else {
            membership_free(answer.members);
        }
    }
}

/* ── An empty member ────────────────────────────────────────────────────────────────────────── */

static err stay_out(struct round *round)
{
    round->reason = arena_printf(
        round->join.arena,
        "the cluster does not list this member, or somebody else has changed it; it stays out "
        "(%s). "
        "To bring it back, empty its data and WAL directories, and run etcdctl member add",
        round->self->cause);
    return ERR_MEMBER_NOT_FOUND;
}

static bool has_answered(struct round *round, const struct cluster_member *founder)
{
    for (size_t i = 0; i < founder->peer_urls.count; i++) {
        const struct asked *asked = asked_at(round, founder->peer_urls.items[i].text);
        if (!asked || asked->has_members || asked->is_empty)
            return true;
    }
    return false;
}

/* A silent founder may be the last one with the cluster's data. */
static err await_founders(struct round *round)
{
    for (size_t i = 0; i < round->founders.count && !BUG(replace_founds); i++) {
        const struct cluster_member *founder = &round->founders.members[i];
        if (!is_own(round, founder) && !has_answered(round, founder))
            return wait_for(round,
                            arena_printf(round->join.arena,
                                         "the data directory is empty, and %s does not say whether "
                                         "the cluster has run before; start %s, or found the "
                                         "cluster without --auto-repair=all",
                                         founder->name, founder->name));
    }
    return OK;
}

/* Decides for settings that would found a cluster. `own` has not run, as far as is known. */
static err judge_founder(struct round *round, const struct member *own)
{
    struct replacement *self = round->self;
    struct founding founding;
    TRY(founding_of(round->join.config, round->join.arena, &founding, &round->reason));
    membership_free(founding.members);
    if (round->newest.members && !own)
        return stay_out(round);
    bool was_added = own && own->id != founding.member_id;
    if (was_added && own->learner) /* a successor that has lost its disk again */
        return OK;
    if (!was_added)
        TRY(await_founders(round));
    self->must_join = was_added;
    self->stage = STAGE_FRESH;
    return OK;
}

static bool would_found(const struct config *config)
{
    return !config->join.count && strcmp(config->initial_cluster_state, "existing") != 0;
}

/* Leaves the stage as it is if the member has to be replaced. */
static err judge_empty(struct round *round)
{
    const struct membership *members = round->newest.members;
    const struct member *own = members ? find_own(round, members) : NULL;
    if (has_run(own))
        return OK;
    if (round->asked_count && would_found(round->join.config))
        return judge_founder(round, own);
    if (round->asked_count && !members)
        return wait_for(round, "the data directory is empty, and no other member answers");
    round->self->stage = STAGE_FRESH;
    return OK;
}

/* ── Claims ─────────────────────────────────────────────────────────────────────────────────── */

const char *replacement_refusal_text(err e)
{
    if (err_is(e, ERR_UNREACHABLE))
        return "no other member answers";
    if (err_is(e, ERR_UNSUPPORTED))
        return "no member that answers can replace another; replace this one by hand";
    if (err_is(e, ERR_UNHEALTHY))
        return "the other members are no majority, or have not been connected for five seconds";
    if (err_is(e, ERR_TOO_MANY_LEARNERS))
        return "there is no place for another learner; raise --max-learners, or remove a learner";
    return err_text(e);
}

/* Asks member after member until one takes the step, and keeps its list of members. */
static err claim(struct round *round)
{
    struct replacement *self = round->self;
    err refused = ERR_UNREACHABLE;
    for (size_t i = 0; i < round->asked_count; i++) {
        if (!round->asked[i].has_members)
            continue;
        self->facts.claim = (struct replace_claim){.cluster_id = round->newest.result.cluster_id,
                                                   .old_id = round->old_id,
                                                   .new_id = self->mark.new_id,
                                                   .peer_urls = round->urls,
                                                   .number = prng_next(&self->prng)};
        round->join.claim = &self->facts.claim;
        /* The asked member's call back, barrier and proposal. */
        uint64_t timeout_ms = 11000 + 5 * round->join.config->election_timeout_ms;
        struct join_answer answer;
        err e = join_ask(&round->join, PEER_FETCH_CLAIM, round->asked[i].url, timeout_ms, &answer);
        self->facts.claim = (struct replace_claim){0};
        if (err_ok(e)) {
            membership_free(round->newest.members);
            round->newest = answer;
            return OK;
        }
        if (err_is(e, ERR_MEMBER_NOT_FOUND) || err_is(e, ERR_PEER_URL_EXIST))
            return stay_out(round);
        if (err_is(refused, ERR_UNREACHABLE) || err_is(refused, ERR_UNSUPPORTED))
            refused = e;
        /* One member that still hears the old ID outweighs those that do not. */
        if (err_is(e, ERR_MEMBER_CONNECTED))
            return wait_for(round, replacement_refusal_text(e));
    }
    return wait_for(round, replacement_refusal_text(refused));
}

/* What would refuse the successor's start must be known before the removal. */
static err check_own_start(struct round *round, const struct member *old)
{
    const struct membership *members = round->newest.members;
    size_t learners = members->count - membership_voter_count(members) + !old->learner;
    if (learners > (size_t)round->join.config->max_learners)
        return wait_for(round, replacement_refusal_text(ERR_TOO_MANY_LEARNERS));
    if (join_check_version(&round->join, members, old->id).code)
        return wait_for(round, "this member's version does not fit the cluster's");
    return OK;
}

static err ask_for_check(struct round *round, const struct io_fs *fs)
{
    struct replacement *self = round->self;
    const struct config *config = round->join.config;
    const struct member *old = find_own(round, round->newest.members);
    if (!old)
        return stay_out(round);
    if (repair_record_wait_s(fs, config->data_dir, self->asked_s) && !BUG(replace_unpaced))
        return wait_for(round,
                        "this member has repaired itself less than an hour ago; check its "
                        "disk, and delete " REPAIR_RECORD_NAME
                        " in its data directory to go on at once");
    TRY(check_own_start(round, old));
    bool votes = self->mark.votes || !old->learner || would_found(config);
    round->old_id = old->id;
    if (member_urls_parse(bytes_str(text_list_join(old->peer_urls, round->join.arena)),
                          round->join.arena, &round->urls)
            .code)
        return wait_for(round, "the cluster lists invalid peer URLs for this member");
    TRY(claim(round));
    self->mark = (struct replacement_mark){
        .cluster_id = round->newest.result.cluster_id,
        .old_id = round->old_id,
        .votes = votes && config_learner_role(config) != LEARNER_REPLICA,
        .urls = text_list_copy(&self->arena, round->urls),
        .peers = membership_urls_of_others(round->newest.members, round->old_id, &self->arena)};
    self->stage = STAGE_AGREED;
    return OK;
}

static err ask_for_change(struct round *round)
{
    struct replacement *self = round->self;
    const struct member *successor = NULL;
    round->old_id = self->mark.old_id;
    round->urls = self->mark.urls;
    for (unsigned i = 0; i < CLAIMS_A_ROUND && !successor; i++) {
        TRY(claim(round));
        successor = membership_find(round->newest.members, self->mark.new_id);
    }
    if (!successor)
        return wait_for(round, replacement_refusal_text(ERR_UNHEALTHY));
    if (has_run(successor) && !BUG(replace_keeps_id)) { /* the mark is from an old copy */
        self->mark.old_id = self->mark.new_id;
        self->mark.new_id = 0;
        self->stage = STAGE_DOUBTED;
        return OK;
    }
    self->members = TAKE(round->newest.members);
    self->origin = round->newest.result.origin;
    self->stage = STAGE_ADDED;
    return OK;
}

/* ── A round ────────────────────────────────────────────────────────────────────────────────── */

static err run(struct round *round, const struct io_fs *fs)
{
    struct replacement *self = round->self;
    plan_texts(round, self->mark.peers);
    err e = plan_by_settings(round);
    if (e.code && self->stage == STAGE_EMPTY)
        return e;
    survey(round);
    if (self->stage == STAGE_EMPTY) {
        TRY(judge_empty(round));
        if (self->stage == STAGE_FRESH)
            return OK;
    }
    if (!round->asked_count) {
        round->reason = self->cause;
        return ERR_CORRUPT;
    }
    if (!round->newest.members)
        return wait_for(round, replacement_refusal_text(ERR_UNREACHABLE));
    return self->stage == STAGE_CLEARED ? ask_for_change(round) : ask_for_check(round, fs);
}

err replacement_ask(struct replacement *self, struct join join, const struct io_fs *fs,
                    uint64_t now_s, const char **ret_reason)
{
    CHECK(replacement_has_questions(self));
    arena_reset(&self->scratch);
    struct round *round = ARENA_NEW(&self->scratch, struct round);
    round->self = self;
    round->join = join;
    round->join.arena = &self->scratch;
    self->asked_s = now_s;
    self->facts.is_empty = self->stage == STAGE_EMPTY;
    err e = run(round, fs);
    membership_free(round->newest.members);
    *ret_reason = round->reason;
    return e;
}
