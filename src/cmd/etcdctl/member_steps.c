/* The steps of `member add --promote` and `member replace`. Each round reads the list of members,
 * and takes the one step that the list calls for:
 *
 *     the old member is listed            remove it
 *     no member has the new URLs          add a learner
 *     the new member has no name yet      wait for its start
 *     it is a learner                     watch it; promote it after a trial
 *     it is a voter                       done
 *
 * So a call whose outcome is unknown is never repeated blindly, and a learner may also promote
 * itself meanwhile. The removal comes first, because a dead voter makes each majority harder to
 * reach, and because the new member may need its URLs.
 *
 * Choices, with their reasons:
 *  - The list of members is the only state of these steps. A note in a file would not follow
 *    the operator to another host, and a key would change users' data. The price: between the
 *    removal and the addition, a second run needs --peer-urls.
 *  - The steps read free learner places, and whether the old member is connected, from
 *    /metrics. etcd's calls tell neither. A firewall may hide a live member from the operator,
 *    but not from its peers. */
#include "base/clock.h"
#include "etcdctl/member.h"
#include "tool/progress.h"

#include <inttypes.h>
#include <string.h>

#define ROUND_MS 500
/* The trial is that of a learner that promotes itself (replica/learners.h), seen from outside: in
 * each round the learner has applied what the leader had committed in the round before. */
#define TRIAL_MS     5000
#define TRIAL_GAP_MS 1500 /* between two rounds that count */
/* etcd 3.4 lists members without a read barrier, so a new member may be missing for a moment. */
#define MISSING_ROUNDS_MAX 10
#define WAITS              (-1) /* in place of an exit code */

struct steps {
    struct ctl *ctl;
    const struct member_plan *plan;
    struct arena round; /* emptied after each */
    const Etcdserverpb__MemberListResponse *list;
    uint64_t new_id; /* 0: not seen yet */
    unsigned missing_rounds;
    char waiting[256]; /* for what, as it was last said */
    uint64_t trial_since_ms, trial_round_ms, trial_index;
};

/* Says each new reason once on stderr. On a terminal, the seconds run below it. */
static int wait_for(struct steps *self, const char *what)
{
    char text[sizeof(self->waiting)];
    (void)snprintf(text, sizeof(text), "%s", what);
    for (char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f) /* members' URLs and errors are in it */
            *at = '?';
    if (strcmp(text, self->waiting) == 0)
        return WAITS;
    memcpy(self->waiting, text, sizeof(text));
    progress_end();
    (void)fflush(stdout);
    (void)fprintf(stderr, "Waiting %s\n", text);
    progress_step("Waiting");
    return WAITS;
}

/* Whether a later round can succeed, or will see that the call is no longer needed. */
static bool passes(const struct client_result *result)
{
    const err passing[] = {ERR_MEMBER_NOT_ENOUGH_STARTED, ERR_MEMBER_NOT_FOUND,  ERR_MEMBER_EXIST,
                           ERR_MEMBER_NOT_LEARNER,        ERR_LEARNER_NOT_READY, ERR_NOT_LEADER,
                           ERR_NOT_SUPPORTED_FOR_LEARNER, ERR_CONTEXT_DEADLINE};
    for (size_t i = 0; i < COUNT(passing); i++)
        if (bytes_equal(result->text, bytes_str(err_text(passing[i]))))
            return true;
    return result->status == GRPC_UNAVAILABLE || result->status == GRPC_DEADLINE_EXCEEDED;
}

static int call_failed(struct steps *self, const struct client_result *result, const char *purpose)
{
    if (passes(result))
        return wait_for(self, arena_printf(&self->round, "to %s: %.*s", purpose,
                                           (int)result->text.len, (const char *)result->text.data));
    progress_end();
    return ctl_fail(CTL_ERROR, "cannot %s: %s", purpose, ctl_error_text(self->ctl, result));
}

static struct client_request request_of(struct steps *self, const struct client_method *method,
                                        const ProtobufCMessage *message)
{
    return (struct client_request){.method = method,
                                   .message = message,
                                   .timeout_ms = ctl_timeout_ms(self->ctl),
                                   .endpoint = CLIENT_ANY_ENDPOINT,
                                   .arena = &self->round};
}

