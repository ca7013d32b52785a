#include "datadir/force_learner.h"

#include "datadir/force_new.h"
#include "datadir/log_replay.h"
#include "state/member_urls.h"

/* Long enough for an election with the default timeout. */
#define READ_TIMEOUT_MS 3000

/* A store that was lost, or not flushed before a crash, does not list the members yet. */
static err find_others(struct boot *boot, struct text_list *ret_urls)
{
    const struct membership *stored = state_members(boot->store.state);
    struct membership *logged = NULL;
    if (stored->count <= 1)
        TRY(log_replay_members(boot->log, &logged));
    *ret_urls = membership_urls_of_others(logged ?: stored, boot->member_id, &boot->arena);
    membership_free(logged);
    return OK;
}

/* Both etcd and Coracle answer this question only after a linearizable read. */
static bool has_leader(const struct survey *survey, struct text_list urls)
{
    return err_ok(survey_ask(survey, PEER_FETCH_DOWNGRADE, urls, READ_TIMEOUT_MS).error);
}

/* Only a URL that has answered with our cluster's ID is asked again. */
const char *force_learner_find_leader(const struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        const struct survey_answer *answer = &survey->answers[i];
        if (answer->members && answer->result.cluster_id == survey->cluster_id &&
            has_leader(survey, (struct text_list){&answer->url, 1}))
            return answer->url;
    }
    return NULL;
}

err force_learner_check(struct boot *boot, struct survey *survey, const char **ret_reason)
{
    bool is_voter = false;
    struct text_list others = {0};
    err e = force_new_finds_own_vote(boot, &is_voter);
    bool asks =
        !is_voter && !membership_was_removed(state_members(boot->store.state), boot->member_id);
    if (err_ok(e) && asks)
        e = find_others(boot, &others);
    if (e.code)
        return boot_refuse(boot, ret_reason, e,
                           "--force-new-cluster: cannot read the write-ahead log in",
                           boot->log_dir);
    if (!asks)
        return OK;
    survey->cluster_id = boot->cluster_id;
    survey->member_id = boot->member_id;
    survey_run(survey, others);
    const char *url = force_learner_find_leader(survey);
    if (!url)
        return OK;
    *ret_reason = arena_printf(
        &boot->arena,
        "--force-new-cluster (ETCD_FORCE_NEW_CLUSTER): this member is a learner, and its cluster "
        "still has a leader, as %s answers; forcing it would stop all voters. Remove the setting "
        "now, or a later start forces it while the network is down. For a drill, restore a "
        "snapshot of this member instead; to take over, fence the voters first. See "
        "docs/operating/standby.md",
        url);
    return ERR_USAGE;
}
