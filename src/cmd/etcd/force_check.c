#include "etcd/force_check.h"

#include "datadir/force_jump.h"
#include "datadir/force_learner.h"
#include "datadir/forced_out.h"
#include "datadir/logged_members.h"
#include "datadir/newest.h"
#include "io/read_only.h"
#include "state/member_urls.h"

#include <inttypes.h>

/* A running member may remove or extend a file while it is read. */
#define TRIES_BESIDE_MEMBER 5

#define TEXT(...) arena_printf(&self->host->arena, __VA_ARGS__)

static err refuse(const char **ret_reason, const char *reason)
{
    *ret_reason = reason;
    return ERR_USAGE;
}

/* ── This member ────────────────────────────────────────────────────────────────────────────── */

static void close_files(struct force_check *self)
{
    observation_done(&self->seen);
    boot_done(&self->boot);
    epoch_done(&self->epoch);
    storage_store_free(self->boot.store.storage);
}

static err observe(struct force_check *self, const char **ret_reason)
{
    for (unsigned tries = 1;; tries++) {
        epoch_init(&self->epoch);
        boot_init(&self->boot, &self->startup.boot);
        observation_make(&self->seen, &self->boot, &self->startup, 0);
        enum start_action action = self->seen.decision.action;
        if (self->seen.facts.log == PART_INTACT && action != START_REFUSE && action != START_WAIT)
            return OK;
        if (observation_is_empty(&self->seen))
            return refuse(ret_reason, TEXT("%s holds no data", self->host->config.data_dir));
        if (!self->host->facts.is_log_locked || tries == TRIES_BESIDE_MEMBER) {
            (void)observation_explain(&self->seen, ret_reason);
            return ERR_USAGE;
        }
        close_files(self);
    }
}

/* ── The voters that the operator has named ─────────────────────────────────────────────────── */

static const char *name_of(struct force_check *self, const struct member *member)
{
    return member->name[0] ? member->name : TEXT("%" PRIx64, member->id);
}

static bool is_named(struct force_check *self, const struct member *member, const char *word)
{
    return strcmp(word, name_of(self, member)) == 0 ||
           strcmp(word, TEXT("%" PRIx64, member->id)) == 0;
}

/* NULL if there is none. *ret_all_named: the words name each of them. */
static const char *other_voters(struct force_check *self, struct strings words, bool *ret_all_named)
{
    const char *list = NULL;
    *ret_all_named = true;
    for (size_t i = 0; i < self->members->count; i++) {
        const struct member *member = &self->members->members[i];
        bool is_given = false;
        if (member->learner || member->id == self->boot.member_id)
            continue;
        list = list ? TEXT("%s,%s", list, name_of(self, member)) : name_of(self, member);
        for (unsigned at = 0; at < words.count; at++)
            is_given |= is_named(self, member, words.items[at]);
        *ret_all_named &= is_given;
    }
    return list;
}

/* NULL if each word names another member. */
static const char *first_stranger(struct force_check *self, struct strings words)
{
    for (unsigned at = 0; at < words.count; at++) {
        bool is_known = false;
        for (size_t i = 0; i < self->members->count; i++)
            is_known |= self->members->members[i].id != self->boot.member_id &&
                        is_named(self, &self->members->members[i], words.items[at]);
        if (!is_known)
            return words.items[at];
    }
    return NULL;
}

static err check_names(struct force_check *self, struct strings without, const char **ret_reason)
{
    struct force_jump jump;
    bool has_jumped = force_jump_recall(&self->boot, &self->fs, &jump) &&
                      jump.index <= self->boot.log_recovery.snapshot.index;
    const char *past =
        has_jumped ? TEXT(" It was last forced at revision %" PRId64 ".", jump.from) : "";
    const char *name = self->host->config.name, *stranger = first_stranger(self, without);
    bool are_all_named;
    const char *others = other_voters(self, without, &are_all_named);
    self->is_forced = !others && !self->host->facts.is_log_locked &&
                      (has_jumped || self->boot.start.history.is_forced);
    self->is_unfinished = self->is_forced && self->seen.facts.marker != MARKER_NONE && has_jumped &&
                          jump.index == self->boot.log_recovery.last_index;
    if (self->is_forced)
        return OK;
    if (!others)
        return refuse(ret_reason, TEXT("%s is the only voter already.%s", name, past));
    if (stranger)
        return refuse(ret_reason, TEXT("%s is no other member of the cluster of %s, whose other "
                                       "voters are %s.%s",
                                       stranger, name, others, past));
    if (!are_all_named)
        return refuse(ret_reason,
                      TEXT("--without must name all other voters, which are %s.%s", others, past));
    return OK;
}

