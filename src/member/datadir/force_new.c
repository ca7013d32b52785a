#include "datadir/force_new.h"

#include "base/check.h"
#include "base/chronicle.h"
#include "datadir/log_replay.h"
#include "raft/conf_codec.h"
#include "raft/confchange.h"
#include "storage/origin_mark.h"

#include <stdlib.h>
#include <sys/param.h>

/* As in etcd, a member that is missing from its own cluster is added with these URLs. */
static const char *const default_urls[] = {"http://localhost:2380", "http://localhost:7001"};

/* ── Who the members are ────────────────────────────────────────────────────────────────────── */

/* Counting a change that the state refused is harmless: it only causes an extra removal. */
static err effective_conf(struct boot *self, struct raft_conf_state *ret_conf)
{
    return log_replay_conf(self->log, self->start.applied_index,
                           self->store.recovery.frame.conf_state, ret_conf);
}

err force_new_finds_other_voters(struct boot *self, bool *ret_found)
{
    struct raft_conf_state conf;
    TRY(effective_conf(self, &conf));
    *ret_found = conf.voters.count > (raft_id_set_has(&conf.voters, self->member_id) ? 1U : 0U);
    return OK;
}

err force_new_finds_own_vote(struct boot *self, bool *ret_found)
{
    struct raft_conf_state conf;
    TRY(effective_conf(self, &conf));
    *ret_found = raft_id_set_has(&conf.voters, self->member_id);
    return OK;
}

/* ── The entries that make it alone ─────────────────────────────────────────────────────────── */

struct making {
    struct boot *boot;
    struct raft_entry entries[1 + RAFT_MEMBERS_MAX];
    size_t count;
    uint64_t next_index;
    uint64_t term;
};

static void add(struct making *self, enum raft_conf_change_type type, uint64_t id,
                struct bytes context)
{
    struct buf AUTO(buf_done) data;
    struct raft_conf_change change = {.count = 1, .context = context};
    change.changes[0] = (struct raft_conf_single){type, id};
    buf_init(&data, 0);
    CHECK(err_ok(raft_conf_change_encode(RAFT_ENTRY_CONF_CHANGE, &change, &data)));
    self->entries[self->count++] =
        (struct raft_entry){.term = self->term,
                            .index = self->next_index++,
                            .type = RAFT_ENTRY_CONF_CHANGE,
                            .data = arena_copy(&self->boot->arena, buf_bytes(&data))};
}

/* Makes this member a voter, which must happen before the others are removed. */
static void make_voter(struct making *self, const struct raft_conf_state *conf)
{
    uint64_t id = self->boot->member_id;
    struct buf AUTO(buf_done) context;
    buf_init(&context, 0);
    if (raft_id_set_has(&conf->voters, id))
        return;
    if (raft_id_set_has(&conf->learners, id))
        CHECK(err_ok(member_put_promotion_json(id, &context)));
    else
        CHECK(err_ok(member_put_json(
            &(struct member){.id = id, .name = "", .peer_urls = {default_urls, 2}}, &context)));
    add(self, RAFT_ADD_NODE, id, buf_bytes(&context));
}

static void remove_others(struct making *self, const struct raft_conf_state *conf)
{
    struct raft_id_set all;
    CHECK(raft_conf_members(conf, &all)); /* each change was applied to a sound one */
    for (uint32_t i = 0; i < all.count; i++)
        if (all.ids[i] != self->boot->member_id)
            add(self, RAFT_REMOVE_NODE, all.ids[i], BYTES_NONE);
}

static struct making *making_new(struct boot *boot, const struct raft_conf_state *conf)
{
    struct making *made = calloc(1, sizeof(*made));
    CHECK(made);
    made->boot = boot;
    made->next_index = boot->log_recovery.last_index + 1;
    made->term = boot->start.hard_state.term ? boot->start.hard_state.term : 1;
    make_voter(made, conf);
    remove_others(made, conf);
    return made;
}

/* ── Into the state ─────────────────────────────────────────────────────────────────────────── */

err force_new_apply(struct boot *self, uint64_t *ret_index)
{
    struct state *state = self->store.state;
    uint64_t index = MAX(self->start.applied_index, self->start.skip_until);
    while (index < self->log_recovery.last_index)
        TRY(log_replay_entry(self->log, ++index, LOG_REPLAY_ALL, state));
    const struct raft_conf_state conf = conf_state_of_members(state_members(state));
    struct making *made = making_new(self, &conf);
    err e = OK;
    for (size_t i = 0; i < made->count && err_ok(e); i++)
        e = log_replay_apply(&made->entries[i], LOG_REPLAY_ALL, state);
    index += MAX(made->count, 1);
    free(made);
    TRY(e);
    (void)state_publish(state);
    state_retire(state);
    *ret_index = index;
    return OK;
}

/* ── Into the log ───────────────────────────────────────────────────────────────────────────── */

static void write_entries(struct boot *self, const struct making *made,
                          struct mailbox *log_completions)
{
    struct wal_log_batch *batch = wal_log_batch_new(made->count);
    for (size_t i = 0; i < made->count; i++)
        wal_log_batch_add(batch, &made->entries[i]);
    batch->id = 1;
    batch->term = made->term;
    batch->must_sync = batch->has_state = true;
    batch->state = self->start.hard_state;
    batch->state.commit = made->next_index - 1;
    wal_log_write_now(self->log, batch, log_completions);
}

struct history force_new_history(const struct boot *self, uint64_t index)
{
    struct history history = self->start.history;
    history_truncate(&history, self->log_recovery.last_index);
    history.id = 0;
    history.index = history.index ?: index; /* a store gets no file for a history without one */
    history.id_index = index;
    history.is_forced = true;
    history.is_fenced = false;
    return history;
}

static err end_history(struct boot *self, const struct boot_config *config, const char **ret_reason)
{
    const char *dir = boot_store_dir(self, self->store_index);
    self->start.history = force_new_history(self, self->log_recovery.last_index);
    err e = store_history_write(config->fs, dir, self->log_id, &self->start.history);
    if (err_is(e, ERR_DISK_FULL))
        e = store_history_remove(config->fs, dir);
    return e.code ? boot_refuse(self, ret_reason, e, "--force-new-cluster: cannot write in", dir)
                  : OK;
}

err boot_force_new_cluster(struct boot *self, const struct boot_config *config,
                           const char **ret_reason)
{
    struct raft_conf_state conf;
    err e = effective_conf(self, &conf);
    if (e.code)
        return boot_refuse(self, ret_reason, e,
                           "--force-new-cluster: cannot read the write-ahead log in",
                           self->log_dir);
    TRY(end_history(self, config, ret_reason));
    struct making *made = making_new(self, &conf);
    self->start.hard_state.term = made->term;
    CHRONICLE(CHRONICLE_MEMBERS, LOG_INFO, "forcing restart member",
              LOG_HEX("cluster-id", self->cluster_id), LOG_HEX("local-member-id", self->member_id),
              LOG_UINT("wal-commit-index", self->start.hard_state.commit),
              LOG_UINT("commit-index", made->next_index - 1));
    write_entries(self, made, config->log_completions); /* the log may hold uncommitted removals */
    self->start.hard_state.commit = self->log_recovery.last_index = made->next_index - 1;
    if (made->count)
        self->log_recovery.last_term = made->term;
    free(made);
    return OK;
}
