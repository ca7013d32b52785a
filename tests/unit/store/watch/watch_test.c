/* What the random histories of watch_model_test do not reach: revisions of thousands of changes, a
 * store that is another one, ids, and that a response in the making survives what happens to its
 * watchers. */
#include "store_fixture.h"

#include "mvcc/store_import.h"
#include "watch/watch.h"

struct log {
    uint64_t events, responses, progresses;
    int64_t last_revision, compacted;
    uint64_t now_ms;
    uint64_t full_at; /* so many responses fill the stream; 0: none do */
    bool refuses, frees;
    struct watch_keep *keeps[100]; /* of deliveries that are read later */
    struct watch_reader later;
    unsigned keep_count;
    bool reads_later;
    struct watch_hub *hub;
    struct watch_stream *stream;
    struct rig *rig;
};

static bool deliver(void *owner, const struct watch_delivery *delivery)
{
    struct log *self = owner;
    if (self->refuses || (self->full_at && self->responses == self->full_at))
        return false;
    if (self->reads_later) {
        self->keeps[self->keep_count++] = watch_keep_from(self->hub, delivery);
        self->later = delivery->reader;
        return true;
    }
    struct watch_reader reader = delivery->reader;
    uint64_t count = 0;
    size_t bytes = 0;
    while (reader.next <= reader.last) {
        unsigned budget = 100;
        struct watch_event event;
        bool found;
        MUST_OK(
            watch_reader_next(&reader, mvcc_store_view(self->rig->store), &budget, &event, &found));
        if (!found)
            continue;
        bytes += watch_event_size(&event, event.kv.len, event.before.len);
        self->last_revision = event.revision;
        count++;
    }
    assert_int_equal(count, delivery->count);
    assert_int_equal(bytes, delivery->bytes);
    self->events += count;
    self->responses++;
    if (self->frees)
        watch_stream_free(self->hub, self->stream);
    return true;
}

static bool compacted(void *owner, int64_t id, int64_t revision)
{
    struct log *self = owner;
    (void)id;
    if (!self->refuses)
        self->compacted = revision;
    return !self->refuses;
}

static void progress(void *owner, int64_t id, int64_t revision)
{
    struct log *self = owner;
    (void)id;
    (void)revision;
    self->progresses++;
}

static const struct watch_ops ops = {deliver, compacted, progress};

static void set_up(struct rig *rig, struct log *log)
{
    rig_init(rig, 1 << 20);
    rig_publish(rig);
    struct watch_hub_config config = {.seed = 3, .ops = &ops, .pins = mvcc_store_pins(rig->store)};
    *log = (struct log){.hub = watch_hub_new(&config), .rig = rig};
    log->stream = watch_stream_new(log->hub, log);
}

static void tear_down(struct rig *rig, struct log *log)
{
    watch_hub_free(log->hub);
    rig_done(rig);
}

static void run(struct log *self)
{
    bool more = true;
    for (unsigned i = 0; more; i++) {
        unsigned budget = 50;
        assert_true(i < 100000);
        more = watch_hub_run(self->hub, mvcc_store_view(self->rig->store), self->now_ms, &budget);
    }
}

static int64_t watch_all(struct log *self, int64_t start, int64_t id)
{
    struct watch_spec spec = {.range_end = BYTES_LIT("\0"), .start_revision = start, .id = id};
    int64_t chosen;
    MUST_OK(
        watch_create(self->hub, self->stream, &spec, mvcc_store_view(self->rig->store), &chosen));
    return chosen;
}

static void put_many(struct rig *rig, unsigned count)
{
    mvcc_txn_begin(rig->store);
    for (unsigned i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key/%u", i);
        struct mvcc_put put = {.key = bytes_str(key), .value = BYTES_LIT("value")};
        MUST_OK(mvcc_txn_put(rig->store, &put, NULL));
    }
    mvcc_txn_end(rig->store);
}

/* 5,000 keys put, and deleted, at once, small revisions between: each revision comes whole, live
 * and out of the past. */
