#include "datadir/survey.h"

#include "state/member_urls.h"

#define TIMEOUT_MS        1000
#define NEEDED_TIMEOUT_MS 10000
/* Extra time for slow networks, in heartbeat intervals (about a round trip each): one to connect,
 * one to ask and one to spare. */
#define SLOW_HEARTBEATS 3u

struct question {
    struct peer_fetch_config fetch;
    struct survey_answer answer;
};

static void answered(void *ctx, err error, const struct peer_fetch_result *result)
{
    struct question *self = ctx;
    self->answer = (struct survey_answer){.error = error, .result = *result};
    for (size_t i = 0; i < result->member_count; i++) {
        struct membership *before = self->answer.members ?: membership_new();
        self->answer.members = membership_with_member(before, &result->members[i]);
        membership_free(before);
    }
    io_loop_stop(self->fetch.loop);
}

struct survey_answer survey_ask(const struct survey *self, enum peer_fetch_what what,
                                struct text_list urls, uint64_t timeout_ms)
{
    struct question question = {.fetch = self->fetch};
    struct survey_answer *answer = &question.answer;
    struct peer_fetch *unused;
    timeout_ms += SLOW_HEARTBEATS * self->config->heartbeat_interval_ms;
    if (self->wire) {
        answer->error = self->wire->ask(self->wire->ctx, what, urls, timeout_ms, &answer->result,
                                        &answer->members);
        return *answer;
    }
    question.fetch.what = what;
    question.fetch.urls = urls.items;
    question.fetch.url_count = urls.count;
    question.fetch.timeout_ms = timeout_ms;
    question.fetch.done = answered;
    question.fetch.ctx = &question;
    io_loop_refresh(self->fetch.loop); /* reading the files may have taken long */
    answer->error = peer_fetch_start(&question.fetch, &unused);
    if (err_ok(answer->error))
        io_loop_run(self->fetch.loop);
    return *answer;
}

static struct text_list texts_of(struct arena *arena, const struct url_list *urls)
{
    const char **texts = ARENA_ARRAY(arena, const char *, urls->count);
    for (size_t i = 0; i < urls->count; i++)
        texts[i] = urls->items[i].text;
    return (struct text_list){texts, urls->count};
}

bool survey_urls_equal(struct arena *arena, const struct url_list *ours, struct text_list theirs)
{
    bool is_equal = ours->count == theirs.count;
    for (size_t i = 0; is_equal && i < ours->count; i++)
        is_equal = cluster_urls_have(arena, theirs, ours->items[i].text) &&
                   cluster_urls_have(arena, texts_of(arena, ours), theirs.items[i]);
    return is_equal;
}

static const struct member *find_at(const struct survey *self, const struct membership *members,
                                    const struct url_list *urls)
{
    const struct member *own = NULL;
    const char *text = url_list_join(self->arena, urls);
    for (size_t i = 0; !own && i < members->count; i++) /* a lost member's name resolves slowly */
        if (strcmp(text_list_join(members->members[i].peer_urls, self->arena), text) == 0)
            own = &members->members[i];
    for (size_t i = 0; !own && i < members->count; i++)
        if (survey_urls_equal(self->arena, urls, members->members[i].peer_urls))
            own = &members->members[i];
    return own;
}

/* As in etcd, a member joins under its URLs in --initial-cluster, whatever it advertises. */
const struct member *survey_find_own(const struct survey *self, const struct membership *members)
{
    for (size_t i = 0; self->needs_quorum && i < self->list.count; i++) {
        if (strcmp(self->list.members[i].name, self->config->name) != 0)
            continue;
        const struct member *added = find_at(self, members, &self->list.members[i].peer_urls);
        if (added && !member_has_run(added))
            return added;
    }
    const struct member *own = membership_find(members, self->member_id);
    return own ?: find_at(self, members, &self->config->advertise_peer_urls);
}

bool survey_is_own_cluster(const struct survey *self, const struct survey_answer *answer)
{
    return answer->result.cluster_id == self->cluster_id ||
           (self->token_digest && answer->result.token_digest == self->token_digest &&
            member_has_run(survey_find_own(self, answer->members)));
}