/* ── The members that run ───────────────────────────────────────────────────────────────────── */

/* NULL unless it has answered as a member of this cluster. */
static const struct survey_answer *answer_of(const struct survey *survey,
                                             const struct member *member)
{
    for (size_t i = 0; i < survey->count; i++) {
        const struct survey_answer *answer = &survey->answers[i];
        for (size_t at = 0; answer->members && at < member->peer_urls.count; at++)
            if (answer->result.cluster_id == survey->cluster_id &&
                strcmp(answer->url, member->peer_urls.items[at]) == 0)
                return answer;
    }
    return NULL;
}

static err check_answers(struct force_check *self, const struct survey *survey,
                         const char **ret_reason)
{
    const struct boot *boot = &self->boot;
    struct log_end ends[1 + MEMBERS_MAX] = {
        {self->host->config.name, boot->cluster_id, boot->start.history.id, boot_known_origin(boot),
         boot->log_recovery.last_term, boot->log_recovery.last_index}};
    size_t count = 1, running_voters = 0;
    for (size_t i = 0; i < self->members->count; i++) {
        const struct member *member = &self->members->members[i];
        const struct survey_answer *answer = answer_of(survey, member);
        bool is_own = member->id == boot->member_id;
        running_voters += !member->learner && (answer || is_own);
        if (!answer || is_own)
            continue;
        const struct peer_fetch_result *said = &answer->result;
        ends[count++] =
            (struct log_end){name_of(self, member), said->last_index ? said->cluster_id : 0,
                             said->history_id,      said->origin,
                             said->last_term,       said->last_index};
    }
    const struct newest newest = newest_choose(ends, count);
    if (newest.verdict != NEWEST_FOUND)
        return refuse(ret_reason, TEXT("%s. To force this member anyway, stop the others",
                                       newest_refusal(newest, &self->host->arena)));
    if (newest.member->term != ends[0].term || newest.member->index != ends[0].index)
        return refuse(ret_reason, TEXT("%s has newer data. Force that member, or stop it to give "
                                       "its writes up",
                                       newest.member->name));
    if (running_voters > membership_voter_count(self->members) / 2)
        return refuse(ret_reason,
                      "a majority of the voters runs, and may still elect a leader. `etcd doctor` "
                      "says why there is none. To force this member anyway, stop the others");
    return OK;
}

static err ask_members(struct force_check *self, const char **ret_reason)
{
    struct host *host = self->host;
    struct survey survey = {.fetch.dialer = &host->tls.dialer,
                            .arena = &host->arena,
                            .config = &host->config,
                            .cluster_id = self->boot.cluster_id,
                            .member_id = self->boot.member_id};
    *ret_reason = "out of descriptors";
    TRY(io_loop_new(&survey.fetch.loop));
    survey_run(&survey, membership_urls_of_others(self->members, 0, &host->arena));
    for (size_t i = 0; i < survey.count; i++)
        force_trace_note(&self->restored, survey.answers[i].result.origin.revision,
                         survey.answers[i].url);
    const char *url = force_learner_find_leader(&survey);
    err e = url ? refuse(ret_reason, TEXT("the cluster has a leader, as %s answers", url))
                : check_answers(self, &survey, ret_reason);
    survey_done(&survey);
    io_loop_free(survey.fetch.loop);
    return e;
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

err force_check_run(struct force_check *self, struct host *host, struct strings without,
                    const char **ret_reason)
{
    self->host = host;
    self->fs = io_fs_read_only();
    self->startup = (struct startup_config){.config = &host->config,
                                            .boot = {.settings = store_settings_of(&host->config),
                                                     .fs = &self->fs,
                                                     .epoch = &self->epoch},
                                            .is_preview = true};
    TRY(observe(self, ret_reason));
    TRY(forced_out_check(&self->fs, self->boot.member_dir, &host->arena, ret_reason));
    err e = logged_members_read(&self->boot, &self->members);
    self->revision = self->boot.store.state ? mvcc_store_revision(self->boot.store.mvcc) : 0;
    boot_close_store(&self->boot, &self->startup.boot); /* the start loads it again */
    if (e.code)
        return boot_refuse(&self->boot, ret_reason, e, "cannot read the members in",
                           self->boot.log_dir);
    TRY(check_names(self, without, ret_reason));
    return self->is_forced ? OK : ask_members(self, ret_reason);
}

void force_check_done(struct force_check *self)
{
    membership_free(self->members);
    close_files(self);
}
