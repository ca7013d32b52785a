/* Questions to single members, at the URLs that they have published. --endpoints need not name
 * them. */
#include "doctor/adapter.h"
#include "doctor/findings.h"
#include "etcdctl/endpoint.h"
#include "etcdctl/member.h"

/* A second client on ctl's loop. It borrows the token, because a learner refuses logins. */
static struct ctl beside(const struct ctl *ctl)
{
    struct ctl other = {.options = ctl->options, .loop = ctl->loop, .tls = ctl->tls};
    const char *token = client_token(ctl->client);
    arena_init(&other.arena, 4096);
    other.options.user = other.options.password = "";
    other.options.auth_jwt_token = arena_copy_str(&other.arena, bytes_str(token ? token : ""));
    return other;
}

static void beside_done(struct ctl *self)
{
    client_free(self->client);
    arena_done(&self->arena);
}

/* A server that refuses the call counts as an answer: it may be the member, and it is alive. */
static void take_status(const struct endpoint_answer *answer, uint64_t id, struct arena *arena,
                        struct member_status *status)
{
    const struct client_result *result = &answer->result;
    const Etcdserverpb__StatusResponse *response = (const void *)result->response;
    if (status->answers)
        return;
    *status =
        (struct member_status){.url = answer->endpoint, .failure = "another member answers there"};
    if (result->status != GRPC_OK) {
        status->answers = result->status == GRPC_PERMISSION_DENIED ||
                          result->status == GRPC_UNAUTHENTICATED ||
                          result->status == GRPC_INVALID_ARGUMENT;
        status->failure = arena_copy_str(arena, result->detail.len ? result->detail : result->text);
    } else if (response->header && response->header->member_id == id) {
        status->answers = true;
        status->failure = "it knows no leader";
        status->leader_id = response->leader;
        status->commit_index = response->raftindex;
        status->applied_index = response->raftappliedindex;
    }
}

struct member_status *member_ask_status(struct ctl *ctl, const Etcdserverpb__Member *const *members,
                                        size_t count, struct arena *arena)
{
    static const Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct member_status *statuses = ARENA_ARRAY(arena, struct member_status, count);
    size_t most = 0;
    for (size_t i = 0; i < count; i++) {
        statuses[i] = (struct member_status){.failure = "it has no client URL"};
        most += members[i]->n_clienturls;
    }
    const char **urls = ARENA_ARRAY(arena, const char *, most);
    size_t *owners = ARENA_ARRAY(arena, size_t, most);
    unsigned url_count = 0;
    for (size_t i = 0; i < count; i++) {
        for (unsigned left = endpoint_urls_of(ctl, members[i], urls + url_count); left; left--)
            owners[url_count++] = i;
    }
    AUTO(beside_done) struct ctl other = beside(ctl);
    struct endpoint_round round;
    other.options.command_timeout_ns = ctl->options.dial_timeout_ns > 0
                                           ? ctl->options.dial_timeout_ns
                                           : ctl->options.command_timeout_ns;
    if (!url_count || endpoint_round_begin_at(&other, (struct strings){urls, url_count}, &round))
        return statuses;
    endpoint_ask_all_quietly(&round, &client_maintenance_status, &request.base);
    for (unsigned i = 0; i < round.count; i++) {
        take_status(&round.answers[i], members[owners[i]]->id, arena, &statuses[owners[i]]);
        /* A member that has begun from a snapshot knows no earlier token. */
        if (round.answers[i].result.status == GRPC_UNAUTHENTICATED)
            client_token_refused(ctl->client, round.answers[i].result.text);
    }
    return statuses;
}

struct client_result member_call_at(struct ctl *ctl, const char *url,
                                    const struct client_request *request)
{
    AUTO(beside_done) struct ctl other = beside(ctl);
    if (ctl_connect(&other, (struct strings){&url, 1}))
        return (struct client_result){.status = GRPC_UNAVAILABLE, .local = true};
    return client_call_wait(other.client, request);
}

