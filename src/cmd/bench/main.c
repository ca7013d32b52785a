/* etcd-bench: puts a load on a cluster of any etcd and says what it took. */
#include "base/array.h"
#include "base/crash.h"
#include "base/number.h"
#include "bench/load.h"
#include "cli/flags.h"
#include "io/standard_files.h"
#include "wire/json_writer.h"

#include <stdio.h>
#include <stdlib.h>

struct options {
    const char *endpoints, *pids; /* not FLAG_STRINGS, because the last of a repeated one counts */
    const char *cacert, *cert, *key, *kind, *duration, *warm_up, *key_prefix, *users;
    int64_t connections, streams, rate, total, key_bytes, value_bytes, key_space, first_key;
    int64_t list_keys, lease_ttl, writes, watchers, watch_connections, watch_streams, seed;
    int64_t sample_ms;
    bool sequential, serializable, watch_one, watch_prefix, watch_prev_kv, json;
};

#define O struct options
static const struct flag flags[] = {
    STRING_FLAG(O, endpoints, "endpoints", "127.0.0.1:2379", "HOST:PORT,…; connections take turns"),
    STRING_FLAG(O, cacert, "cacert", "", "use TLS, and trust the authorities in this file"),
    STRING_FLAG(O, cert, "cert", "", "use TLS, and show the certificate in this file"),
    STRING_FLAG(O, key, "key", "", "the file of the certificate's key"),
    STRING_FLAG(O, kind, "kind", "put",
                "put, range, list, txn, mixed, grant, login, fill (125 puts)"),
    INT_FLAG(O, connections, "connections", "50", "connections for requests"),
    INT_FLAG(O, streams, "streams", "20", "calls at once on each connection"),
    INT_FLAG(O, rate, "rate", "0", "requests a second; 0: as fast as they are answered"),
    INT_FLAG(O, total, "total", "0", "how many requests; 0: by duration"),
    STRING_FLAG(O, duration, "duration", "5", "seconds that are measured"),
    STRING_FLAG(O, warm_up, "warm-up", "1", "seconds that are not measured"),
    INT_FLAG(O, key_bytes, "key-bytes", "16", "the size of a key"),
    STRING_FLAG(O, key_prefix, "key-prefix", "k", "digits follow it"),
    INT_FLAG(O, value_bytes, "value-bytes", "256", "the size of a value"),
    INT_FLAG(O, key_space, "key-space", "10000", "different keys"),
    BOOL_FLAG(O, sequential, "sequential", "keys in order, each once a round; otherwise at random"),
    INT_FLAG(O, first_key, "first-key", "0", "the number at which keys in order begin"),
    INT_FLAG(O, list_keys, "list-keys", "1000", "keys of one list"),
    BOOL_FLAG(O, serializable, "serializable", "ranges need no quorum"),
    INT_FLAG(O, lease_ttl, "lease-ttl", "60", "seconds for which leases are granted"),
    INT_FLAG(O, writes, "writes", "20", "percent of puts among mixed requests"),
    INT_FLAG(O, watchers, "watchers", "0", "watcher number n watches key n"),
    BOOL_FLAG(O, watch_one, "watch-one", "all watch the first key"),
    BOOL_FLAG(O, watch_prefix, "watch-prefix", "all watch the prefix of all keys"),
    BOOL_FLAG(O, watch_prev_kv, "watch-prev-kv", "events carry the previous value"),
    INT_FLAG(O, watch_connections, "watch-connections", "10", "connections for watchers"),
    INT_FLAG(O, watch_streams, "watch-streams", "1", "streams on each of those connections"),
    SECRET_FLAG(O, users, "users", "NAME:PASSWORD,…; each connection logs in as the next"),
    INT_FLAG(O, seed, "seed", "1", "chooses keys and values"),
    STRING_FLAG(O, pids, "pids", "", "PID,…; servers whose processor time and memory to measure"),
    INT_FLAG(O, sample_ms, "sample-ms", "50", "time between two samples of their memory"),
    BOOL_FLAG(O, json, "json", "one line of JSON"),
    {0},
};
#undef O

/* Each of these sets *bad to the flag's name if its value cannot be used. */
static uint64_t within(int64_t number, int64_t least, int64_t most, const char *name,
                       const char **bad)
{
    if (number < least || number > most)
        *bad = name;
    return (uint64_t)number;
}

static uint32_t count_of(int64_t number, int64_t least, const char *name, const char **bad)
{
    return (uint32_t)within(number, least, (1 << 30) - 1, name, bad);
}

static uint64_t ms_of(const char *seconds, int64_t least_ms, const char *name, const char **bad)
{
    char *rest;
    double s = strtod(seconds, &rest);
    bool is_good = rest > seconds && !*rest && s >= 0 && s <= 86400;
    return within(is_good ? (int64_t)(s * 1000) : -1, least_ms, INT64_MAX, name, bad);
}