static void test_large_revisions(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    watch_all(&log, 0, 0);
    rig_put(&rig, "a", "1");
    put_many(&rig, 5000);
    rig_put(&rig, "a", "2");
    rig_delete(&rig, "a", "b");
    put_many(&rig, 1500);
    rig_publish(&rig);
    run(&log);
    assert_int_equal(log.events, 1 + 5000 + 2 + 1500);
    assert_int_equal(log.last_revision, 6);
    assert_true(log.responses >= 4); /* a large revision comes alone */
    uint64_t before = log.events;
    watch_all(&log, 3, 0);
    run(&log);
    assert_int_equal(log.events - before, 5000 + 2 + 1500);
    before = log.events;
    watch_all(&log, 4, 0);
    run(&log);
    assert_int_equal(log.events - before, 2 + 1500);
    tear_down(&rig, &log);
}

/* Refused in the middle: what was refused is sent once the stream is ready, and nothing twice. */
static void test_refused(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    watch_all(&log, 0, 0);
    put_many(&rig, 3000);
    log.refuses = true;
    rig_publish(&rig);
    run(&log);
    rig_put(&rig, "b", "1");
    rig_publish(&rig);
    run(&log);
    struct watch_counts counts;
    watch_hub_counts(log.hub, &counts);
    assert_int_equal(counts.behind, 1);
    assert_int_equal(log.events, 0);
    watch_stream_ask_progress(log.hub, log.stream);
    run(&log);
    assert_int_equal(log.progresses, 0); /* it is behind */
    log.refuses = false;
    watch_stream_ready(log.hub, log.stream);
    run(&log);
    assert_int_equal(log.events, 3001);
    watch_stream_ask_progress(log.hub, log.stream);
    run(&log);
    assert_int_equal(log.progresses, 1);
    tear_down(&rig, &log);
}

/* All that a compaction lets go has gone, unless it is held. */
static void compact_rest(struct rig *rig)
{
    for (int i = 0; i < 10; i++) {
        rig_publish(rig);
        rig_reclaim(rig);
        rig_flush(rig);
        rig_sweep(rig, 10000);
    }
    if (revlog_memory_seal(rig->memory))
        (void)revlog_memory_clean(rig->memory);
    rig_publish(rig);
    rig_reclaim(rig);
}

static void compact(struct rig *rig)
{
    MUST_OK(mvcc_store_compact(rig->store, mvcc_store_revision(rig->store)));
    compact_rest(rig);
}

/* A client that was up to date and reads nothing for a while loses nothing by a compaction at the
 * newest revision. After a minute it is on its own, and holds nothing any more. */
static void test_compacted_behind_a_client_that_does_not_read(void **state)
{
    (void)state;
    for (int late = 0; late < 2; late++) {
        struct rig rig;
        struct log log;
        set_up(&rig, &log);
        watch_all(&log, 0, 0);
        rig_put(&rig, "b", "1");
        rig_publish(&rig);
        log.refuses = true;
        run(&log);
        rig_put(&rig, "b", "2");
        rig_put(&rig, "b", "3");
        rig_publish(&rig);
        run(&log);
        log.now_ms += late ? WATCH_KEPT_MS : WATCH_KEPT_MS - 1;
        run(&log);
        compact(&rig);
        assert_int_equal(mvcc_store_is_swept(rig.store), late);
        run(&log);
        log.refuses = false;
        watch_stream_ready(log.hub, log.stream);
        run(&log);
        assert_int_equal(log.events, late ? 0 : 3);
        assert_int_equal(log.compacted, late ? mvcc_store_revision(rig.store) : 0);
        assert_int_equal(watch_stream_watchers(log.stream), !late);
        rig_put(&rig, "b", "4");
        rig_publish(&rig);
        run(&log);
        compact(&rig);
        assert_true(mvcc_store_is_swept(rig.store));
        tear_down(&rig, &log);
    }
}

/* A large value goes to a hundred clients, who take their time: one pin keeps it for all of them,
 * over a compaction and behind what the hub has sent since, and goes with the last of them. */
