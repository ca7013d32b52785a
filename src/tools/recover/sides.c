#include "recover/sides.h"

#include "state/default_bump.h"
#include "state/history.h"

#include <sys/param.h>

host_set hosts_in_state(const Recoverpb__Facts *facts, Recoverpb__State state)
{
    host_set set = 0;
    for (size_t i = 0; i < facts->n_hosts; i++)
        set |= facts->hosts[i]->state == state ? HOST_BIT(i) : 0;
    return set;
}

int hosts_newest(const Recoverpb__Facts *facts, host_set set)
{
    struct log_end ends[FACTS_HOSTS_MAX];
    int indexes[FACTS_HOSTS_MAX];
    size_t count = 0;
    HOSTS_FOREACH (i, set) {
        indexes[count] = i;
        ends[count++] = facts_log_end(facts->hosts[i]);
    }
    return indexes[newest_choose(ends, count).member - ends];
}

/* A stopped host has only the ID. */
static struct history history_of(const Recoverpb__Host *host)
{
    struct history history = {.id = host->history_id};
    (void)history_parse(bytes_str(host->history), &history);
    return history;
}

bool host_is_rolled_back(const Recoverpb__Host *host)
{
    return history_of(host).is_rolled_back;
}

static bool holds_data(const Recoverpb__Host *host)
{
    return HOST_IS(host, RUNS) || HOST_IS(host, STOPPED) || HOST_IS(host, FORCED_OUT) ||
           (HOST_IS(host, DAMAGED) && host->revision);
}

/* A member that runs etcd may not say which cluster it belongs to. */
static bool differ(const Recoverpb__Host *a, const Recoverpb__Host *b)
{
    const struct log_end ends[] = {facts_log_end(a), facts_log_end(b)};
    const enum newest_verdict verdict = newest_choose(ends, 2).verdict;
    const struct history ours = history_of(a), theirs = history_of(b);
    return verdict == NEWEST_OTHER_CLUSTER || verdict == NEWEST_OTHER_HISTORY ||
           histories_differ(&ours, &theirs);
}

static void join_a_side(struct sides *self, const Recoverpb__Facts *facts, int index)
{
    for (unsigned at = 0;; at++) {
        bool fits = true;
        if (at == self->count)
            self->items[self->count++] = (struct side){0};
        HOSTS_FOREACH (i, self->items[at].hosts)
            fits &= !differ(facts->hosts[i], facts->hosts[index]);
        if (fits) {
            self->items[at].hosts |= HOST_BIT(index);
            return;
        }
    }
}

const Recoverpb__Host *side_entry(const struct side *self, const Recoverpb__Facts *facts, int index)
{
    for (size_t i = 0; self->lister && i < self->lister->n_members; i++)
        if (facts_find(facts, self->lister->members[i]) == index)
            return self->lister->members[i];
    return NULL;
}

static unsigned voter_count(const Recoverpb__Host *lister)
{
    unsigned count = 0;
    for (size_t i = 0; i < lister->n_members; i++)
        count += !lister->members[i]->is_learner;
    return count;
}

bool side_has_majority(const struct side *self, host_set set)
{
    return self->lister &&
           (unsigned)__builtin_popcountll(set & self->voters) > voter_count(self->lister) / 2;
}

/* The list of a member with a leader is current. Otherwise the newest log has the newest list. */
static void find_list(struct side *self, const Recoverpb__Facts *facts, host_set candidates)
{
    host_set listers = 0, led = 0;
    HOSTS_FOREACH (i, self->hosts) {
        listers |= facts->hosts[i]->n_members ? HOST_BIT(i) : 0;
        led |= facts->hosts[i]->has_leader ? HOST_BIT(i) : 0;
    }
    self->has_leader = led & candidates;
    listers = (listers & candidates & led) ?: (listers & candidates) ?: candidates ? 0 : listers;
    self->lister = listers ? facts->hosts[hosts_newest(facts, listers)] : NULL;
    for (int i = 0; i < (int)facts->n_hosts; i++) {
        const Recoverpb__Host *entry = side_entry(self, facts, i);
        self->listed |= entry ? HOST_BIT(i) : 0;
        self->voters |= entry && !entry->is_learner ? HOST_BIT(i) : 0;
    }
}

/* An image of a disk may be of a member that has been replaced since. One from a time when the
 * member was alone would elect itself. */
static bool is_old_image(const struct side *self, const Recoverpb__Facts *facts, int index)
{
    const Recoverpb__Host *host = facts->hosts[index], *entry = side_entry(self, facts, index);
    if (!self->lister || host == self->lister)
        return false;
    if (!entry || (host->member_id && entry->member_id != host->member_id))
        return true;
    return HOST_IS(host, STOPPED) && !entry->is_learner && self->has_leader && host->n_members == 1;
}

static void describe(struct side *self, const Recoverpb__Facts *facts)
{
    host_set candidates = 0;
    HOSTS_FOREACH (i, self->hosts) {
        const Recoverpb__Host *host = facts->hosts[i];
        self->revision = MAX(self->revision, host->revision);
        if (HOST_IS(host, STOPPED) || (HOST_IS(host, RUNS) && !history_of(host).is_fenced))
            candidates |= HOST_BIT(i);
    }
    find_list(self, facts, candidates);
    /* A list that is older than a member's log does not show that the member was removed. */
    const host_set newest = candidates ? HOST_BIT(hosts_newest(facts, candidates)) : 0;
    HOSTS_FOREACH (i, candidates)
        if (!is_old_image(self, facts, i) || (!self->has_leader && newest == HOST_BIT(i)))
            self->usable |= HOST_BIT(i);
    self->newest = facts->hosts[hosts_newest(facts, self->usable ?: self->hosts)];
}

static bool has_no_writes(const struct side *self)
{
    return self->revision && self->revision <= self->newest->origin_revision;
}

static bool supersedes(const struct side *self, const struct side *other,
                       const Recoverpb__Facts *facts)
{
    const host_set damaged = hosts_in_state(facts, RECOVERPB__STATE__DAMAGED);
    bool is_viable = self->has_leader || side_has_majority(self, self->usable);
    if (self->usable && !other->usable && !(other->hosts & damaged))
        return true; /* forced out, or fenced */
    if (has_no_writes(other) && other->newest->origin_revision == origin_empty().revision)
        return self->revision > other->revision; /* hosts have started without their disks */
    if (other->has_leader || !other->revision)
        return false;
    if (has_no_writes(other))
        return self->has_leader; /* a restore that was given up */
    return is_viable && self->revision - other->revision >= BUMP_JUMP_MIN;
}

void sides_find(struct sides *self, const Recoverpb__Facts *facts)
{
    self->count = 0;
    self->standing = 0;
    for (int i = 0; i < (int)facts->n_hosts; i++)
        if (holds_data(facts->hosts[i]))
            join_a_side(self, facts, i);
    for (unsigned i = 0; i < self->count; i++)
        describe(&self->items[i], facts);
    for (unsigned i = 0; i < self->count; i++) {
        bool stands = true;
        for (unsigned j = 0; j < self->count; j++)
            stands &= i == j || !supersedes(&self->items[j], &self->items[i], facts);
        self->standing |= stands ? HOST_BIT(i) : 0;
    }
    if (!self->standing && self->count) /* each supersedes another */
        self->standing = ~(uint64_t)0 >> (FACTS_HOSTS_MAX - self->count);
}
