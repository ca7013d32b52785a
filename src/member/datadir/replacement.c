/* Choices, with their reasons:
 *  - Only the lost member's mark tells a resumed replacement from an ID that an operator has
 *    removed. The asked member adds a successor for any removed ID. The cluster keeps nothing
 *    but the ID of a removed member, and etcd's members must keep the same. A false claim needs
 *    the peer port, which can change everything anyway.
 *  - An empty member looks for itself by its peer URLs, whatever --initial-cluster-state says.
 *    Settings keep saying `new` for years, and after one replacement the founding ID is no
 *    longer the member's.
 *  - The mark lies inside `member`, and the files move out from under it. A crash never leaves
 *    a directory that looks new. And an operator who moves `member` away for a restore also
 *    ends the replacement.
 *  - Files move only if they are found the same after the claim. A running member writes no
 *    mark into a directory that holds another log's store. An operator may have restored a
 *    snapshot there meanwhile. */
#include "datadir/replacement.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/chronicle.h"
#include "base/moves.h"
#include "datadir/evidence.h"
#include "datadir/join.h"
#include "datadir/remedy.h"
#include "io/marker.h"
#include "state/member_urls.h"

/* A claim removes the old ID, and the next one adds the new ID. */
#define CLAIMS_TO_REJOIN 2

void replacement_init(struct replacement *self, uint64_t seed)
{
    *self = (struct replacement){0};
    prng_init(&self->prng, seed);
    arena_init(&self->arena, 1024);
}

void replacement_done(struct replacement *self)
{
    arena_done(&self->arena);
}

const char *replacement_refusal_text(err e)
{
    if (err_is(e, ERR_UNREACHABLE))
        return "no other member answers";
    if (err_is(e, ERR_UNSUPPORTED))
        return "no member that answers can replace another; replace this one by hand";
    if (err_is(e, ERR_UNHEALTHY))
        return "the other members have no quorum, or have not been connected for five seconds";
    if (err_is(e, ERR_NOT_CAPABLE))
        return "a cluster of version 3.3 has no learners; " REMEDY_REPLACE;
    if (err_is(e, ERR_TOO_MANY_LEARNERS))
        return "the cluster is at its limit of learners; raise --max-learners, or remove a learner";
    return err_text(e);
}

/* ── At a start ─────────────────────────────────────────────────────────────────────────────── */

static err wait_for(const char *reason, const char **ret_reason)
{
    *ret_reason = reason;
    return ERR_AGAIN;
}

/* Asks member after member until one takes the step. Its answer becomes seen->joins. */
static err claim(struct replacement *self, struct observation *seen, const char **ret_reason)
{
    struct survey *survey = &seen->survey;
    /* The asked member's call back, barrier and proposal. */
    uint64_t timeout_ms = 11000 + 5 * survey->config->election_timeout_ms;
    err refused = ERR_UNREACHABLE;
    if (self->open_lobby)
        TRY(self->open_lobby(self->ctx, ret_reason));
    survey->fetch.claim = &self->facts.claim;
    /* One member that still hears the old ID outweighs those that do not. */
    for (size_t i = 0; i < survey->count && !err_is(refused, ERR_MEMBER_CONNECTED); i++) {
        struct survey_answer *asked = &survey->answers[i];
        if (!asked->members || asked->result.cluster_id != self->mark.cluster_id)
            continue;
        self->facts.claim = (struct replace_claim){.cluster_id = self->mark.cluster_id,
                                                   .old_id = self->mark.old_id,
                                                   .new_id = self->mark.new_id,
                                                   .peer_urls = self->mark.urls,
                                                   .number = prng_next(&self->prng)};
        struct survey_answer answer =
            survey_ask(survey, PEER_FETCH_CLAIM, (struct text_list){&asked->url, 1}, timeout_ms);
        self->facts.claim = (struct replace_claim){0};
        if (answer.members) {
            membership_free(asked->members);
            asked->members = answer.members;
            seen->joins = asked;
            return OK;
        }
        *ret_reason = REMEDY_UNLISTED;
        if (err_is(answer.error, ERR_MEMBER_NOT_FOUND) || err_is(answer.error, ERR_PEER_URL_EXIST))
            return ERR_MEMBER_NOT_FOUND;
        if (err_is(refused, ERR_UNREACHABLE) || err_is(refused, ERR_UNSUPPORTED) ||
            err_is(answer.error, ERR_MEMBER_CONNECTED))
            refused = answer.error;
    }
    return wait_for(replacement_refusal_text(refused), ret_reason);
}

