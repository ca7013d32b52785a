/* The first step of a start: gathers the facts for start_table.h, and writes nothing. Log and store
 * stay loaded in the boot, so a start that runs reads them once. The peers are asked only if the
 * decision depends on them.
 * Thread: the starting one.  Owns: its lists of members; the rest lies in the boot's arena. */
#pragma once

#include "datadir/boot.h"
#include "datadir/founding.h"
#include "datadir/import.h"
#include "datadir/replacement_mark.h"
#include "datadir/start_table.h"
#include "datadir/survey.h"

struct replacement;

/* All of it is borrowed. */
struct startup_config {
    const struct config *config;
    struct boot_config boot;
    bool is_tool;    /* no member will run, so the settings hold only the directories */
    bool is_preview; /* another process may be writing the files */
    bool may_ask;    /* other members: over `fetch` or `join_wire`, as in struct survey */
    struct peer_fetch_config fetch;
    const struct join_wire *join_wire;
    struct replacement *replacement; /* NULL: the member is never replaced */
    uint64_t now_s;                  /* the wall clock */
    unsigned failed_reads;           /* earlier tries in a row that have set boot.read_failed */
};

struct observation {
    struct boot *boot;
    const struct startup_config *config;
    struct start_facts facts;
    struct start_decision decision;
    struct boot_finding cause;     /* what is wrong with the files */
    struct boot_finding objection; /* FACT_OBJECTION */
    uint64_t fingerprint;          /* of the files and of what is wrong with them; never 0 */
    struct replacement_mark mark;
    struct import import;
    struct founding founding;
    bool is_forced_out;        /* forced_out.h */
    bool has_failed_discovery; /* in DNS, and this member needs it */
    struct survey survey;
    struct survey_answer *joins; /* PEERS_ADDED: the answer to begin with */
    uint64_t listed_id;          /* this member's, as the peers list it */
};

/* Observes and decides. claimed: the fingerprint for which a claim was just accepted, or 0. */
void observation_make(struct observation *self, struct boot *boot,
                      const struct startup_config *config, uint64_t claimed);
void observation_done(struct observation *self);
bool observation_is_empty(const struct observation *self);
/* Why the start refuses, and the way to the data; or why it waits, with ERR_AGAIN. */
err observation_explain(const struct observation *self, const char **ret_reason);
