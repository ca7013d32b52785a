#include "datadir/lone_store.h"

#include "base/seed.h"
#include "datadir/log_replay.h"
#include "datadir/namesake.h"
#include "datadir/replacement.h"
#include "state/member_urls.h"
#include "state/v2_history.h"

static bool may_be_lone(const struct membership *members)
{
    return members->count <= 1 && !members->removed_count;
}

bool lone_store_may_apply(const struct config *config, struct arena *arena,
                          struct cluster_list *ret_list)
{
    const char *unused;
    return !config->force_new_cluster &&
           err_ok(cluster_list_parse(arena, config->initial_cluster, ret_list, &unused)) &&
           ret_list->count > 1;
}

const struct member *lone_store_unlisted(const struct membership *members, uint64_t own_id,
                                         const struct cluster_list *list)
{
    const struct member *own = may_be_lone(members) ? membership_find(members, own_id) : NULL;
    for (size_t i = 0; own && i < list->count; i++)
        if (namesake_shares_url(own, &list->members[i].peer_urls))
            return NULL;
    return own;
}

const char *lone_store_refusal(const struct config *config, const struct member *own,
                               const char *other_url, struct arena *arena)
{
    const char *data_dir = config->data_dir, *wal_dir = config->wal_dir;
    const char *cause =
        !other_url ? "it has never held a key"
                   : arena_printf(arena,
                                  "the listed host %s has another store. To keep the keys of this "
                                  "one, run `etcdutl "
                                  "snapshot salvage FILE --data-dir %s%s%s`, and "
                                  "restore FILE on each stopped "
                                  "host with that host's --name, --initial-cluster and "
                                  "--initial-advertise-peer-urls",
                                  other_url, data_dir, wal_dir[0] ? " --wal-dir " : "", wal_dir);
    return arena_printf(
        arena,
        "the data in %s is a cluster of one at %s, which --initial-cluster does not list, and %s. "
        "To form the listed cluster without this store, move %s/member%s%s away, and start again. "
        "To run alone, set --initial-cluster (ETCD_INITIAL_CLUSTER) to %s=%s",
        data_dir, text_list_join(own->peer_urls, arena), cause, data_dir,
        wal_dir[0] ? " and the files in " : "", wal_dir, config->name,
        own->peer_urls.count ? own->peer_urls.items[0] : "URL");
}

/* A preview may run beside the member, and ask it under another name. */
static bool is_other_store(const struct observation *seen, const struct survey_answer *answer)
{
    uint64_t own_history = seen->config->is_preview ? seen->boot->start.history.id : 0;
    return err_is(answer->error, ERR_EXISTS) ||
           (answer->members && (!own_history || answer->result.history_id != own_history));
}

/* *ret_url: of a listed host that answers for a store, or NULL. */
static err ask_listed(struct observation *seen, const struct cluster_list *list,
                      const char **ret_url, const char **ret_reason)
{
    struct replacement *replacement = seen->config->replacement;
    struct survey survey = {.wire = seen->survey.wire,
                            .fetch = seen->survey.fetch,
                            .arena = seen->survey.arena,
                            .config = seen->survey.config,
                            .list = *list};
    if (replacement && replacement->open_lobby) {
        survey.fetch.lone_id = replacement->facts.lone_id = seed_new() | 1;
        TRY(replacement->open_lobby(replacement->ctx, ret_reason));
    }
    survey_run(&survey, (struct text_list){0});
    *ret_url = NULL;
    for (size_t i = 0; i < survey.count && !*ret_url; i++)
        if (is_other_store(seen, &survey.answers[i]))
            *ret_url = survey.answers[i].url;
    survey_done(&survey);
    return OK;
}

static err check_unlisted(struct observation *seen, const struct cluster_list *list,
                          const struct member *own, bool has_keys, const char **ret_reason)
{
    const char *other_url = NULL;
    if (has_keys && seen->config->may_ask)
        TRY(ask_listed(seen, list, &other_url, ret_reason));
    if (has_keys && !other_url)
        return OK;
    *ret_reason = lone_store_refusal(seen->config->config, own, other_url, &seen->boot->arena);
    return ERR_MISMATCH;
}

err lone_store_check(struct observation *seen, const char **ret_reason)
{
    struct boot *boot = seen->boot;
    struct state *state = boot->store.state;
    struct cluster_list list;
    if (seen->config->is_tool || boot->is_new || !state || !may_be_lone(state_members(state)) ||
        !lone_store_may_apply(seen->config->config, &boot->arena, &list))
        return OK;
    /* After a crash, the first keys or the last change of members may be in the log alone. */
    struct log_outlook outlook;
    err e =
        log_replay_outlook(boot->log, boot->start.applied_index, state_members(state), &outlook);
    if (e.code)
        return boot_refuse(boot, ret_reason, e, "cannot read the members in", boot->log_dir);
    const struct mvcc_view *keys = mvcc_store_view(boot->store.mvcc);
    bool has_keys = outlook.writes_keys || keys->revision > 1 || v2_history_shows_clients(keys);
    const struct member *own = lone_store_unlisted(outlook.members, boot->member_id, &list);
    if (own)
        e = check_unlisted(seen, &list, own, has_keys, ret_reason);
    membership_free(outlook.members);
    return e;
}
