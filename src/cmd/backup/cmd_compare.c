/* Before a takeover: whether the archive has writes that the standby lacks. It needs no leader. */
#include "backup/backup.h"
#include "coraclepb.pb-c.h"
#include "pitr/snapshot_goal.h"

#include <inttypes.h>

#define O struct compare_options
const struct flag compare_flags[] = {
    INT_FLAG(O, revision, "rev", "0",
             "the member's revision, if it cannot be asked; a password works only with a leader"),
    INT_FLAG(O, timeline, "timeline", "0", "timeline to compare, if several could be meant"),
    {0},
};
#undef O

struct standing {
    uint64_t cluster_id, history_id; /* 0: not known */
    int64_t revision;
};

static int ask_member(struct ctl *ctl, struct standing *ret_member)
{
    Coraclepb__HistoryRequest request = CORACLEPB__HISTORY_REQUEST__INIT;
    const ProtobufCMessage *response;
    if (ctl->options.endpoints.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "compare asks one member; give only its endpoint");
    int code = ctl_call(ctl, &client_inspect_history, &request.base, &response);
    if (code)
        return code;
    const Coraclepb__HistoryResponse *history = (const void *)response;
    if (!history->header)
        return ctl_fail(CTL_ERROR, "the member does not tell its revision; give --rev");
    *ret_member =
        (struct standing){history->header->cluster_id, history->id, history->header->revision};
    return CTL_OK;
}

static int check(struct open_archive *source, const struct snapshot_goal *goal,
                 struct standing member)
{
    const struct archive_root_row owner = open_archive_owner(source, goal->timeline);
    if ((owner.cluster_id && member.cluster_id && owner.cluster_id != member.cluster_id) ||
        archive_histories_differ(owner.history_id, member.history_id))
        return ctl_fail(CTL_ERROR,
                        "the archive ends with %s, but the member has cluster %" PRIx64
                        " and history %016" PRIx64 "; a restore or a takeover has parted them",
                        open_archive_timeline(source, goal->timeline), member.cluster_id,
                        member.history_id);
    if (goal->revision > member.revision)
        return ctl_fail(CTL_ERROR,
                        "the archive is newer: it has revision %" PRId64 ", and the member %" PRId64
                        ". Save those writes with etcd-backup snapshot",
                        goal->revision, member.revision);
    (void)printf("The member lacks nothing: it has revision %" PRId64 ", and the archive %" PRId64
                 ".\n",
                 member.revision, goal->revision);
    return CTL_OK;
}

int backup_run_compare(struct ctl *ctl, const void *options_ptr, struct strings args)
{
    const struct compare_options *options = options_ptr;
    struct standing member = {.revision = options->revision};
    struct snapshot_goal goal = {.until_ms = UINT64_MAX};
    struct open_archive source;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "compare expects one argument <archive>");
    if (options->revision < 0 || options->timeline < 0)
        return ctl_fail(CTL_BAD_ARGS, "--rev and --timeline must not be negative");
    /* The archive is read first, or a member that still follows would seem to lag. */
    int code = open_archive_init(&source, ctl, args.items[0],
                                 (struct archive_horizon){INT64_MAX, UINT64_MAX});
    if (!code)
        code = snapshot_goal_choose(&goal, &source,
                                    &(struct snapshot_request){.timeline = options->timeline});
    if (!code && !member.revision)
        code = ask_member(ctl, &member);
    if (!code)
        code = check(&source, &goal, member);
    open_archive_done(&source);
    return code;
}
