#include "datadir/namesake.h"

#include <inttypes.h>

bool namesake_shares_url(const struct member *listed, const struct url_list *urls)
{
    for (size_t i = 0; i < listed->peer_urls.count; i++)
        for (size_t j = 0; j < urls->count; j++)
            if (strcmp(listed->peer_urls.items[i], urls->items[j].text) == 0)
                return true;
    return false;
}

static bool is_namesake(const struct member *listed, const struct config *config)
{
    return (!listed->name[0] || strcmp(listed->name, config->name) == 0) &&
           namesake_shares_url(listed, &config->advertise_peer_urls);
}

static bool may_be_this_host(const struct member *listed, const struct config *config)
{
    return strcmp(listed->name, config->name) == 0 ||
           namesake_shares_url(listed, &config->advertise_peer_urls);
}

err namesake_check(const struct config *config, uint64_t member_id, const struct member *members,
                   size_t count, struct arena *arena, const char **ret_reason)
{
    const struct member *owner = NULL, *namesake = NULL;
    for (size_t i = 0; i < count; i++)
        if (members[i].id == member_id)
            owner = &members[i];
        else if (is_namesake(&members[i], config))
            namesake = &members[i];
    if (config->force_new_cluster || !namesake || !owner || may_be_this_host(owner, config))
        return OK;
    *ret_reason =
        arena_printf(arena,
                     "the write-ahead log in %s is another host's: it belongs to member %" PRIx64
                     ", but %s is member %" PRIx64
                     "; put this host's own directories back, or restore them "
                     "again with --name %s; a member that was just added starts with empty ones; "
                     "if the other member has moved here, set --name to its name; "
                     "if --initial-advertise-peer-urls is out of date, correct it",
                     config->wal_dir[0] ? config->wal_dir : config->data_dir, member_id,
                     config->name, namesake->id, config->name);
    return ERR_MISMATCH;
}