static struct client_result call(struct steps *self, const struct client_method *method,
                                 const ProtobufCMessage *message)
{
    const struct client_request request = request_of(self, method, message);
    return client_call_wait(self->ctl->client, &request);
}

/* Other forms than the simple one print a single answer, at the end. */
static bool reports_steps(const struct steps *self)
{
    progress_end();
    return self->ctl->format == FORMAT_SIMPLE;
}

/* ---- the steps -------------------------------------------------------------------------- */

static int add_learner(struct steps *self)
{
    const struct member_plan *plan = self->plan;
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    request.peerurls = plan->urls.items;
    request.n_peerurls = plan->urls.count;
    request.islearner = true;
    const struct client_result result = call(self, &client_cluster_member_add, &request.base);
    if (result.status != GRPC_OK)
        return call_failed(self, &result, "add the learner");
    const Etcdserverpb__MemberAddResponse *response = (const void *)result.response;
    self->new_id = response->member ? response->member->id : 0;
    int code = reports_steps(self)
                   ? member_print_added(self->ctl, response, plan->name, plan->urls.text, true)
                   : CTL_OK;
    return code ? code
                : wait_for(self, arena_printf(&self->round, "for %s to start and to get the data",
                                              plan->name));
}

static int remove_old(struct steps *self)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    request.id = self->plan->old_id;
    const struct client_result result = call(self, &client_cluster_member_remove, &request.base);
    if (result.status != GRPC_OK)
        return call_failed(self, &result, "remove the old member");
    const Etcdserverpb__MemberRemoveResponse *response = (const void *)result.response;
    int code = reports_steps(self) ? member_print_change(self->ctl, MEMBER_ANSWER(response),
                                                         request.id, "removed from")
                                   : CTL_OK;
    (void)fflush(stdout);
    return code ? code : WAITS;
}

/* The call goes to the leader, because a follower can pass on a token but not a certificate. */
static int promote(struct steps *self, const char *leader_url)
{
    Etcdserverpb__MemberPromoteRequest message = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    message.id = self->new_id;
    const struct client_request request =
        request_of(self, &client_cluster_member_promote, &message.base);
    const struct client_result result = member_call_at(self->ctl, leader_url, &request);
    return result.status == GRPC_OK ? WAITS : call_failed(self, &result, "promote the learner");
}

static int trial_broken(struct steps *self, const char *who, const struct member_status *status)
{
    self->trial_round_ms = 0;
    return wait_for(self, arena_printf(&self->round, "for %s at %s: %s", who,
                                       status->url ? status->url : "no URL", status->failure));
}

/* Only the learner itself is sure to know its role. A leader that runs etcd would promote it. */
static bool is_read_replica(struct steps *self, const struct member_status *status)
{
    const Coraclepb__HealthResponse *answer =
        member_ask_health(self->ctl, self->list, self->new_id, status, &self->round);
    return answer && answer->is_read_replica;
}

static int end_with_replica(struct steps *self, const Etcdserverpb__Member *replica)
{
    progress_end();
    if (self->plan->may_be_replica)
        return member_print_change(self->ctl, MEMBER_ANSWER(self->list), replica->id,
                                   "started as learner in");
    return ctl_fail(CTL_ERROR, "%s runs as a read replica, so it is not promoted",
                    member_label(&self->round, replica));
}

