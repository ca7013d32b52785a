#include "snapshot/restoring.h"

#include "cli/text.h"
#include "config/cluster_list.h"
#include "offline/files.h"
#include "offline/misfit.h"
#include "offline/snapshot_file.h"
#include "state/default_bump.h"
#include "tool/ctl.h"
#include "tool/progress.h"
#include "tool/tool_log.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

const char *restoring_bump_flags(uint64_t bump_revision, struct arena *arena)
{
    return arena_printf(arena, "--bump-revision %" PRIu64 "%s", bump_revision,
                        bump_revision ? " --mark-compacted" : "");
}

/* It names the bump and the whole token, because other hosts' tools may have other defaults. */
static void report_other_hosts(const struct restore_options *options, struct arena *arena)
{
    struct cluster_list list;
    const char *unused, *others = "";
    const char *cluster = config_list_text(arena, options->initial_cluster);
    if (cluster_list_parse(arena, cluster, &list, &unused).code || list.count < 2)
        return;
    for (size_t i = 0; i < list.count; i++)
        if (strcmp(list.members[i].name, options->name) != 0)
            others = arena_printf(arena, "%s%s%s", others, *others ? ", " : "",
                                  text_shell_word(list.members[i].name, arena));
    (void)fprintf(stderr,
                  "Restore %s from a copy of this very file, not from their own backups, with:\n"
                  "  --initial-cluster %s --initial-cluster-token %s %s",
                  others, text_shell_word(cluster, arena),
                  text_shell_word(restore_token(options, arena), arena),
                  restoring_bump_flags(options->bump_revision, arena));
    if (options->target.major)
        (void)fprintf(stderr, " --target-version %u.%u", options->target.major,
                      options->target.minor);
    (void)fputc('\n', stderr);
}

/* A restore makes only voters. A learner that stays as it is serves reads of the replaced data. */
static void report_of_learners(const struct restore_options *options, struct arena *arena)
{
    AUTO(snapshot_file_close) struct snapshot_file file = {0};
    struct membership *saved;
    struct cluster_list list;
    const char *unused;
    if (cluster_list_parse(arena, config_list_text(arena, options->initial_cluster), &list, &unused)
            .code ||
        snapshot_file_glance(&file, options->snapshot, arena, &unused).code ||
        snapshot_file_members(&file, &saved).code)
        return;
    for (const struct member *member = saved->members; member < saved->members + saved->count;
         member++) {
        bool is_left_out = member->learner && member->name[0];
        for (size_t i = 0; i < list.count; i++)
            is_left_out &= strcmp(list.members[i].name, member->name) != 0;
        if (is_left_out)
            (void)fprintf(stderr,
                          "Warning: the restored cluster lacks %s, which was a standby, read "
                          "replica or learner, and still has the replaced data. Stop it, move its "
                          "data away, and add it again with `etcdctl member add --learner`.\n",
                          text_shell_word(member->name, arena));
    }
    membership_free(saved);
}

/* A start script runs between the restore and the member. Every spelling of "true" that the member
 * takes begins with one of these letters, and no spelling of "false". */
static bool member_wants_placeholder(void)
{
    const char *value = getenv("ETCD_SNAP_DB_PLACEHOLDER");
    return value && strspn(value, "1tT") > 0;
}

int restoring_set_bump(const struct flag_set *flags, int64_t bump_revision, bool mark_compacted,
                       struct restore_options *options)
{
    bool has_bump = flag_given(flags, "bump-revision");
    bool has_mark = flag_given(flags, "mark-compacted");
    if (!has_bump)
        bump_revision = has_mark && !mark_compacted ? 0 : DEFAULT_BUMP;
    if (bump_revision < 0)
        return ctl_fail(CTL_BAD_ARGS, "--bump-revision is below zero");
    if (has_mark && (bump_revision > 0) != mark_compacted)
        return ctl_fail(CTL_BAD_ARGS, "--mark-compacted required if --revision-bump > 0");
    options->bump_revision = (uint64_t)bump_revision;
    options->has_default_bump = bump_revision && !has_bump;
    return CTL_OK;
}

int restoring_run(const struct restore_options *options, bool with_log, struct arena *arena)
{
    const char *why = NULL;
    char text[ORIGIN_TEXT_BYTES];
    struct restore_options asking = *options;
    asking.ret_origin = options->ret_origin ?: &(struct origin){0};
    asking.placeholder = member_wants_placeholder();
    if (with_log)
        tool_log_begin(LOG_CONSOLE);
    progress_step_polled("Restoring", offline_fs_written_bytes);
    err e = restore_run(&asking, arena, &why);
    progress_end();
    if (with_log)
        log_done();
    if (e.code) {
        bool lacks_remedy = err_is(e, ERR_ACCESS) && !strstr(why, MISFIT_USER);
        int code = ctl_fail(CTL_ERROR, "%s%s", why, lacks_remedy ? "; " MISFIT_USER : "");
        if (err_is(e, ERR_EXISTS))
            (void)fputs(
                "A restore deletes nothing. Stop the member, move its old data and its old "
                "log away, and restore again.\n",
                stderr);
        if (err_is(e, ERR_EXISTS) && options->for_service && !options->sets_aside)
            (void)fputs("With --set-aside, the restore moves them for you.\n", stderr);
        return code;
    }
    if (options->only_checks)
        return CTL_OK;
    (void)fprintf(stderr, "%s begins with %s, from %s\n", text_shell_word(options->name, arena),
                  origin_describe(*asking.ret_origin, text),
                  text_shell_word(options->snapshot, arena));
    if (options->has_default_bump)
        (void)fprintf(stderr,
                      "The revision is raised by %" PRIu64
                      ", so that clients notice the restore, and the token is %s. --bump-revision "
                      "0 restores as etcd does.\n",
                      options->bump_revision,
                      text_shell_word(restore_token(options, arena), arena));
    report_of_learners(options, arena);
    report_other_hosts(options, arena);
    if (options->for_etcd && !options->target.major)
        (void)fputs(
            "For an etcd that is older than the snapshot's cluster version, restore with "
            "--target-version\n",
            stderr);
    if (options->wal_dir[0])
        (void)fprintf(stderr, "The member must start with --wal-dir %s (ETCD_WAL_DIR)\n",
                      text_shell_word(options->wal_dir, arena));
    return CTL_OK;
}