static void test_read_later(void **state)
{
    (void)state;
    static char value[100000];
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    rig_put(&rig, "a", "1");
    rig_publish(&rig);
    for (int i = 0; i < 100; i++)
        watch_all(&log, 0, 0);
    memset(value, 'v', sizeof(value) - 1);
    log.reads_later = true;
    rig_put(&rig, "a", value);
    rig_publish(&rig);
    run(&log);
    assert_int_equal(log.keep_count, 100);
    log.reads_later = false;
    for (int i = 0; i < 5; i++) {
        rig_put(&rig, "a", "2");
        rig_publish(&rig);
        run(&log);
        compact(&rig);
        assert_int_equal(mvcc_pins_count(mvcc_store_pins(rig.store)), 1);
        assert_false(mvcc_store_is_swept(rig.store));
    }
    unsigned budget = 100;
    struct watch_event event;
    bool found;
    MUST_OK(watch_reader_next(&log.later, mvcc_store_view(rig.store), &budget, &event, &found));
    assert_true(found && event.kv.len > sizeof(value));
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(watch_keep_unref(log.keeps[i]), i == 99);
    assert_true(watch_hub_has_work(log.hub, mvcc_store_view(rig.store)));
    run(&log);
    compact_rest(&rig);
    assert_true(mvcc_store_is_swept(rig.store));
    tear_down(&rig, &log);
}

/* A compaction waits for no watcher that has gone. */
static void test_the_last_watcher_holds_nothing(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    rig_put(&rig, "a", "1");
    rig_publish(&rig);
    int64_t id = watch_all(&log, 0, 0);
    assert_int_equal(mvcc_pins_count(mvcc_store_pins(rig.store)), 1);
    run(&log);
    assert_true(watch_cancel(log.hub, log.stream, id));
    assert_true(watch_hub_has_work(log.hub, mvcc_store_view(rig.store)));
    run(&log);
    assert_int_equal(mvcc_pins_count(mvcc_store_pins(rig.store)), 0);
    assert_false(watch_hub_has_work(log.hub, mvcc_store_view(rig.store)));
    tear_down(&rig, &log);
}

/* A snapshot that was restored with a raised revision holds a change without a key. */
static void test_a_change_without_a_key(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    mvcc_store_free(rig.store);
    struct mvcc_store_config config = {&rig.epoch, rig.log, rig.tail};
    rig.store = mvcc_store_new(&config);
    MUST_OK(mvcc_store_import(rig.store, &(struct mvcc_import){.main = 1000}));
    MUST_OK(mvcc_store_import_end(rig.store));
    watch_hub_free(log.hub);
    struct watch_hub_config again = {.seed = 3, .ops = &ops, .pins = mvcc_store_pins(rig.store)};
    log.hub = watch_hub_new(&again);
    log.stream = watch_stream_new(log.hub, &log);
    watch_all(&log, 1000, 0);
    rig_put(&rig, "a", "1");
    rig_publish(&rig);
    run(&log);
    MUST_OK(watch_hub_fault(log.hub));
    assert_int_equal(log.events, 1);
    assert_int_equal(log.last_revision, 1001);
    tear_down(&rig, &log);
}

/* Steps until it has been told so many events. */
static unsigned steps_until(struct log *self, uint64_t events)
{
    unsigned steps = 0;
    while (self->events < events) {
        unsigned budget = 50;
        watch_hub_run(self->hub, mvcc_store_view(self->rig->store), self->now_ms, &budget);
        steps += 50 - budget;
        assert_true(steps < 10000000);
    }
    return steps;
}

/* A long history: who looks into it does not hold up others, and who stops reading it is not read
 * for. */
static void test_long_history(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    for (int i = 0; i < 50000; i++)
        rig_put(&rig, "a", "1");
    int64_t last = rig_put(&rig, "z", "1");
    rig_publish(&rig);
    struct watch_spec absent = {.key = BYTES_LIT("absent"), .start_revision = 2};
    int64_t id;
    MUST_OK(watch_create(log.hub, log.stream, &absent, mvcc_store_view(rig.store), &id));
    unsigned budget = 5000;
    assert_true(watch_hub_run(log.hub, mvcc_store_view(rig.store), 1, &budget));
    watch_all(&log, last, 0);
    assert_true(steps_until(&log, 1) < 10000);
    run(&log);
    watch_all(&log, 2, 0);
    steps_until(&log, 100);
    log.refuses = true;
    run(&log);
    budget = 10000;
    watch_stream_ready(log.hub, log.stream);
    assert_false(watch_hub_run(log.hub, mvcc_store_view(rig.store), 1, &budget));
    assert_true(budget > 5000);
    log.refuses = false;
    watch_stream_ready(log.hub, log.stream);
    run(&log);
    assert_int_equal(log.events, 1 + 50001);
    tear_down(&rig, &log);
}

