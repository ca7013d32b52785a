/* All that a life (life.h) knows of the member's settings. They are worked out once in a process.
 * Owns: its arena. Other texts are borrowed from the config. */
#pragma once

#include "datadir/store_settings.h"
#include "peer/peers.h"
#include "replica/replica.h"
#include "revlog/tail.h"
#include "server/corruption.h"

struct life_settings {
    struct store_settings store;
    struct tail_limits tail;
    /* Of these three, only the fields that come from settings. */
    struct replica_config replica;
    struct peers_config peers;
    struct corruption_config corruption;
    uint64_t scrub_interval_ms; /* 0: no scrub */
    uint64_t warning_apply_ns;  /* 0: never */
    struct arena arena;
};

/* Fails: as config_compaction; *ret_reason lives in self. life_settings_done is to be called
 * whatever the outcome. */
err life_settings_init(struct life_settings *self, const struct config *config,
                       const char **ret_reason);
void life_settings_done(struct life_settings *self);
