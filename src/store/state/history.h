/* Which history a member holds. A history is one sequence of committed entries.
 *
 * Raft assumes that a cluster has only one. But cluster and member IDs depend only on settings, so
 * members that were emptied, rolled back or restored can commit a second sequence under the same
 * IDs, indexes and terms. Raft would mix the two, or overwrite one with a snapshot of the other.
 * Members tell them apart in four ways:
 *
 *  1. by the ID: a random number that is committed once after each bootstrap, restore and forcing
 *     (replica/own_history.h). It separates histories that began separately. Until a restored
 *     member has its ID, it has the IDs of the data that the restore has replaced on its host.
 *  2. by the term starts: where the newest terms began. They separate branches of one history.
 *     Along one history terms never fall, and an index has one entry.
 *  3. by the newest term starts in the log, committed or not. A term has one leader, so it begins
 *     in one way. If two histories have used a term, raft would take their entries for equal.
 *  4. by the checksums of single entries. A leader whose memory was rolled back goes on in its
 * term, and writes other entries at indexes that it has used.
 *
 * These facts never become false, and any of them may be unknown. So a member that lags, or
 * has run as etcd for a while, knows less than the others and never contradicts them.
 *
 * The text is stored and sent to peers. All numbers are in hex:
 *
 *     ID-ID_INDEX-FLAGS-INDEX-TERM[-NEWEST-DISPUTED{-REPLACED_ID}]{,INDEX-TERM-PRIOR_TERM-CRC-FLAGS}
 *
 * NEWEST and DISPUTED are INDEX-TERM-CRC. The first flags are 1 for is_forced, 2 for has_leader,
 * 4 for is_rolled_back, 8 for is_fenced and 0x10 for is_restored. Those of a term start are 1 for
 * is_disputed and 2 for one of `logged`.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define HISTORY_TERMS_MAX    32
#define HISTORY_LOGGED_MAX   4
#define HISTORY_REPLACED_MAX 8
#define HISTORY_TEXT_BYTES   ((HISTORY_TERMS_MAX + HISTORY_LOGGED_MAX + 4) * 72)
#define HISTORY_FIRST_TERM   1 /* of the entries that a bootstrap or a restore writes */

struct term_start {
    uint64_t index, term; /* of the term's first entry */
    uint64_t prior_term;  /* of the entry before it */
    uint32_t crc;         /* of its second entry, because the first is empty; 0: not known */
    bool is_disputed;     /* another member has contradicted it */
};

/* One entry of a log, committed or not. */
struct entry_digest {
    uint64_t index, term; /* 0: none */
    uint32_t crc;         /* 0: not known */
};

struct entry_digest entry_digest_of(uint64_t index, uint64_t term, struct bytes data);
/* True if a leader has written two entries at one index. */
bool entry_digests_conflict(struct entry_digest a, struct entry_digest b);

/* A zeroed struct knows nothing. */
struct history {
    uint64_t id;       /* 0: not known */
    uint64_t id_index; /* entries up to here cannot change the ID, if they are applied again */
    bool is_forced;    /* it began with --force-new-cluster */
    bool is_fenced;    /* other members have continued it without this one */
    bool is_restored;  /* and no member of unknown origin can have its ID (origin.h) */
    uint64_t replaced_ids[HISTORY_REPLACED_MAX]; /* 0: no more */
    uint64_t index, term; /* of the newest applied entry; term 0: not known */
    unsigned start_count;
    struct term_start starts[HISTORY_TERMS_MAX]; /* oldest first */
    struct entry_digest disputed;                /* another member has a conflicting entry */
    /* The rest is for peers, and a start does not take it from the file. */
    bool has_leader;            /* and has applied what was committed when it started */
    bool is_rolled_back;        /* replica/rollback.h */
    bool has_unknown_origin;    /* of a peer that calls; it is not in the text */
    struct entry_digest newest; /* the end of the log */
    unsigned logged_count;
    struct term_start logged[HISTORY_LOGGED_MAX];
};

/* Notes an applied entry. Returns true if the term starts have changed. */
bool history_note_entry(struct history *self, uint64_t index, uint64_t term, struct bytes data);
/* The same for an entry of the log, which need not be committed. prior_term 0: not known. */
bool history_note_logged(struct history *self, uint64_t index, uint64_t term, uint64_t prior_term,
                         struct bytes data);
/* Forgets the facts that concern later entries. */
void history_truncate(struct history *self, uint64_t last_index);

/* True only if the two are proven to differ. Says nothing about which one is right. */
bool histories_differ(const struct history *a, const struct history *b);
/* True only if the two are proven to have begun as one, as those of a member and its clone. */
bool histories_are_related(const struct history *a, const struct history *b);
/* True if a member that our history has removed must exit, given the history that it holds. In
 * another history it may still be a member. So a removal binds there only if our cluster works, or
 * if we were forced since the two parted. An old image of a disk has neither claim. */
bool history_removal_binds(const struct history *ours, const struct history *theirs);
/* Marks our oldest term start that the other history contradicts. Later terms do not displace it,
 * so the proof lasts. Returns true if the mark is new. */
bool history_dispute(struct history *self, const struct history *other);

/* Returns text. */
const char *history_format(const struct history *self, char text[HISTORY_TEXT_BYTES]);
/* Fails: ERR_SYNTAX. */
err history_parse(struct bytes text, struct history *ret_history);
/* For people: "history 5f3a09c1d2e4b687 up to entry 120 of term 3". Returns text. */
const char *history_describe(const struct history *self, char text[HISTORY_TEXT_BYTES]);

/* For people whose members hold different histories. */
#define HISTORY_REMEDY                                                                       \
    "Do not wipe any member yet: the majority may be the side that has lost data. `etcdctl " \
    "recover` shows what each side holds, and prints the commands that keep one."
