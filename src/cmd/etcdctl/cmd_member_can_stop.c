/* member can-stop: whether the other voters are a healthy majority. Each member is asked itself,
 * because what its peers know of it can be some seconds old. */
#include "base/clock.h"
#include "etcdctl/member.h"

#include <stdio.h>

#define ROUND_MS 500

const struct flag member_can_stop_flags[] = {
    DURATION_FLAG(struct member_change_options, wait_timeout_ns, "wait-timeout", "0s",
                  "how long to wait until the member can stop; 0 checks once"),
    {0},
};

static int refuse(const Etcdserverpb__MemberListResponse *list, const Etcdserverpb__Member *member,
                  const struct member_reports *reports, struct arena *arena)
{
    const char *reasons = "";
    for (size_t i = 0; i < list->n_members; i++) {
        const struct health_member *other = &reports->health.members[i];
        if (other->id != member->id && other->is_voter &&
            troubles_imply(other->troubles, NOT_HEALTHY))
            reasons = arena_printf(arena, "%s; %s: %s", reasons,
                                   member_label(arena, list->members[i]), reports->reasons[i]);
    }
    return ctl_fail(CTL_ERROR, "without %s, the healthy voters are no majority%s",
                    member_label(arena, member), reasons);
}

/* Only the last round explains a no. */
static int ask(struct ctl *ctl, const char *word, bool is_last, struct arena *arena)
{
    const Etcdserverpb__MemberListResponse *list = NULL;
    const Etcdserverpb__Member *member = NULL;
    struct member_reports reports;
    int code = member_list_fetch(ctl, &list);
    if (!code)
        code = member_find(ctl, list, word, &member);
    if (code)
        return code;
    if (!member)
        return ctl_fail(CTL_BAD_ARGS, "no member has the name, ID or peer URL %s", word);
    code = member_ask_all(ctl, list, arena, &reports);
    if (code)
        return code;
    if (!member->islearner && health_margin(&reports.health, NOT_HEALTHY, member->id) < 0)
        return is_last ? refuse(list, member, &reports, arena) : CTL_ERROR;
    (void)printf("%s can be stopped\n", member_label(arena, member));
    return CTL_OK;
}

int command_run_member_can_stop(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct member_change_options *options = opaque;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "member can-stop needs one member's name or ID");
    if (ctl->format != FORMAT_SIMPLE)
        return ctl_format_unsupported(ctl);
    uint64_t begin_ns = clock_mono_ns();
    for (;;) {
        bool is_last = (int64_t)(clock_mono_ns() - begin_ns) >= options->wait_timeout_ns;
        struct arena round;
        arena_init(&round, 4096);
        int code = ask(ctl, args.items[0], is_last, &round);
        arena_done(&round);
        if (code != CTL_ERROR || is_last || !ctl->client)
            return code;
        io_loop_run_for(ctl->loop, ROUND_MS);
    }
}
