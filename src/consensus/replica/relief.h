/* Relief for the quota: compacts before history fills it, and lifts its alarm.
 *
 *     in use:   0 ──────────── low mark ─── high mark ─── quota
 *                              7/8 of high  the setting
 *
 * At the high mark, or at the low one during NOSPACE, the leader begins a round. It compacts the
 * older half of the history, waits until that is swept or counted as pinned, and repeats this until
 * the store is below the low mark or only the spared history is left.
 *
 *  1. Only ordinary compactions are proposed, so no live key is lost and etcd can apply them.
 *  2. The last keep_ms of history are spared, even if the alarm follows. Each member samples the
 *     revision by its own clock, and compacts nothing until its samples reach back so far.
 *  3. A round that frees under 1 % of the quota is followed by a pause, or live keys would cause
 *     compactions without end. The pause ends early if the store grows, because that may be
 *     history.
 *  4. A member lifts only the NOSPACE that names it, after 10 s with 2 % of the quota free. Another
 *     member may still be full. The leader does the same for an ID that is no member's: a removed
 *     one, or one of the cluster whose snapshot was restored.
 *  5. At the quota, a member's writes that need space wait for it. Deletions and compactions pass
 *     them. The member raises NOSPACE only if no space has come after three seconds, and the
 * waiting writes then fail by that alarm. Otherwise one slow sync during a compaction would stop
 * all writes for ten seconds.
 *  6. Without the setting nothing is compacted, and a member lifts its NOSPACE only if the quota
 *     alone has raised it, once a tenth of the quota is free. etcd's tools disarm it after a
 *     defragmentation, which they skip because our files shrink by themselves. Any other alarm
 *     stays, because people raise it by hand to stop writes. After a start, the cause is known only
 *     if the log still has the entry. An alarm from a restored snapshot counts as the quota's,
 *     and so does one of an ID that is no member's, unless its cause is known.
 *
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

#define RELIEF_STEPS 16 /* samples in keep_ms */

struct relief {
    struct relief_sample {
        uint64_t at_ms;
        int64_t revision;
    } samples[RELIEF_STEPS + 2]; /* oldest first */
    unsigned sample_count;

    bool in_round;
    uint64_t marked_bytes; /* revlog_marked_bytes when the round began */
    int64_t from_revision; /* the compacted revision then */
    int64_t asked;         /* the revision that was proposed; 0: none is under way */
    uint64_t asked_ms;

    uint64_t futile_ms;   /* when the last round ended, if it freed too little; else 0 */
    int64_t futile_bytes; /* in use then */
    bool reported_full;   /* since the store was last below the low mark */

    enum { CAUSE_NONE, CAUSE_QUOTA, CAUSE_OTHER } alarm_cause; /* of this member's NOSPACE */
    bool has_manual_alarm; /* since no NOSPACE stood, one was raised that is not a quota's */
    uint64_t raise_ms;     /* when waiting writes may raise the alarm; 0: they need not wait */
    uint64_t lift_ms;      /* when an alarm may be lifted; 0: none is due */
    uint64_t lifting_id;   /* the member whose alarm it has proposed to lift; 0: none */
};

/* At the beginning of each pass, because fast writers fill a small quota within a tick. */
void relief_run(struct replica *self);
/* Rule 6: the entry of an alarm was applied, or found in the log at a start. Among the entries
 * since the alarm was last lifted, the order does not matter. */
void relief_note_alarm(struct replica *self, struct bytes request);
/* Rule 6: this is the first start after a restore. */
void relief_note_restore(struct replica *self);
/* The bytes that can be written before the quota counts as full by rule 4. May be negative. */
int64_t relief_free_bytes(const struct replica *self);
/* Rule 5. */
bool relief_holds_writes(const struct replica *self);