/* Thousands come back one by one, each with another place in the history: they are brought up
 * together. Each reading it for itself would take a hundred million steps. */
static void test_many_behind(void **state)
{
    (void)state;
    const int changes = 20000, watchers = 10000;
    struct rig rig;
    struct log log;
    struct prng prng;
    set_up(&rig, &log);
    prng_init(&prng, 5);
    for (int i = 0; i < changes; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key/%d", i % watchers);
        rig_put(&rig, key, "1");
    }
    rig_publish(&rig);
    unsigned steps = 0;
    uint64_t wanted = 0;
    for (int i = 0; i < watchers; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key/%d", i);
        int64_t start = 2 + (int64_t)prng_below(&prng, (uint64_t)changes), id;
        struct watch_spec spec = {.key = bytes_str(key), .start_revision = start};
        MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
        wanted += (start <= 2 + i) + (start <= 2 + i + watchers);
        unsigned budget = 50;
        watch_hub_run(log.hub, mvcc_store_view(rig.store), 1, &budget);
        steps += 50 - budget;
    }
    steps += steps_until(&log, wanted);
    assert_int_equal(log.events, wanted);
    assert_true(steps < 1000000);
    run(&log);
    struct watch_counts counts;
    watch_hub_counts(log.hub, &counts);
    assert_int_equal(counts.behind, 0);
    tear_down(&rig, &log);
}

/* The stream takes a few events at a time. If each of those turns visited all ranges, one change
 * would cost the square of their number. */
static void test_overlapping_watchers_of_a_full_stream(void **state)
{
    const unsigned watchers = 20000;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    for (unsigned i = 0; i < watchers; i++) {
        char key[16];
        int64_t id;
        snprintf(key, sizeof(key), "a%u", i);
        struct watch_spec spec = {.key = bytes_str(key), .range_end = BYTES_LIT("c")};
        MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
    }
    rig_put(&rig, "b", "1");
    rig_publish(&rig);
    unsigned steps = 0;
    while (log.events < watchers) {
        log.full_at += 200;
        watch_stream_ready(log.hub, log.stream);
        for (bool more = true; more;) {
            unsigned budget = 50;
            more = watch_hub_run(log.hub, mvcc_store_view(rig.store), 1, &budget);
            steps += 50 - budget;
        }
        assert_int_equal(log.events, log.full_at);
    }
    assert_in_range(steps, watchers, 20 * watchers);
    tear_down(&rig, &log);
}

/* The stream goes away inside of a delivery, others of its watchers being next. */
static void test_freed_inside(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    for (int i = 0; i < 10; i++)
        watch_all(&log, 0, 0);
    rig_put(&rig, "a", "1");
    rig_publish(&rig);
    log.frees = true;
    run(&log);
    assert_int_equal(log.responses, 1);
    struct watch_counts counts;
    watch_hub_counts(log.hub, &counts);
    assert_int_equal(counts.watchers, 0);
    assert_int_equal(counts.streams, 0);
    tear_down(&rig, &log);
}

/* Other streams get new and old events while the watchers of a closed stream are being freed. */
static void test_a_closed_stream_delays_no_other(void **state)
{
    enum { WATCHERS = 20000 };
    struct rig rig;
    struct log log;
    struct watch_counts counts;
    set_up(&rig, &log);
    int64_t old = rig_put(&rig, "a", "1");
    rig_publish(&rig);
    struct watch_stream *closed = watch_stream_new(log.hub, NULL);
    for (unsigned i = 0; i < WATCHERS; i++) {
        struct watch_spec spec = {.key = bytes_str(i % 1000 ? "other" : "a")};
        int64_t id;
        MUST_OK(watch_create(log.hub, closed, &spec, mvcc_store_view(rig.store), &id));
    }
    watch_all(&log, 0, 0);
    watch_all(&log, old, 0);
    watch_stream_free(log.hub, closed);
    rig_put(&rig, "a", "2");
    rig_publish(&rig);
    steps_until(&log, 3);
    watch_hub_counts(log.hub, &counts);
    assert_true(counts.watchers > WATCHERS / 2);
    run(&log);
    watch_hub_counts(log.hub, &counts);
    assert_int_equal(counts.watchers, 2);
    assert_int_equal(log.events, 3);
    tear_down(&rig, &log);
}

