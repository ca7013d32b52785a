#include "datadir/logged_members.h"

#include "datadir/log_replay.h"
#include "raft/confchange.h"

/* The log says who votes. The store and the log's entries have the names and URLs. */
err logged_members_read(struct boot *boot, struct membership **ret_members)
{
    const struct wal_snapshot *record = &boot->log_recovery.snapshot;
    struct raft_conf_state conf;
    struct raft_id_set all;
    struct membership *logged;
    TRY(log_replay_conf(boot->log, record->index, record->conf_state, &conf));
    if (!raft_conf_members(&conf, &all))
        return ERR_CORRUPT;
    TRY(log_replay_members(boot->log, &logged));
    const struct membership *stored = boot->store.state ? state_members(boot->store.state) : logged;
    struct membership *members = membership_new();
    for (uint32_t i = 0; i < all.count; i++) {
        const struct member *known =
            membership_find(stored, all.ids[i]) ?: membership_find(logged, all.ids[i]);
        struct member member = known ? *known : (struct member){.id = all.ids[i], .name = ""};
        member.learner = !raft_id_set_has(&conf.voters, member.id);
        struct membership *before = members;
        members = membership_with_member(before, &member);
        membership_free(before);
    }
    membership_free(logged);
    *ret_members = members;
    return OK;
}