/* What would refuse the successor's start must be known before the removal. */
err replacement_claim(struct replacement *self, struct observation *seen, const char **ret_reason)
{
    const struct config *config = seen->config->config;
    const struct membership *members = seen->survey.newest->members;
    const struct member *old = membership_find(members, seen->listed_id);
    struct arena *arena = &seen->boot->arena;
    if (members->count - membership_voter_count(members) + !old->learner >
        (size_t)config->max_learners)
        return wait_for(replacement_refusal_text(ERR_TOO_MANY_LEARNERS), ret_reason);
    if (join_check_version(&seen->survey, members, old->id).code)
        return wait_for("this member's version does not fit the cluster's", ret_reason);
    /* A successor that never got its vote passes the promise of it on. */
    bool votes = seen->mark.votes || !old->learner || (seen->facts.flags & FACT_BOOTSTRAPS);
    self->mark =
        (struct replacement_mark){.cluster_id = seen->survey.newest->result.cluster_id,
                                  .old_id = old->id,
                                  .votes = votes && config_learner_role(config) != LEARNER_REPLICA,
                                  .peers = membership_urls_of_others(members, old->id, arena)};
    if (member_urls_parse(bytes_str(text_list_join(old->peer_urls, arena)), arena, &self->mark.urls)
            .code)
        return wait_for("the cluster lists invalid peer URLs for this member", ret_reason);
    return claim(self, seen, ret_reason);
}

err replacement_note(struct replacement *self, enum replacement_step step,
                     const struct observation *seen, const char **ret_reason)
{
    static const unsigned moves[REPLACEMENT_STEPS] = {
        [REPLACEMENT_DOUBTED] = MOVE_TO(REPLACEMENT_LOST), /* also after an accepted claim */
        [REPLACEMENT_LOST] = MOVE_TO(REPLACEMENT_CLEARED),
        [REPLACEMENT_CLEARED] = MOVE_TO(REPLACEMENT_JOINED) | MOVE_TO(REPLACEMENT_LOST),
    };
    DCHECK(move_is_legal(moves, self->mark.step, step));
    self->mark.step = step;
    err e =
        replacement_mark_write(seen->config->boot.fs, seen->config->config->data_dir, &self->mark);
    return e.code ? boot_refuse(seen->boot, ret_reason, e,
                                "cannot write " REPLACEMENT_MARK_NAME " in", seen->boot->member_dir)
                  : OK;
}

/* Model: replacement.pml. */
err replacement_quarantine(struct replacement *self, const struct observation *seen,
                           const char **ret_reason)
{
    DCHECK(self->mark.old_id && self->mark.cluster_id); /* of the accepted claim */
    struct boot *boot = seen->boot;
    const char *evidence =
        evidence_path(&boot->arena, seen->config->config->data_dir, self->mark.old_id);
    TRY(replacement_note(self, REPLACEMENT_LOST, seen, ret_reason));
    err e = evidence_keep(boot, &seen->config->boot, self->mark.old_id);
    if (e.code)
        return boot_refuse(boot, ret_reason, e, "cannot move the damaged files to", evidence);
    boot_close_log(boot);
    self->mark.new_id = BUG(replace_keeps_id) ? self->mark.old_id : prng_next(&self->prng) ?: 1;
    TRY(replacement_note(self, REPLACEMENT_CLEARED, seen, ret_reason));
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN, "replacing this member under a new ID",
              LOG_HEX("old-member-id", self->mark.old_id),
              LOG_HEX("new-member-id", self->mark.new_id), LOG_STR("cause", seen->cause.reason),
              LOG_STR("old-files", evidence), LOG_PROBLEM("replaced"));
    return OK;
}