/* A stream that takes a few responses each time that it becomes ready. */
struct narrow {
    unsigned space;
    size_t free_bytes;  /* a response up to this size leaves the space as it is */
    int64_t *revisions; /* the last one of each watcher */
    uint64_t pause_ms;  /* before it has space again */
};

static bool deliver_narrow(void *owner, const struct watch_delivery *delivery)
{
    struct narrow *self = owner;
    if (self->space == 0)
        return false;
    self->space -= delivery->bytes > self->free_bytes;
    self->revisions[delivery->watch_id] = delivery->revision;
    return true;
}

/* The key changes faster than the client reads. No watcher is starved, and the work follows what
 * is sent, not the number of watchers that wait. */
static void test_watchers_of_a_full_stream_take_turns(void **state)
{
    enum { WATCHERS = 10000, SPACE = 200, ROUND = WATCHERS / SPACE, STEPS = 30 * SPACE };
    static const struct watch_ops narrow_ops = {.deliver = deliver_narrow};
    static int64_t revisions[WATCHERS];
    struct narrow client = {.revisions = revisions};
    struct rig rig;
    rig_init(&rig, 1 << 20);
    rig_publish(&rig);
    struct log log = {.rig = &rig,
                      .hub =
                          watch_hub_new(&(struct watch_hub_config){.seed = 3, .ops = &narrow_ops})};
    log.stream = watch_stream_new(log.hub, &client);
    for (unsigned i = 0; i < WATCHERS; i++)
        watch_all(&log, 0, 0);
    for (unsigned turn = 0; turn < 8 * ROUND; turn++) {
        unsigned budget = turn ? STEPS : 2 * WATCHERS;
        rig_put(&rig, "a", "1");
        rig_publish(&rig);
        client.space = SPACE;
        watch_stream_ready(log.hub, log.stream);
        assert_false(watch_hub_run(log.hub, mvcc_store_view(rig.store), 0, &budget));
    }
    int64_t newest = mvcc_store_view(rig.store)->revision;
    for (unsigned i = 0; i < WATCHERS; i++)
        assert_in_range(revisions[i], newest - 2 * ROUND, newest);
    tear_down(&rig, &log);
}

/* Writes so many revisions at once, and returns how many responses bring them. */
static unsigned responses_to_burst(struct log *log, struct narrow *client, unsigned revisions,
                                   unsigned capacity)
{
    unsigned responses = 0;
    for (unsigned i = 0; i < revisions; i++)
        rig_put(log->rig, "a", "1");
    rig_publish(log->rig);
    do {
        client->space = capacity;
        log->now_ms += client->pause_ms;
        watch_stream_ready(log->hub, log->stream);
        run(log);
        responses += capacity - client->space;
    } while (watch_stream_is_behind(log->stream));
    assert_int_equal(client->revisions[0], mvcc_store_revision(log->rig->store));
    return responses;
}

