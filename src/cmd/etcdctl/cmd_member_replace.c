/* member replace: finds out how far a replacement has come, and whether a removal is safe. A
 * removal cannot be undone, so everything that could stop the later steps is checked before it. */
#include "etcdctl/member.h"

#include <inttypes.h>
#include <string.h>

#define O struct member_change_options
const struct flag member_replace_flags[] = {
    STRING_FLAG(O, peer_urls, "peer-urls", "",
                "the new member's peer URLs, if they differ from the old one's"),
    BOOL_FLAG(O, force, "force", "replace a member even if it runs"),
    DURATION_FLAG(O, wait_timeout_ns, "wait-timeout", "0s",
                  "how long the command may take; 0 means no limit"),
    {0},
};
#undef O

/* The cluster as its members describe it. */
struct survey {
    struct ctl *ctl;
    const Etcdserverpb__MemberListResponse *list;
    const Etcdserverpb__Member *old;
    const char *label;         /* of the old member */
    bool old_runs;             /* it answers this command, or is connected to another member */
    unsigned voters, learners; /* other than the old member */
    const struct member_reports *reports;
    bool lacks_place;      /* a member says that it would take no further learner */
    bool place_is_unknown; /* a member does not say */
};

static void survey_other(struct survey *self, const Etcdserverpb__Member *member, size_t at)
{
    self->learners += member->islearner;
    self->voters += !member->islearner;
    if (!self->reports->statuses[at].answers)
        return;
    const Coraclepb__HealthResponse *answer = self->reports->answers[at];
    for (size_t i = 0; answer && i < answer->n_connected_ids; i++)
        self->old_runs |= answer->connected_ids[i] == self->old->id;
    self->lacks_place |= answer && answer->learner_places == 0;
    self->place_is_unknown |= !answer || answer->learner_places < 0;
}

static struct survey survey_of(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list,
                               const Etcdserverpb__Member *old,
                               const struct member_reports *reports)
{
    struct survey self = {.ctl = ctl,
                          .list = list,
                          .old = old,
                          .label = member_label(&ctl->arena, old),
                          .reports = reports};
    for (size_t i = 0; i < list->n_members; i++) {
        if (list->members[i] == old)
            self.old_runs |= reports->statuses[i].answers;
        else
            survey_other(&self, list->members[i], i);
    }
    return self;
}

static const char *one_unwell(const struct survey *self, enum consequence lack)
{
    struct arena *arena = &self->ctl->arena;
    for (size_t i = self->list->n_members; i-- > 0;) {
        const Etcdserverpb__Member *member = self->list->members[i];
        if (member != self->old && !member->islearner &&
            troubles_imply(self->reports->health.members[i].troubles, lack))
            return arena_printf(arena, "%s: %s", member_label(arena, member),
                                self->reports->reasons[i]);
    }
    return "there is no other voter";
}

/* The present voters must commit the removal, and as many must be there to admit a learner. Only
 * in a cluster of two is the old member's own vote enough for the first, and the second no rule. */
static int check_majority(const struct survey *self, bool forced)
{
    unsigned voters = self->voters + !self->old->islearner;
    bool old_helps = forced && self->old_runs && !self->old->islearner && voters == 2;
    int majority = (int)voters / 2 + 1, needed = old_helps ? 1 : majority;
    /* To replace a member that stores nothing costs no write, and may be the cure. */
    const struct health_cluster *health = &self->reports->health;
    const struct health_member old = health_member_of(health, self->old->id);
    enum consequence lack =
        old.is_voter && !troubles_imply(old.troubles, CANNOT_STORE) ? CANNOT_STORE : CANNOT_VOTE;
    int well = majority + health_margin(health, lack, old.id);
    if (well >= needed)
        return CTL_OK;
    return ctl_fail(CTL_ERROR,
                    "without %s, %d voters are needed and %d are well (%s); nothing was changed",
                    self->label, needed, well, one_unwell(self, lack));
}

/* etcd does not tell its --max-learners, whose default is 1. */
static int check_place(const struct survey *self, bool forced)
{
    if (self->old->islearner)
        return CTL_OK;
    if (self->lacks_place)
        return ctl_fail(CTL_ERROR,
                        "the cluster would take no learner; raise --max-learners to the same value "
                        "on all members, or remove a learner; nothing was changed");
    if (self->place_is_unknown && self->learners && !forced)
        return ctl_fail(CTL_ERROR,
                        "the cluster has a learner, and a member does not say whether it takes "
                        "another; if --max-learners allows that, add --force; nothing was changed");
    return CTL_OK;
}

