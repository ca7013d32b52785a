#include "doctor/divergence.h"

#include "doctor/witness.h"

#include <inttypes.h>
#include <unistd.h>

#define ROUNDS      4
#define HASH_ROUNDS 2 /* no member lags by then, and each round reads all data */
#define PAUSE_S     1

#define TEXT(...) arena_printf(&self->host->arena, __VA_ARGS__)

struct comparison {
    struct host *host;
    struct witness witnesses[MEMBERS_MAX];
    size_t count;
    int64_t revision;                 /* that all must reach, and at which they hash */
    const char *answers[MEMBERS_MAX]; /* of this round; NULL: none, and the witness says why */
};

static void ask_members(struct comparison *self)
{
    for (size_t i = 0; i < self->count; i++)
        self->answers[i] = witness_members(&self->witnesses[i]);
}

static void ask_users(struct comparison *self)
{
    uint64_t revision;
    for (size_t i = 0; i < self->count; i++)
        if (witness_auth_revision(&self->witnesses[i], &revision))
            self->answers[i] = TEXT("%" PRIu64, revision);
}

/* A member that drops all writes has the right hash for each revision that it has. */
static void ask_revisions(struct comparison *self)
{
    int64_t highest = 0;
    for (size_t i = 0; i < self->count; i++) {
        struct witness *witness = &self->witnesses[i];
        bool has_arrived = self->revision && witness->revision >= self->revision;
        if (!has_arrived && witness_revision(witness) && witness->revision > highest)
            highest = witness->revision;
    }
    self->revision = self->revision ?: highest;
    for (size_t i = 0; i < self->count; i++) {
        int64_t revision = self->witnesses[i].revision;
        if (revision > 0)
            self->answers[i] =
                TEXT("%" PRId64, revision < self->revision ? revision : self->revision);
    }
}

/* Before 3.6, releases of etcd differ in how they hash a deletion at the compacted revision. */
static bool hash_alike(const struct witness *a, const struct witness *b)
{
    return strcmp(a->version, b->version) == 0 ||
           (strverscmp(a->version, "3.6") >= 0 && strverscmp(b->version, "3.6") >= 0);
}

static bool disagree(const struct comparison *self, size_t a, size_t b)
{
    return self->answers[a] && self->answers[b] && strcmp(self->answers[a], self->answers[b]) != 0;
}

static void excuse_other_releases(struct comparison *self)
{
    for (size_t a = 0; a < self->count; a++)
        for (size_t b = 0; b < a; b++)
            if (disagree(self, a, b) && hash_alike(&self->witnesses[a], &self->witnesses[b]))
                return;
    for (size_t a = 0; a < self->count; a++) {
        for (size_t b = 0; b < a; b++) {
            if (disagree(self, a, b)) {
                self->answers[a] = NULL;
                self->witnesses[a].failure = "it differs, but its release may hash in another way";
            }
        }
    }
}

static void ask_hashes(struct comparison *self)
{
    struct peer_hash hash;
    int64_t compacted = INT64_MIN;
    for (size_t i = 0; i < self->count; i++) {
        struct witness *witness = &self->witnesses[i];
        if (!witness_hash(witness, self->revision, &hash))
            continue;
        compacted = compacted == INT64_MIN ? hash.compact_revision : compacted;
        if (hash.compact_revision == compacted)
            self->answers[i] = TEXT("%" PRIu32, hash.hash);
        else
            witness->failure = "it has compacted to another revision";
    }
    if (compacted > 0)
        excuse_other_releases(self);
}

/* "7 on etcd1; 8 on etcd2", or NULL if all answers are equal. */
static const char *difference(struct comparison *self)
{
    const char *text = NULL, *first = NULL;
    bool differs = false;
    for (size_t i = 0; i < self->count; i++) {
        if (!self->answers[i])
            continue;
        first = first ?: self->answers[i];
        differs |= strcmp(first, self->answers[i]) != 0;
        text = TEXT("%s%s%s on %s", text ?: "", text ? "; " : "", self->answers[i],
                    self->witnesses[i].member->name);
    }
    return differs ? text : NULL;
}

static void report_gap(struct comparison *self, const struct witness *witness, const char *subject)
{
    host_say(self->host, FINDING_UNKNOWN, "diverged",
             TEXT("the %s of %s is not compared: %s", witness->is_silent ? "data" : subject,
                  witness->member->name, witness->failure),
             witness->remedy);
}

static void compare(struct comparison *self, const char *subject, unsigned rounds,
                    void (*ask)(struct comparison *self))
{
    const char *before = NULL, *now = NULL;
    for (unsigned round = 0; round < rounds && (round == 0 || now); round++) {
        if (round)
            (void)sleep(PAUSE_S);
        for (size_t i = 0; i < self->count; i++)
            self->answers[i] = NULL;
        ask(self);
        before = now;
        now = difference(self);
    }
    if (now && before && strcmp(now, before) == 0)
        host_say(self->host, FINDING_FAIL, "diverged",
                 TEXT("the members already differ in the %s: %s", subject, now),
                 "Let a member that lags catch up. Otherwise save a snapshot of each, and replace "
                 "the wrong one before the move: see docs/deploying/migration.md.");
    else if (now)
        host_say(self->host, FINDING_UNKNOWN, "diverged",
                 TEXT("the %s kept changing: %s", subject, now), "Try again.");
    for (size_t i = 0; i < self->count; i++)
        if (!self->answers[i])
            report_gap(self, &self->witnesses[i], subject);
}

void divergence_check(struct host *host)
{
    struct comparison self = {.host = host};
    const Doctorpb__Chart *list = host->expected;
    if (!host->takes_over || list->n_members < 2)
        return;
    const struct url_list *own = &host->config.advertise_client_urls;
    const char **urls = ARENA_ARRAY(&host->arena, const char *, own->count);
    for (size_t i = 0; i < own->count; i++)
        urls[i] = own->items[i].text;
    const struct client_config named = {urls, (unsigned)own->count};
    for (size_t i = 0; i < list->n_members && i < MEMBERS_MAX; i++)
        if (list->members[i]->name[0]) /* else it has never been started */
            witness_init(&self.witnesses[self.count++], list->members[i], host->tls.dialer.tls,
                         &named, &host->arena);
    compare(&self, "member list", ROUNDS, ask_members);
    compare(&self, "revision of users", ROUNDS, ask_users);
    compare(&self, "revision of keys", ROUNDS, ask_revisions);
    compare(&self, "hash of keys", HASH_ROUNDS, ask_hashes);
    for (size_t i = 0; i < self.count; i++)
        witness_done(&self.witnesses[i]);
}