/* For the calls whose requests have no fields. */
static struct client_result ask_at(struct ctl *ctl, const char *url,
                                   const struct client_method *method, struct arena *arena)
{
    static const Coraclepb__HealthRequest empty = CORACLEPB__HEALTH_REQUEST__INIT;
    const struct client_request request = {.method = method,
                                           .message = &empty.base,
                                           .timeout_ms = ctl_timeout_ms(ctl),
                                           .arena = arena};
    return member_call_at(ctl, url, &request);
}

const Coraclepb__HealthResponse *member_ask_health(struct ctl *ctl,
                                                   const Etcdserverpb__MemberListResponse *list,
                                                   uint64_t id, const struct member_status *status,
                                                   struct arena *arena)
{
    struct client_result result = ask_at(ctl, status->url, &client_inspect_health, arena);
    if (result.status == GRPC_OK || result.status == GRPC_DEADLINE_EXCEEDED)
        return (const void *)result.response;
    Doctorpb__Chart *report = REPORT_NEW(arena, Chart, chart);
    report->member_id = id;
    struct bytes page = client_metrics_fetch(status->url, ctl->tls, ctl_timeout_ms(ctl), arena);
    if (!page.len && result.status != GRPC_UNIMPLEMENTED)
        return NULL;
    result = ask_at(ctl, status->url, &client_maintenance_status, arena);
    report->is_leaderless = !result.response;
    if (result.response)
        adapter_read_status(report, (const void *)result.response, arena);
    return adapter_health(report, page, list, arena);
}

/* The first reason stands. */
static void blame(struct member_reports *self, size_t at, unsigned troubles, const char *text,
                  struct arena *arena)
{
    self->health.members[at].troubles |= troubles;
    if (troubles && !self->reasons[at])
        self->reasons[at] = findings_tame(arena, arena_printf(arena, "it %s", text));
}

/* Counts those problems in an answer that concern the member at this position. */
static void count_problems(struct member_reports *self, size_t at,
                           const Coraclepb__HealthResponse *answer, unsigned wanted,
                           struct arena *arena)
{
    for (size_t i = 0; answer && i < answer->n_problems; i++) {
        const Doctorpb__Problem *problem = answer->problems[i];
        if (problem->member_id == self->health.members[at].id)
            blame(self, at, problem_troubles(problem) & wanted, problem->text, arena);
    }
}

int member_ask_all(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list,
                   struct arena *arena, struct member_reports *ret_reports)
{
    size_t count = list->n_members;
    if (count > HEALTH_MEMBERS_MAX)
        return ctl_fail(CTL_ERROR, "the cluster has more than %d members", HEALTH_MEMBERS_MAX);
    const struct member_status *statuses =
        member_ask_status(ctl, (const Etcdserverpb__Member *const *)list->members, count, arena);
    struct member_reports self = {.health.count = count, .statuses = statuses};
    /* Both sides of a split brain blame the other. The side that gave the list counts. */
    const Coraclepb__HealthResponse *our_side = NULL;
    uint64_t commit_index = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t id = list->members[i]->id;
        self.health.members[i] =
            (struct health_member){.id = id, .is_voter = !list->members[i]->islearner};
        if (statuses[i].answers)
            self.answers[i] = member_ask_health(ctl, list, id, &statuses[i], arena);
        if (list->header && list->header->member_id == id)
            our_side = self.answers[i];
        if (statuses[i].commit_index > commit_index)
            commit_index = statuses[i].commit_index;
    }
    for (size_t i = 0; i < count; i++) {
        const struct member_status *status = &statuses[i];
        count_problems(&self, i, our_side, TROUBLE_SPLIT_BRAIN, arena);
        if (!status->leader_id && !self.reasons[i]) {
            self.health.members[i].troubles = TROUBLE_UNREACHABLE;
            self.reasons[i] = findings_tame(arena, status->failure);
        }
        count_problems(&self, i, self.answers[i], ~0u, arena);
        /* No member knows its own lag, and its peers measure that only every few seconds. */
        bool lags =
            status->applied_index && status->applied_index + TROUBLE_LAG_ENTRIES < commit_index;
        unsigned seen = (lags ? TROUBLE_LAGS : 0) | (self.answers[i] ? 0 : TROUBLE_UNREPORTED);
        blame(&self, i, seen, troubles_text(seen), arena);
    }
    *ret_reports = self;
    return CTL_OK;
}
