/* Two fronts' hubs beside a writer that flushes, compacts and cleans all the time. Each transaction
 * puts one key, so whoever watches all keys must be notified of each revision once, in order: those
 * that follow live, those that come out of the past, and those that take nothing for a while. */
#include "store_fixture.h"

#include "base/clock.h"
#include "watch/watch.h"

#include <pthread.h>

#define HUBS       2
#define STREAMS    6
#define BATCHES    4000
#define DEADLINE_S 60

struct shared {
    struct rig rig;
    _Atomic int64_t last; /* revision; 0: more will come */
};

struct channel {
    struct watch_stream *stream;
    struct prng *prng;
    const struct mvcc_view **view;
    int64_t next; /* the revision that must come next */
    uint64_t sent;
    bool from_now; /* may not be ended by a compaction */
    bool refuses, gone;
};

struct front {
    struct shared *shared;
    struct prng prng;
    struct watch_hub *hub;
    const struct mvcc_view *view;
    struct channel channels[STREAMS];
    uint64_t sent;
};

static bool on_deliver(void *owner, const struct watch_delivery *delivery)
{
    struct channel *self = owner;
    struct watch_reader reader = delivery->reader;
    assert_false(self->refuses);
    if (prng_below(self->prng, 100) == 0) {
        self->refuses = true;
        return false;
    }
    while (reader.next <= reader.last) {
        struct watch_event event;
        unsigned budget = 100;
        bool found;
        MUST_OK(watch_reader_next(&reader, *self->view, &budget, &event, &found));
        if (!found)
            continue;
        assert_int_equal(event.revision, self->next);
        self->next++;
        self->sent++;
    }
    assert_int_equal(delivery->revision, self->next - 1);
    return true;
}

static bool on_compacted(void *owner, int64_t id, int64_t compact_revision)
{
    struct channel *self = owner;
    (void)id;
    assert_false(self->from_now);
    assert_true(self->next < compact_revision);
    self->gone = true;
    return true;
}

static void on_progress(void *owner, int64_t id, int64_t revision)
{
    const struct channel *self = owner;
    (void)id;
    assert_int_equal(revision, self->next - 1);
}

static const struct watch_ops ops = {on_deliver, on_compacted, on_progress};

static void begin(struct front *self, struct channel *channel)
{
    const struct mvcc_view *view = self->view;
    int64_t floor = view->compact_revision > 2 ? view->compact_revision : 2, id;
    self->sent += channel->sent;
    *channel = (struct channel){.prng = &self->prng, .view = &self->view};
    channel->from_now = view->revision <= floor || prng_below(&self->prng, 2);
    channel->next =
        channel->from_now
            ? view->revision + 1
            : floor + (int64_t)prng_below(&self->prng, (uint64_t)(view->revision - floor));
    channel->stream = watch_stream_new(self->hub, channel);
    struct watch_spec spec = {.range_end = BYTES_LIT("\0"), .start_revision = channel->next};
    MUST_OK(watch_create(self->hub, channel->stream, &spec, view, &id));
}

static void visit(struct front *self, struct channel *channel)
{
    if (channel->gone || (!channel->refuses && prng_below(&self->prng, 200) == 0)) {
        watch_stream_free(self->hub, channel->stream);
        begin(self, channel);
    } else if (channel->refuses) {
        channel->refuses = false;
        watch_stream_ready(self->hub, channel->stream);
    } else {
        watch_stream_ask_progress(self->hub, channel->stream);
    }
}

/* All that still watch have been told the last revision. */
static bool is_done(const struct front *self)
{
    int64_t last = atomic_load(&self->shared->last);
    for (unsigned i = 0; i < STREAMS; i++)
        if (!last || (!self->channels[i].gone && self->channels[i].next <= last))
            return false;
    return true;
}

static void *serve(void *arg)
{
    struct front *self = arg;
    struct rig *rig = &self->shared->rig;
    struct epoch_slot *slot = epoch_register(&rig->epoch);
    struct watch_hub_config config = {.seed = 9, .pins = mvcc_store_pins(rig->store), .ops = &ops};
    uint64_t deadline_ms = clock_mono_ms() + DEADLINE_S * 1000;
    self->hub = watch_hub_new(&config);
    for (bool begun = false; !begun || !is_done(self); begun = true) {
        unsigned budget = 1 + (unsigned)prng_below(&self->prng, 2000);
        assert_true(clock_mono_ms() < deadline_ms);
        epoch_enter(&rig->epoch, slot);
        self->view = mvcc_store_view(rig->store);
        for (unsigned i = 0; i < STREAMS && !begun; i++)
            begin(self, &self->channels[i]);
        (void)watch_hub_run(self->hub, self->view, 1, &budget);
        MUST_OK(watch_hub_fault(self->hub));
        if (prng_below(&self->prng, 4) == 0 || atomic_load(&self->shared->last))
            visit(self, &self->channels[prng_below(&self->prng, STREAMS)]);
        epoch_leave(slot);
    }
    for (unsigned i = 0; i < STREAMS; i++)
        self->sent += self->channels[i].sent;
    watch_hub_free(self->hub);
    return NULL;
}

static void write_all(struct shared *shared)
{
    struct rig *rig = &shared->rig;
    struct prng prng;
    prng_init(&prng, 3);
    for (unsigned batch = 0; batch < BATCHES; batch++) {
        for (uint64_t n = prng_below(&prng, 8); n > 0; n--) {
            char key[16];
            snprintf(key, sizeof(key), "key/%u", (unsigned)prng_below(&prng, 50));
            rig_put(rig, key, "value");
        }
        int64_t revision = mvcc_store_revision(rig->store) - (int64_t)prng_below(&prng, 50);
        if (prng_below(&prng, 50) == 0 && revision > mvcc_store_compact_revision(rig->store) &&
            revision > 1)
            MUST_OK(mvcc_store_compact(rig->store, revision));
        rig_publish(rig);
        if (prng_below(&prng, 2) == 0)
            rig_flush(rig);
        if (prng_below(&prng, 50) == 0 && revlog_memory_seal(rig->memory))
            revlog_memory_clean(rig->memory);
        rig_sweep(rig, 100);
        epoch_reclaim(&rig->epoch, 50);
    }
    int64_t last = rig_put(rig, "key/last", "value");
    rig_publish(rig);
    atomic_store(&shared->last, last);
}

static void test_hubs_beside_a_writer(void **state)
{
    (void)state;
    struct shared *shared = calloc(1, sizeof(*shared));
    struct front *fronts = calloc(HUBS, sizeof(*fronts));
    pthread_t threads[HUBS];
    assert_true(shared && fronts);
    rig_init(&shared->rig, 65536);
    rig_publish(&shared->rig);
    for (unsigned i = 0; i < HUBS; i++) {
        fronts[i].shared = shared;
        prng_init(&fronts[i].prng, i + 1);
        assert_int_equal(pthread_create(&threads[i], NULL, serve, &fronts[i]), 0);
    }
    write_all(shared);
    for (unsigned i = 0; i < HUBS; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
        assert_true(fronts[i].sent > 0);
    }
    rig_done(&shared->rig);
    free(fronts);
    free(shared);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_hubs_beside_a_writer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