static struct survey_answer *answer_at(const struct survey *self, const char *url)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->answers[i].url, url) == 0)
            return &self->answers[i];
    return NULL;
}

static bool has_answered(const struct survey *self, struct text_list urls, bool empty_counts)
{
    for (size_t i = 0; i < urls.count; i++) {
        const struct survey_answer *answer = answer_at(self, urls.items[i]);
        if (answer && (answer->members || (empty_counts && err_is(answer->error, ERR_NOT_FOUND))))
            return true;
    }
    return false;
}

bool survey_has_quorum(const struct survey *self, const struct membership *members)
{
    const struct member *own = survey_find_own(self, members);
    size_t heard = 0;
    for (const struct member *m = members->members; own && m < members->members + members->count;
         m++)
        heard += !m->learner && (m == own || has_answered(self, m->peer_urls, false));
    return heard > membership_voter_count(members) / 2;
}

const char *survey_silent_founder(const struct survey *self)
{
    for (size_t i = 0; i < self->list.count; i++) {
        const struct cluster_member *founder = &self->list.members[i];
        if (strcmp(founder->name, self->config->name) != 0 &&
            !has_answered(self, texts_of(self->arena, &founder->peer_urls), true))
            return founder->name;
    }
    return NULL;
}

/* Our own port may be among them. It refuses the connection, or its lobby lists nobody. */
static void plan(struct survey *self, struct text_list urls)
{
    for (size_t i = 0; i < urls.count && self->count < PEER_FETCH_URLS_MAX; i++)
        if (!answer_at(self, urls.items[i]))
            self->answers[self->count++] = (struct survey_answer){
                .url = arena_copy_str(self->arena, bytes_str(urls.items[i]))};
}

/* Voters come first, because only their answers can make a quorum. */
static void plan_listed(struct survey *self, const struct membership *members)
{
    const struct member *own = survey_find_own(self, members);
    for (int learners = 0; learners <= 1; learners++)
        for (size_t i = 0; i < members->count; i++)
            if (members->members[i].learner == learners && &members->members[i] != own)
                plan(self, members->members[i].peer_urls);
}

/* Members of etcd give no index. Among equals, a list in which this member has run counts, unless
 * that is the predecessor of a member that joins. */
static bool is_newer(const struct survey *self, const struct survey_answer *answer)
{
    const struct peer_fetch_result *a = &answer->result, *b = &self->newest->result;
    bool is_own = survey_is_own_cluster(self, answer);
    if (is_own != survey_is_own_cluster(self, self->newest))
        return is_own;
    if (a->applied_index != b->applied_index)
        return a->applied_index > b->applied_index;
    const struct member *own = survey_find_own(self, answer->members),
                        *before = survey_find_own(self, self->newest->members);
    return member_has_run(self->needs_quorum && own && before && own->id != before->id ? before
                                                                                       : own);
}

void survey_run(struct survey *self, struct text_list more)
{
    self->answers = ARENA_ARRAY(self->arena, struct survey_answer, PEER_FETCH_URLS_MAX);
    plan(self, more);
    plan(self, texts_of(self->arena, &self->config->join));
    for (size_t i = 0; i < self->list.count; i++)
        if (strcmp(self->list.members[i].name, self->config->name) != 0)
            plan(self, texts_of(self->arena, &self->list.members[i].peer_urls));
    bool is_needed = self->needs_quorum;
    for (size_t i = 0; i < self->count; i++) {
        struct survey_answer *answer = &self->answers[i];
        const char *url = answer->url;
        *answer = survey_ask(self, PEER_FETCH_MEMBERS, (struct text_list){&url, 1},
                             is_needed ? NEEDED_TIMEOUT_MS : TIMEOUT_MS);
        answer->url = url;
        if (answer->members && !answer->members->count)
            membership_free(TAKE(answer->members));
        if (!answer->members)
            continue;
        plan_listed(self, answer->members);
        if (!self->newest || is_newer(self, answer))
            self->newest = answer;
        is_needed = is_needed && !survey_has_quorum(self, self->newest->members);
    }
}

void survey_done(struct survey *self)
{
    while (self->count)
        membership_free(self->answers[--self->count].members);
}
