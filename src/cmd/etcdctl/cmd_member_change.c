/* member add, remove, update, promote: answered with the members as they are then. */
#include "etcdctl/member.h"

#include <string.h>
#include <strings.h>

const struct flag member_add_flags[] = {
    STRING_FLAG(struct member_change_options, peer_urls, "peer-urls", "",
                "the new member's peer URLs, separated by commas"),
    BOOL_FLAG(struct member_change_options, learner, "learner",
              "add the member as a learner, which does not vote"),
    BOOL_FLAG(struct member_change_options, promote, "promote",
              "add a learner, wait until it keeps up, and promote it"),
    DURATION_FLAG(struct member_change_options, wait_timeout_ns, "wait-timeout", "0s",
                  "how long --promote may take; 0 means no limit"),
    {0},
};
const struct flag member_update_flags[] = {
    STRING_FLAG(struct member_change_options, peer_urls, "peer-urls", "",
                "the member's new peer URLs, separated by commas"),
    {0},
};

static int id_take(struct ctl *ctl, struct strings args, uint64_t *ret_id)
{
    const char *why;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "member ID is not provided");
    int code = member_id_find(ctl, args.items[0], ret_id, &why);
    if (!code && why)
        return ctl_fail(
            CTL_BAD_ARGS,
            "bad member ID arg (%s), expecting ID in Hex\nNo member has that name either.", why);
    return code;
}

static int too_many(struct ctl *ctl, struct strings args)
{
    const char *text = "too many arguments";
    for (unsigned i = 0; i < args.count; i++)
        if (strncasecmp(args.items[i], "http", 4) == 0)
            text =
                arena_printf(&ctl->arena, "%s, did you mean --peer-urls=%s", text, args.items[i]);
    return ctl_fail(CTL_BAD_ARGS, "%s", text);
}

int command_run_member_add(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct member_change_options *options = opaque;
    if (args.count == 0)
        return ctl_fail(CTL_BAD_ARGS, "member name not provided");
    if (args.count > 1)
        return too_many(ctl, args);
    struct member_plan plan = {
        .name = args.items[0], .promotes = true, .timeout_ns = options->wait_timeout_ns};
    int code = member_urls_take(ctl, options->peer_urls, &plan.urls);
    if (code)
        return code;
    if (options->promote)
        return member_plan_run(ctl, &plan);
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    request.peerurls = plan.urls.items;
    request.n_peerurls = plan.urls.count;
    request.islearner = options->learner;
    code = ctl_call(ctl, &client_cluster_member_add, &request.base, &response);
    return code ? code
                : member_print_added(ctl, (const void *)response, plan.name, plan.urls.text,
                                     options->learner);
}

int command_run_member_remove(struct ctl *ctl, const void *options, struct strings args)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    const ProtobufCMessage *message = NULL;
    int code = id_take(ctl, args, &request.id);
    if (!code)
        code = ctl_call(ctl, &client_cluster_member_remove, &request.base, &message);
    if (code)
        return code;
    const Etcdserverpb__MemberRemoveResponse *response =
        (const Etcdserverpb__MemberRemoveResponse *)message;
    return member_print_change(ctl, MEMBER_ANSWER(response), request.id, "removed from");
}

int command_run_member_update(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct member_change_options *options = opaque;
    Etcdserverpb__MemberUpdateRequest request = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    const ProtobufCMessage *message = NULL;
    struct member_urls urls = {0};
    int code = args.count == 1 ? member_urls_take(ctl, options->peer_urls, &urls) : CTL_OK;
    if (!code)
        code = id_take(ctl, args, &request.id);
    request.peerurls = urls.items;
    request.n_peerurls = urls.count;
    if (!code)
        code = ctl_call(ctl, &client_cluster_member_update, &request.base, &message);
    if (code)
        return code;
    const Etcdserverpb__MemberUpdateResponse *response =
        (const Etcdserverpb__MemberUpdateResponse *)message;
    return member_print_change(ctl, MEMBER_ANSWER(response), request.id, "updated in");
}

int command_run_member_promote(struct ctl *ctl, const void *options, struct strings args)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    const ProtobufCMessage *message = NULL;
    int code = id_take(ctl, args, &request.id);
    if (!code)
        code = ctl_call(ctl, &client_cluster_member_promote, &request.base, &message);
    if (code)
        return code;
    const Etcdserverpb__MemberPromoteResponse *response =
        (const Etcdserverpb__MemberPromoteResponse *)message;
    return member_print_change(ctl, MEMBER_ANSWER(response), request.id, "promoted in");
}