static int check_removal(const struct survey *self, const struct member_plan *plan, bool forced)
{
    struct arena *arena = &self->ctl->arena;
    if (self->old_runs && !forced)
        return ctl_fail(
            CTL_ERROR,
            "%s runs, so there is nothing to replace; to replace it anyway, stop it or add --force",
            self->label);
    for (size_t i = 0; i < plan->urls.count; i++) {
        const Etcdserverpb__Member *owner = member_with_any_url(
            self->list, &(struct member_urls){.items = &plan->urls.items[i], .count = 1});
        if (owner && owner != self->old)
            return ctl_fail(CTL_ERROR, "%s is the peer URL of %s; nothing was changed",
                            plan->urls.items[i], member_label(arena, owner));
    }
    int code = check_majority(self, forced);
    return code ? code : check_place(self, forced);
}

static int urls_of(struct ctl *ctl, const Etcdserverpb__Member *member,
                   struct member_urls *ret_urls)
{
    const char *text = "";
    for (size_t i = 0; i < member->n_peerurls; i++)
        text = arena_printf(&ctl->arena, "%s%s%s", text, i ? "," : "", member->peerurls[i]);
    return member_urls_take(ctl, text, ret_urls);
}

/* The name is gone with the old member, and comes back when its successor starts. A successor of
 * another name is not promoted, so a typing error does no harm here. */
static int resume_without_name(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list,
                               struct member_plan *plan)
{
    const Etcdserverpb__Member *successor = NULL;
    unsigned count = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        if (list->members[i]->islearner && !list->members[i]->name[0]) {
            successor = list->members[i];
            count++;
        }
    }
    if (!plan->urls.count && count != 1)
        return ctl_fail(CTL_BAD_ARGS,
                        "no member is named %s; if it is removed already, go on with --peer-urls",
                        plan->name);
    int code = plan->urls.count ? CTL_OK : urls_of(ctl, successor, &plan->urls);
    if (code)
        return code;
    (void)fprintf(stderr, "No member is named %s, so none is removed. Going on with %s\n",
                  plan->name, plan->urls.text);
    return member_plan_run(ctl, plan);
}

int command_run_member_replace(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct member_change_options *options = opaque;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "member replace needs one member's name or ID");
    struct member_plan plan = {.name = args.items[0],
                               .promotes = true,
                               .may_be_replica = true,
                               .timeout_ns = options->wait_timeout_ns};
    const Etcdserverpb__MemberListResponse *list = NULL;
    const Etcdserverpb__Member *old = NULL;
    int code =
        options->peer_urls[0] ? member_urls_take(ctl, options->peer_urls, &plan.urls) : CTL_OK;
    if (!code)
        code = member_list_fetch(ctl, &list);
    if (!code)
        code = member_find(ctl, list, plan.name, &old);
    if (code)
        return code;
    if (!old && member_is_id(ctl, plan.name))
        return ctl_fail(CTL_BAD_ARGS,
                        "no member has the ID %s; if it is removed already, go on with its name",
                        plan.name);
    if (!old)
        return resume_without_name(ctl, list, &plan);
    if (!old->name[0])
        return ctl_fail(CTL_ERROR, "member %" PRIx64 " has never started; start it, or remove it",
                        old->id);
    plan.name = old->name;
    code = plan.urls.count ? CTL_OK : urls_of(ctl, old, &plan.urls);
    struct member_reports reports;
    if (!code)
        code = member_ask_all(ctl, list, &ctl->arena, &reports);
    if (code)
        return code;
    const struct survey survey = survey_of(ctl, list, old, &reports);
    if (old->islearner && survey.old_runs && !options->force &&
        member_with_any_url(list, &plan.urls) == old)
        return member_plan_run(ctl, &plan); /* the successor itself */
    code = check_removal(&survey, &plan, options->force);
    if (code)
        return code;
    plan.old_id = old->id;
    plan.promotes = !old->islearner; /* it may have been a read replica */
    (void)fprintf(stderr,
                  "Replacing %s (%" PRIx64
                  "). If this is interrupted, go on with: member replace %s --peer-urls %s\n",
                  survey.label, old->id, survey.label, plan.urls.text);
    return member_plan_run(ctl, &plan);
}
