/* Seeded stories: a steady load, a trouble, and the time after it. If writes fail, the story is
 * played again without flow control, to see whether etcd carries that load.
 *
 *     flow_stories_test [FIRST_SEED END_SEED] */
#include "model.h"

#include <stdio.h>
#include <stdlib.h>

#define PICK(prng, ...) \
    pick(prng, (const unsigned[]){__VA_ARGS__}, sizeof((unsigned[]){__VA_ARGS__}))

enum { MODEST = MODEL_MEMBERS, GREEDY, RECOVERY_MS = 20000, ETCD_PLAYS = 5 };
enum trouble { NONE, HANG, SLOW_SYNCS, CONGESTION, FLOOD, LOSS, TROUBLES };

struct story {
    unsigned seed, kb_per_s, sync_ms, link_ms, stall_ms, stall_percent;
    unsigned load_kb_per_s, bytes, members, timeout_ms, trouble, trouble_ms;
    bool begins_idle, begins_fast;
};

struct failures {
    unsigned before, after;
};

static unsigned pick(struct prng *prng, const unsigned *values, size_t bytes)
{
    return values[prng_below(prng, bytes / sizeof(*values))];
}

static struct story story_of(unsigned seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    struct story story = {.seed = seed};
    story.kb_per_s = PICK(&prng, 4000, 10000, 30000, 100000);
    story.sync_ms = PICK(&prng, 2, 2, 10, 30, 100, 150, 250, 600, 1200);
    story.link_ms = PICK(&prng, 0, 0, 0, 70, 140, 300, 1200);
    story.stall_ms = PICK(&prng, 0, 0, 200, 500);
    story.stall_percent = PICK(&prng, 5, 20, 50);
    story.load_kb_per_s = PICK(&prng, 300, 1000, 3000);
    story.bytes = PICK(&prng, 1500, 10000, 10000, 50000);
    story.members = PICK(&prng, 1, 3);
    story.timeout_ms = PICK(&prng, 2000, 5000, 5000, 7000);
    story.trouble = (unsigned)prng_below(&prng, TROUBLES);
    story.trouble_ms = PICK(&prng, 4000, 8000, 15000, 30000);
    story.begins_idle = PICK(&prng, 0, 1);
    story.begins_fast = PICK(&prng, 0, 0, 1);
    return story;
}

static unsigned failures_in(struct model *m, unsigned ms)
{
    model_forget_outcomes(m);
    model_run(m, ms);
    unsigned count = 0;
    for (unsigned i = 0; i <= MODEST; i++)
        count += m->clients[i].outcome.late + m->clients[i].outcome.refused;
    return count;
}

static void set_syncs(struct model *m, const struct story *story)
{
    m->sync_ms = story->sync_ms;
    m->stall_ms = story->stall_ms;
    m->stall_percent = story->stall_percent;
}

static void suffer(struct model *m, const struct story *story)
{
    if (story->trouble == HANG)
        m->synced_ms = m->now_ms + story->trouble_ms;
    if (story->trouble == SLOW_SYNCS)
        m->sync_ms = 2500;
    if (story->trouble == CONGESTION)
        m->kb_per_s = story->load_kb_per_s / 3;
    if (story->trouble == FLOOD)
        m->clients[GREEDY] =
            (struct client){.connection = 2, .bytes = 200000, .per_s = 2 * m->kb_per_s / 200};
    m->loses = story->trouble == LOSS;
    model_run(m, story->trouble_ms);
    /* The sync under way gains from the end of the congestion too. */
    if (m->synced_ms > m->now_ms)
        m->synced_ms = m->now_ms + (m->synced_ms - m->now_ms) * m->kb_per_s / story->kb_per_s;
    m->kb_per_s = story->kb_per_s;
    m->clients[GREEDY].per_s = 0;
    m->loses = false;
    set_syncs(m, story);
}

static struct failures play(const struct story *story, bool is_etcd)
{
    struct model m;
    model_init(&m, story->seed);
    m.kb_per_s = story->kb_per_s;
    m.link_ms = story->link_ms;
    if (!story->begins_fast)
        set_syncs(&m, story);
    for (unsigned i = 0; i < MODEL_MEMBERS; i++) {
        m.is_etcd[i] = is_etcd;
        m.clients[i].per_s = story->begins_idle ? 3 : 0;
    }
    m.clients[MODEST] = (struct client){.connection = 1, .bytes = 500, .per_s = 5};
    model_run(&m, story->begins_idle ? 5000 : 0);
    for (unsigned i = 0; i < story->members; i++) {
        m.clients[i].bytes = story->bytes;
        m.clients[i].per_s = story->load_kb_per_s * 1000 / story->bytes / story->members;
        m.clients[i].timeout_ms = story->timeout_ms;
    }
    struct failures failures = {.before = failures_in(&m, 10000)};
    suffer(&m, story);
    model_run(&m, RECOVERY_MS);
    failures.after = failures_in(&m, 30000);
    model_finish(&m);
    return failures;
}

static bool is_worse_than_etcd(const struct story *s)
{
    struct failures ours = play(s, false);
    if (!ours.before && !ours.after)
        return false;
    /* A load at the edge of its deadlines passes or fails by chance, so etcd plays several times.
     */
    for (struct story again = *s; again.seed < s->seed + ETCD_PLAYS; again.seed++) {
        struct failures etcd = play(&again, true);
        if ((etcd.before || !ours.before) && (etcd.after || !ours.after))
            return false;
    }
    printf(
        "seed %u: %u writes fail before trouble %u of %u ms, %u after; %u of %u kB/s in %u B at "
        "%u, "
        "sync %u, link %u, stall %u (%u %%), timeout %u\n",
        s->seed, ours.before, s->trouble, s->trouble_ms, ours.after, s->load_kb_per_s, s->kb_per_s,
        s->bytes, s->members, s->sync_ms, s->link_ms, s->stall_ms, s->stall_percent, s->timeout_ms);
    return true;
}

int main(int argc, char **argv)
{
    unsigned first = argc == 3 ? (unsigned)strtoul(argv[1], NULL, 10) : 0;
    unsigned end = argc == 3 ? (unsigned)strtoul(argv[2], NULL, 10) : 100;
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* 2,000 stories take minutes */
    unsigned worse = 0;
    for (unsigned seed = first; seed < end; seed++) {
        struct story story = story_of(seed);
        worse += is_worse_than_etcd(&story);
    }
    printf("%u of %u stories are worse than with etcd\n", worse, end - first);
    return worse != 0;
}