static int try_learner(struct steps *self, const Etcdserverpb__Member *learner)
{
    const struct member_status *its = member_ask_status(self->ctl, &learner, 1, &self->round);
    const Etcdserverpb__Member *leader = member_with_id(self->list, its->leader_id);
    if (!leader)
        return trial_broken(self, self->plan->name, its);
    const struct member_status *leaders = member_ask_status(self->ctl, &leader, 1, &self->round);
    if (!leaders->leader_id)
        return trial_broken(self, "the leader", leaders);
    uint64_t now_ms = clock_mono_ms();
    bool keeps_up = self->trial_round_ms && now_ms - self->trial_round_ms <= TRIAL_GAP_MS &&
                    its->applied_index >= self->trial_index && leaders->leader_id == leader->id;
    self->trial_round_ms = now_ms;
    self->trial_index = leaders->commit_index;
    if (!keeps_up)
        self->trial_since_ms = now_ms;
    if (now_ms - self->trial_since_ms >= TRIAL_MS)
        return is_read_replica(self, its) ? end_with_replica(self, learner)
                                          : promote(self, leaders->url);
    return wait_for(self,
                    arena_printf(&self->round, "until %s has kept up with the leader for %d s",
                                 self->plan->name, TRIAL_MS / 1000));
}

static int step_with_new(struct steps *self, const Etcdserverpb__Member *member)
{
    const struct member_plan *plan = self->plan;
    self->new_id = member->id;
    if (!member->name[0])
        return wait_for(
            self, arena_printf(&self->round, "for %s to start and to get the data", plan->name));
    bool is_named_so = strcmp(member->name, plan->name) == 0;
    if (is_named_so && member->islearner && plan->promotes)
        return try_learner(self, member);
    progress_end();
    if (!is_named_so)
        return ctl_fail(CTL_ERROR, "the member at %s is %s, and not %s", plan->urls.text,
                        member_label(&self->round, member), plan->name);
    return member_print_change(self->ctl, MEMBER_ANSWER(self->list), member->id,
                               member->islearner ? "started as learner in" : "promoted in");
}

static int step(struct steps *self)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    const struct client_result result = call(self, &client_cluster_member_list, &request.base);
    if (result.status != GRPC_OK)
        return call_failed(self, &result, "list the members");
    self->list = (const void *)result.response;
    if (self->plan->old_id && member_with_id(self->list, self->plan->old_id))
        return self->new_id ? WAITS : remove_old(self);
    const Etcdserverpb__Member *member = self->new_id
                                             ? member_with_id(self->list, self->new_id)
                                             : member_with_any_url(self->list, &self->plan->urls);
    self->missing_rounds = self->new_id && !member ? self->missing_rounds + 1 : 0;
    if (member)
        return step_with_new(self, member);
    if (!self->new_id)
        return add_learner(self);
    if (self->missing_rounds <= MISSING_ROUNDS_MAX)
        return WAITS;
    progress_end();
    return ctl_fail(CTL_ERROR, "somebody has removed the new member %" PRIx64, self->new_id);
}

/* ---- the whole -------------------------------------------------------------------------- */

/* A second member of that name could not join, and the commands could not tell the two apart. */
static int check_name(struct ctl *ctl, const struct member_plan *plan)
{
    const Etcdserverpb__MemberListResponse *list = NULL;
    int code = member_list_fetch(ctl, &list);
    for (size_t i = 0; !code && i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        if (member->id != plan->old_id && strcmp(member->name, plan->name) == 0 &&
            member != member_with_any_url(list, &plan->urls))
            return ctl_fail(CTL_ERROR,
                            "member %" PRIx64
                            " is named %s already; choose another name, or use member replace",
                            member->id, plan->name);
    }
    return code;
}

int member_plan_run(struct ctl *ctl, const struct member_plan *plan)
{
    if (!plan->name[0])
        return ctl_fail(CTL_BAD_ARGS, "member name not provided");
    int code = check_name(ctl, plan);
    if (code)
        return code;
    struct steps self = {.ctl = ctl, .plan = plan};
    uint64_t begin_ns = clock_mono_ns();
    arena_init(&self.round, 4096);
    while ((code = step(&self)) == WAITS) {
        arena_reset(&self.round);
        if (plan->timeout_ns > 0 && clock_mono_ns() - begin_ns >= (uint64_t)plan->timeout_ns) {
            progress_end();
            code = ctl_fail(CTL_ERROR, "--wait-timeout has passed; run the command again to go on");
            break;
        }
        if (self.waiting[0])
            io_loop_run_for(ctl->loop, ROUND_MS);
    }
    arena_done(&self.round);
    return code;
}