static void test_batches_serve_only_to_catch_up(void **state)
{
    enum { SLOW = WATCH_SLOW_DELIVERIES, OVERLOAD = WATCH_OVERLOAD_DELIVERIES, WATCHERS = 1000 };
    static const struct watch_ops narrow_ops = {.deliver = deliver_narrow};
    static int64_t revisions[WATCHERS];
    struct narrow client = {.revisions = revisions};
    struct rig rig;
    rig_init(&rig, 1 << 20);
    rig_publish(&rig);
    struct log log = {.rig = &rig,
                      .hub = watch_hub_new(&(struct watch_hub_config){.ops = &narrow_ops})};
    log.stream = watch_stream_new(log.hub, &client);
    watch_all(&log, 1, 0);
    run(&log);
    assert_in_range(responses_to_burst(&log, &client, 3 * SLOW, 100), SLOW, SLOW + 300);
    client.pause_ms = WATCH_SLOW_MS / 5;
    assert_in_range(responses_to_burst(&log, &client, SLOW, 100), 600, 700);
    assert_int_equal(responses_to_burst(&log, &client, 600, 100), 600);
    client.pause_ms = 0;
    assert_int_equal(responses_to_burst(&log, &client, SLOW, 100), SLOW);
    for (unsigned i = 1; i < WATCHERS; i++)
        watch_all(&log, 0, 0);
    assert_in_range(responses_to_burst(&log, &client, 3 * OVERLOAD / WATCHERS, 3 * OVERLOAD),
                    OVERLOAD, OVERLOAD + 10 * WATCHERS);
    assert_int_equal(responses_to_burst(&log, &client, 5, OVERLOAD), 5 * WATCHERS);
    tear_down(&rig, &log);
}

/* The compaction takes only the previous value of the watcher's next event. */
static void test_a_lost_previous_value_ends_the_watcher(void **state)
{
    struct rig rig;
    struct log log;
    struct watch_spec spec = {.key = BYTES_LIT("a"), .flags = WATCH_PREV_KV};
    int64_t id;
    set_up(&rig, &log);
    rig_put(&rig, "a", "1");
    spec.start_revision = rig_put(&rig, "a", "2");
    rig_publish(&rig);
    MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
    compact(&rig);
    run(&log);
    assert_int_equal(log.events, 0);
    assert_int_equal(log.compacted, spec.start_revision);
    MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
    run(&log);
    assert_int_equal(log.events, 0);
    assert_int_equal(log.compacted, spec.start_revision + 1); /* or a resuming client would loop */
    log.compacted = 0;
    spec.flags |= WATCH_NO_PUT; /* it is owed no such event */
    MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
    run(&log);
    assert_int_equal(log.compacted, 0);
    tear_down(&rig, &log);
}

/* The hub has yet to read that revision, so the watcher is live when the snapshot comes. */
static void test_a_snapshot_spares_a_start_at_the_compacted_revision(void **state)
{
    struct rig rig;
    struct log log;
    struct watch_spec spec = {.key = BYTES_LIT("a"), .flags = WATCH_PREV_KV};
    int64_t id;
    set_up(&rig, &log);
    watch_all(&log, 0, 0);
    spec.start_revision = rig_put(&rig, "a", "1");
    compact(&rig);
    MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
    watch_hub_leave_store(log.hub);
    watch_hub_enter_store(log.hub, mvcc_store_pins(rig.store), mvcc_store_view(rig.store), 0);
    run(&log);
    assert_int_equal(log.compacted, 0);
    assert_int_equal(log.events, 2);
    tear_down(&rig, &log);
}

/* Each response of the history fills the stream. Watchers that read a long history and one that
 * gets only new events all advance. */
static void test_history_and_new_events_share_a_full_stream(void **state)
{
    enum { REVISIONS = 16, TURNS = 8 };
    static const struct watch_ops narrow_ops = {.deliver = deliver_narrow};
    struct rig rig;
    rig_init(&rig, 1 << 20);
    for (unsigned i = 0; i < REVISIONS; i++)
        put_many(&rig, 600);
    rig_publish(&rig);
    for (unsigned variant = 0; variant < 6; variant++) {
        int64_t revisions[3] = {0};
        struct narrow client = {.free_bytes = 100, .revisions = revisions};
        const struct watch_hub_config config = {.seed = 3, .ops = &narrow_ops};
        struct log log = {.rig = &rig, .hub = watch_hub_new(&config)};
        log.stream = watch_stream_new(log.hub, &client);
        int64_t live = watch_all(&log, 0, 0), behind = watch_all(&log, 1, 0);
        if (variant % 2)
            watch_all(&log, 1, 0);
        client.space = variant / 2;
        run(&log);
        int64_t before = revisions[behind];
        for (unsigned turn = 0; turn < TURNS; turn++) {
            rig_put(&rig, "a", "1");
            rig_publish(&rig);
            client.space = 1;
            watch_stream_ready(log.hub, log.stream);
            run(&log);
        }
        assert_true(revisions[live] > mvcc_store_view(rig.store)->revision - TURNS / 2);
        assert_true(revisions[behind] > before);
        watch_hub_free(log.hub);
    }
    rig_done(&rig);
}

