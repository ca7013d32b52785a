/* One raft over a storage in memory. The test plays all other members. */
#pragma once

#include "t.h"

#include "doubles/memory_storage.h"
#include "raft/raft.h"

#include <string.h>

#define FIRST 10

struct fixture {
    struct raft_config config;
    struct raft_memory_storage *storage;
    struct raft *raft;
    struct raft_message sent[64]; /* of the last work(); what they point to lives as the ready */
    size_t sent_count;
    struct raft_read_state reads[8];
    size_t read_count;
    size_t applied;
};

static inline struct raft_config config_of(void)
{
    return (struct raft_config){
        .id = 1,
        .election_ticks = 10,
        .heartbeat_ticks = 1,
        .applied = FIRST,
        .max_size_per_msg = 4096,
        .max_inflight_msgs = 16,
        .seed = 1,
    };
}

/* Member 1 of voters 1..n, at index FIRST in term 1. */
static inline void fixture_init(struct fixture *self, struct raft_config config, uint64_t voters)
{
    *self = (struct fixture){.config = config, .storage = raft_memory_storage_new()};
    struct raft_snapshot snapshot = {.index = FIRST, .term = 1};
    for (uint64_t id = 1; id <= voters; id++)
        assert_true(raft_id_set_add(&snapshot.conf_state.voters, id));
    assert_ok(raft_memory_storage_install(self->storage, &snapshot));
    struct raft_hard_state state = {1, RAFT_NONE, FIRST};
    raft_memory_storage_set_hard_state(self->storage, &state);
    struct raft_storage table = raft_memory_storage_table(self->storage);
    assert_ok(raft_new(&config, &table, &self->raft));
}

static inline void fixture_done(struct fixture *self)
{
    raft_free(self->raft);
    raft_memory_storage_free(self->storage);
}

/* All there is to do, synchronously. */
static inline void work(struct fixture *self)
{
    self->sent_count = 0;
    self->read_count = 0;
    while (raft_has_ready(self->raft)) {
        struct raft_ready ready;
        assert_ok(raft_ready_take(self->raft, &ready));
        if (ready.snapshot)
            assert_ok(raft_memory_storage_install(self->storage, ready.snapshot));
        assert_ok(raft_memory_storage_append(self->storage, ready.entries, ready.entry_count));
        if (ready.has_hard_state)
            raft_memory_storage_set_hard_state(self->storage, &ready.hard_state);
        self->applied += ready.committed_count;
        for (size_t i = 0; i < ready.message_count && self->sent_count < 64; i++)
            self->sent[self->sent_count++] = ready.messages[i];
        for (size_t i = 0; i < ready.read_state_count; i++)
            self->reads[self->read_count++] = ready.read_states[i];
        raft_advance(self->raft);
    }
}

static inline size_t sent_of(const struct fixture *self, enum raft_message_type type)
{
    size_t n = 0;
    for (size_t i = 0; i < self->sent_count; i++)
        n += self->sent[i].type == type;
    return n;
}

static inline err step(struct fixture *self, struct raft_message m)
{
    if (m.to == RAFT_NONE)
        m.to = 1;
    return raft_step(self->raft, &m);
}

/* Leader of term 2 with its first entry, at FIRST + 1, not yet acknowledged by others. */
static inline void elect(struct fixture *self)
{
    raft_campaign(self->raft);
    work(self);
    for (uint64_t id = 2; raft_role(self->raft) != RAFT_LEADER; id++) {
        assert_ok(step(self, (struct raft_message){.type = RAFT_MSG_VOTE_RESP,
                                                   .from = id,
                                                   .term = raft_term(self->raft)}));
        work(self);
    }
}

static inline void acknowledge(struct fixture *self, uint64_t from, uint64_t index)
{
    assert_ok(step(self, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                               .from = from,
                                               .term = raft_term(self->raft),
                                               .index = index}));
}