static enum work_kind kind_of(const char *text, const char **bad)
{
    static const char *const names[] = {[WORK_PUT] = "put",     [WORK_RANGE] = "range",
                                        [WORK_LIST] = "list",   [WORK_TXN] = "txn",
                                        [WORK_MIXED] = "mixed", [WORK_GRANT] = "grant",
                                        [WORK_LOGIN] = "login", [WORK_FILL] = "fill"};
    for (unsigned i = 0; i < COUNT(names); i++)
        if (strcmp(text, names[i]) == 0)
            return (enum work_kind)i;
    *bad = "kind";
    return WORK_PUT;
}

static struct load_config config_of(const struct options *o, struct arena *arena, const char **bad)
{
    struct strings endpoints = strings_split(o->endpoints, arena);
    struct strings pids = strings_split(o->pids, arena);
    struct load_config config = {
        .endpoint_count =
            (unsigned)within(endpoints.count, 1, LOAD_ENDPOINTS_MAX, "endpoints", bad),
        .pid_count = (unsigned)within(pids.count, 0, LOAD_PIDS_MAX, "pids", bad),
        .connections = count_of(o->connections, 1, "connections", bad),
        .streams = count_of(o->streams, 1, "streams", bad),
        .rate = within(o->rate, 0, 10000000, "rate", bad),
        .total = within(o->total, 0, INT64_MAX, "total", bad),
        .duration_ms = ms_of(o->duration, 1, "duration", bad),
        .warm_up_ms = ms_of(o->warm_up, 0, "warm-up", bad),
        .sample_ms = within(o->sample_ms, 0, 60000, "sample-ms", bad),
        .work = {.kind = kind_of(o->kind, bad),
                 .serializable = o->serializable,
                 .sequential = o->sequential,
                 .stamped = o->watchers > 0,
                 .key_prefix = o->key_prefix,
                 .key_bytes = count_of(o->key_bytes, 0, "key-bytes", bad),
                 .value_bytes = count_of(o->value_bytes, 0, "value-bytes", bad),
                 .key_space = within(o->key_space, 0, INT64_MAX, "key-space", bad),
                 .first_key = within(o->first_key, 0, INT64_MAX, "first-key", bad),
                 .list_keys = within(o->list_keys, 0, INT64_MAX, "list-keys", bad),
                 .write_percent = count_of(o->writes, 0, "writes", bad),
                 .lease_ttl_s = within(o->lease_ttl, 0, UINT32_MAX, "lease-ttl", bad),
                 .seed = (uint64_t)o->seed,
                 .users = o->users[0] ? o->users : NULL},
        .watchers = {.count = count_of(o->watchers, 0, "watchers", bad),
                     .connections =
                         o->watchers ? count_of(o->watch_connections, 1, "watch-connections", bad)
                                     : 0,
                     .streams = count_of(o->watch_streams, 1, "watch-streams", bad),
                     .one_key = o->watch_one,
                     .prefix = o->watch_prefix,
                     .prev_kv = o->watch_prev_kv},
    };
    for (unsigned i = 0; !*bad && i < config.endpoint_count; i++)
        config.endpoints[i] = endpoints.items[i];
    for (unsigned i = 0; !*bad && i < config.pid_count; i++) {
        int64_t pid;
        bool is_number = err_ok(number_read_signed(pids.items[i], 10, &pid));
        config.pids[i] = (pid_t)count_of(is_number ? pid : 0, 1, "pids", bad);
    }
    return config;
}

static void usage(FILE *to, const struct flag_set *set)
{
    (void)fprintf(to, "usage: etcd-bench [--option[=value]]…\n\n");
    flags_print(to, set, 1, NULL);
}

static double us(const struct load_report *report, double share)
{
    return (double)histogram_at(&report->latency_ns, share) / 1e3;
}

static double a_request_us(const struct load_report *report, double cpu_s)
{
    return report->requests ? cpu_s * 1e6 / (double)report->requests : 0;
}

static double throughput(const struct load_report *report)
{
    return report->seconds > 0 ? (double)report->requests / report->seconds : 0;
}

static double mean_answer_bytes(const struct load_report *report)
{
    return report->requests ? (double)report->answer_bytes / (double)report->requests : 0;
}