/* Enough to split the tables many times, with keys and intervals of every size class. */
static void test_ranges_of_all_lengths(void **state)
{
    enum { COUNT = 6000, KEY_BYTES_MAX = 151 };
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    mvcc_txn_begin(rig.store);
    for (int i = 0; i < COUNT; i++) {
        char text[KEY_BYTES_MAX + 2];
        size_t len = (size_t)snprintf(text, sizeof(text), "%0*d!", i % KEY_BYTES_MAX, i);
        struct bytes end = bytes_str(text), key = bytes_of(end.data, len - 1);
        struct watch_spec spec = {.key = key, .range_end = i % 2 ? end : BYTES_NONE};
        int64_t id;
        MUST_OK(watch_create(log.hub, log.stream, &spec, mvcc_store_view(rig.store), &id));
        MUST_OK(mvcc_txn_put(rig.store, &(struct mvcc_put){.key = key}, NULL));
    }
    mvcc_txn_end(rig.store);
    for (int id = 0; id < COUNT; id += 3)
        assert_true(watch_cancel(log.hub, log.stream, id));
    rig_publish(&rig);
    run(&log);
    assert_int_equal(log.events, COUNT / 3 * 2);
    assert_int_equal(log.responses, log.events);
    tear_down(&rig, &log);
}

static void test_ids(void **state)
{
    (void)state;
    struct rig rig;
    struct log log;
    set_up(&rig, &log);
    assert_int_equal(watch_all(&log, 0, 0), 0);
    assert_int_equal(watch_all(&log, 0, 2), 2);
    assert_int_equal(watch_all(&log, 0, 0), 1);
    assert_int_equal(watch_all(&log, 0, 0), 3);
    assert_int_equal(watch_all(&log, 0, -7), -7);
    assert_true(watch_cancel(log.hub, log.stream, 2));
    assert_false(watch_cancel(log.hub, log.stream, 2));
    assert_int_equal(watch_all(&log, 0, 2), 2);
    assert_int_equal(watch_all(&log, INT64_MAX, 0), 4); /* a revision that never comes */
    rig_put(&rig, "a", "1");
    rig_publish(&rig);
    run(&log);
    assert_int_equal(log.events, 5);
    tear_down(&rig, &log);
}

/* Views of another store: nothing is sent, the streams are to begin again. */
static void test_another_store(void **state)
{
    (void)state;
    struct rig rig, other;
    struct log log;
    set_up(&rig, &log);
    rig_init(&other, 1 << 20);
    watch_all(&log, 0, 0);
    rig_put(&other, "a", "1");
    rig_publish(&other);
    unsigned budget = 100;
    assert_false(watch_hub_run(log.hub, mvcc_store_view(other.store), 1, &budget));
    assert_true(err_is(watch_hub_fault(log.hub), ERR_AGAIN));
    assert_int_equal(log.events, 0);
    tear_down(&rig, &log);
    rig_done(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_large_revisions),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_compacted_behind_a_client_that_does_not_read),
        cmocka_unit_test(test_read_later),
        cmocka_unit_test(test_the_last_watcher_holds_nothing),
        cmocka_unit_test(test_a_change_without_a_key),
        cmocka_unit_test(test_long_history),
        cmocka_unit_test(test_many_behind),
        cmocka_unit_test(test_overlapping_watchers_of_a_full_stream),
        cmocka_unit_test(test_freed_inside),
        cmocka_unit_test(test_a_closed_stream_delays_no_other),
        cmocka_unit_test(test_watchers_of_a_full_stream_take_turns),
        cmocka_unit_test(test_history_and_new_events_share_a_full_stream),
        cmocka_unit_test(test_ranges_of_all_lengths),
        cmocka_unit_test(test_batches_serve_only_to_catch_up),
        cmocka_unit_test(test_a_lost_previous_value_ends_the_watcher),
        cmocka_unit_test(test_a_snapshot_spares_a_start_at_the_compacted_revision),
        cmocka_unit_test(test_ids),
        cmocka_unit_test(test_another_store)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