/* Model: replacement.pml. */
err replacement_add(struct replacement *self, struct observation *seen, const char **ret_reason)
{
    const struct member *successor = NULL;
    self->mark = seen->mark;
    for (unsigned i = 0; i < CLAIMS_TO_REJOIN && !successor; i++) {
        TRY(claim(self, seen, ret_reason));
        successor = membership_find(seen->joins->members, self->mark.new_id);
    }
    if (!successor)
        return wait_for(replacement_refusal_text(ERR_UNHEALTHY), ret_reason);
    seen->listed_id = successor->id;
    if (!member_has_run(successor) || BUG(replace_keeps_id))
        return OK;
    self->mark.old_id = successor->id;
    self->mark.new_id = 0;
    TRY(replacement_note(self, REPLACEMENT_LOST, seen, ret_reason));
    return wait_for("the data directory is an older copy, and its successor has run", ret_reason);
}

void replacement_opened(struct replacement *self, const struct observation *seen)
{
    self->is_doubted = seen->boot->start.is_rolled_back;
    self->is_successor = self->is_doubted ? seen->mark.votes
                                          : seen->facts.marker == MARKER_JOINED &&
                                                seen->boot->member_id == seen->mark.new_id;
    self->log_id = seen->boot->log_id;
    self->mark = (struct replacement_mark){.old_id = seen->mark.old_id,
                                           .votes = seen->mark.votes && self->is_successor,
                                           .peers = text_list_copy(&self->arena, seen->mark.peers)};
}

/* ── While it runs ──────────────────────────────────────────────────────────────────────────── */

bool replacement_wants_vote(const struct replacement *self)
{
    return self->is_successor && self->mark.votes;
}

void replacement_finish(struct replacement *self, const struct io_fs *fs, const char *data_dir,
                        const struct replica *replica)
{
    const struct replica_view *view = replica_view_get(replica);
    if (replica_is_rolled_back(replica))
        return;
    if (self->is_doubted) {
        if (!self->is_successor)
            (void)replacement_mark_remove(fs, data_dir)
                .code; /* else the next start catches up again */
        self->is_doubted = false;
        CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "this member has caught up after its rollback",
                  LOG_HEX("local-member-id", view->member_id));
    }
    if (!self->is_successor || !view->is_published || (view->is_learner && self->mark.votes))
        return;
    (void)replacement_mark_remove(fs, data_dir); /* else the next start tries again */
    self->is_successor = false;
    CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "this member has been replaced",
              LOG_HEX("old-member-id", self->mark.old_id),
              LOG_HEX("new-member-id", view->member_id));
}

/* Our restore leaves a store that names another log, and etcd's leaves only its db. */
static bool was_restored(const struct replacement *self, const struct io_fs *fs,
                         const char *data_dir, struct arena *arena)
{
    const char *parent = arena_printf(arena, "%s/member/store", data_dir);
    char name[STORAGE_STORE_NAME_BYTES];
    struct store_mark mark;
    uint64_t index;
    if (storage_store_find(fs, parent, UINT64_MAX, &index).code)
        return err_ok(marker_find(fs, data_dir, "member/snap/db"));
    const char *dir = arena_printf(arena, "%s/%s", parent, storage_store_name(index, "", name));
    return err_ok(store_mark_read(fs, dir, &mark)) && mark.log_id != self->log_id;
}

err replacement_doubt(struct replacement *self, enum replacement_step step, const struct io_fs *fs,
                      const char *data_dir, const struct replica_view *view,
                      struct bytes caller_urls)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    if (was_restored(self, fs, data_dir, &arena))
        return ERR_MISMATCH;
    /* A later step would tell the next start that the files are gone. */
    CHECK(step == REPLACEMENT_DOUBTED || step == REPLACEMENT_LOST);
    struct replacement_mark mark = self->mark;
    mark.step = step;
    mark.votes &= self->is_successor || step == REPLACEMENT_LOST;
    mark.cluster_id = view->cluster_id;
    /* The cluster may know a lone founder under a later ID, which its peer URLs will show. */
    mark.old_id = view->members->count == 1 && step == REPLACEMENT_LOST ? 0 : view->member_id;
    if (view->members->count > 1)
        mark.peers = membership_urls_of_others(view->members, view->member_id, &arena);
    if (!mark.peers.count)
        (void)member_urls_parse(caller_urls, &arena, &mark.peers);
    self->is_doubted = step == REPLACEMENT_DOUBTED;
    self->is_successor &= self->is_doubted;
    return replacement_mark_write(fs, data_dir, &mark);
}