static void print_json(const struct load_report *r)
{
    const struct {
        const char *name;
        double value;
    } figures[] = {
        {"seconds", r->seconds},
        {"per_second", throughput(r)},
        {"mean_us", histogram_mean(&r->latency_ns) / 1e3},
        {"p50_us", us(r, 0.5)},
        {"p99_us", us(r, 0.99)},
        {"p999_us", us(r, 0.999)},
        {"max_us", (double)r->latency_ns.max / 1e3},
        {"cpu_us", a_request_us(r, r->cpu_s)},
        {"own_cpu_us", a_request_us(r, r->own_cpu_s)},
        {"answer_bytes", mean_answer_bytes(r)},
        {"events_per_second", r->seconds > 0 ? (double)r->events / r->seconds : 0},
        {"event_p50_us", (double)histogram_at(&r->event_latency_ns, 0.5) / 1e3},
        {"event_p99_us", (double)histogram_at(&r->event_latency_ns, 0.99) / 1e3},
        {"event_max_us", (double)r->event_latency_ns.max / 1e3},
        {"event_cpu_us", r->events ? r->cpu_s * 1e6 / (double)r->events : 0},
    };
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_object(&json, NULL);
    json_put_uint(&json, "requests", r->requests);
    json_put_uint(&json, "errors", r->errors);
    json_put_uint(&json, "unanswered", r->unanswered);
    json_put_uint(&json, "events", r->events);
    json_put_uint(&json, "anon_kib_before", r->anon_kib_before);
    json_put_uint(&json, "anon_kib_after", r->anon_kib_after);
    json_put_uint(&json, "anon_kib_peak", r->anon_kib_peak);
    for (unsigned i = 0; i < COUNT(figures); i++)
        json_put_number(&json, figures[i].name, "%.3f", figures[i].value);
    json_end_object(&json);
    json_print_line(&json, stdout);
}

static void print_text(const struct load_config *config, const struct load_report *r)
{
    printf("requests    %llu in %.2f s: %.0f a second\n", (unsigned long long)r->requests,
           r->seconds, throughput(r));
    printf("errors      %llu; unanswered %llu\n", (unsigned long long)r->errors,
           (unsigned long long)r->unanswered);
    printf("latency     mean %.0f, p50 %.0f, p99 %.0f, p99.9 %.0f, max %.0f us\n",
           histogram_mean(&r->latency_ns) / 1e3, us(r, 0.5), us(r, 0.99), us(r, 0.999),
           (double)r->latency_ns.max / 1e3);
    printf("answers     %.0f bytes each\n", mean_answer_bytes(r));
    if (config->watchers.count)
        printf("events      %llu: %.0f a second; p50 %.0f, p99 %.0f, max %.0f us after the put\n",
               (unsigned long long)r->events, r->seconds > 0 ? (double)r->events / r->seconds : 0,
               (double)histogram_at(&r->event_latency_ns, 0.5) / 1e3,
               (double)histogram_at(&r->event_latency_ns, 0.99) / 1e3,
               (double)r->event_latency_ns.max / 1e3);
    if (config->pid_count) {
        printf("server CPU  %.2f us a request, %.0f %% of a core\n", a_request_us(r, r->cpu_s),
               r->seconds > 0 ? r->cpu_s * 100 / r->seconds : 0);
        printf("memory      %llu KiB before, %llu after, %llu at most, not backed by files\n",
               (unsigned long long)r->anon_kib_before, (unsigned long long)r->anon_kib_after,
               (unsigned long long)r->anon_kib_peak);
    }
    printf("own CPU     %.2f us a request\n", a_request_us(r, r->own_cpu_s));
}

int main(int argc, char **argv)
{
    io_standard_files_ensure();
    crash_prepare();
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    struct options options;
    struct flag_set set;
    struct strings args = {(const char *const *)argv + 1, (unsigned)argc - 1}, rest;
    unsigned dash;
    bool help = false;
    const char *why = NULL, *bad = NULL;
    flag_set_init(&set, flags, &options, &arena);
    if (err_ok(flags_parse(&set, 1, args, &arena, &rest, &dash, &help, &why)) && rest.count)
        why = arena_printf(&arena, "cannot use %s", rest.items[0]);
    if (help) {
        usage(stdout, &set);
        return 0;
    }
    struct load_config config = config_of(&options, &arena, &bad);
    if (why || bad) {
        (void)fprintf(stderr, "etcd-bench: %s%s\n", why ? why : "cannot use --", why ? "" : bad);
        usage(stderr, &set);
        return 2;
    }
    const struct tls_settings tls = {.ca_file = options.cacert[0] ? options.cacert : NULL,
                                     .cert_file = options.cert[0] ? options.cert : NULL,
                                     .key_file = options.key[0] ? options.key : NULL};
    const char *reason = work_config_check(&config.work);
    struct tls_refusal refusal;
    if (!reason && (tls.ca_file || tls.cert_file || tls.key_file) &&
        !err_ok(tls_context_new(&tls, &config.tls, &refusal)))
        reason = refusal.reason.text;
    if (reason) {
        (void)fprintf(stderr, "etcd-bench: %s\n", reason);
        return 2;
    }
    static struct load_report report;
    err e = load_run(&config, &report);
    tls_context_free(config.tls);
    if (!err_ok(e)) {
        (void)fprintf(stderr, "etcd-bench: %s%s%s\n", err_text(e),
                      report.first_error[0] ? "; " : "", report.first_error);
        return 1;
    }
    if (options.json)
        print_json(&report);
    else
        print_text(&config, &report);
    if (report.errors || report.unanswered)
        (void)fprintf(stderr, "etcd-bench: %llu errors, the first: %s\n",
                      (unsigned long long)report.errors, report.first_error);
    return report.errors || report.unanswered ? 1 : 0;
}
