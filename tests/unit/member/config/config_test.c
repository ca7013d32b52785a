/* The settings as an operator meets them: accepted, refused, and with which words. */
#include "base/buf.h"
#include "config/cluster_list.h"
#include "config/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static char *const no_environment[] = {NULL};

struct attempt {
    struct config config;
    enum config_outcome outcome;
    const char *reason;
};

static void load(struct attempt *self, char *const *args, char *const *environment)
{
    int argc = 0;
    while (args[argc])
        argc++;
    self->reason = "";
    self->outcome = config_load(&self->config, argc, args, environment, &self->reason);
}

#define ARGS(...) ((char *const[]){__VA_ARGS__, NULL})

static void test_defaults(void **state)
{
    struct attempt at;
    load(&at, (char *const[]){NULL}, no_environment);
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_string_equal(at.config.name, "default");
    assert_string_equal(at.config.data_dir, "default.etcd");
    assert_string_equal(at.config.initial_cluster, "default=http://localhost:2380");
    assert_int_equal(at.config.max_request_bytes, 1572864);
    assert_int_equal(at.config.keepalive_interval_ns, 7200 * 1000000000LL);
    config_done(&at.config);
}

static void test_forms_of_flags(void **state)
{
    struct attempt at;
    load(&at,
         ARGS("--name=a", "-data-dir", "/d", "--pre-vote=false", "--heartbeat-interval", "0x3_2",
              "-force", "ignored", "-v", "--enable-pprof", "--initial-election-tick-advance"),
         no_environment);
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_string_equal(at.config.name, "a");
    assert_string_equal(at.config.data_dir, "/d");
    assert_false(at.config.pre_vote);
    assert_true(at.config.enable_pprof);
    assert_int_equal(at.config.heartbeat_interval_ms, 50);
    config_done(&at.config);
}

/* Comparing members is on where nothing is said, and off where 0 is. */
static void test_corrupt_check_time(void **state)
{
    const struct {
        char *const *args;
        int64_t ns;
    } rows[] = {
        {(char *const[]){NULL}, 600 * 1000000000LL},
        {ARGS("--corrupt-check-time", "0"), 0},
        {ARGS("--corrupt-check-time=90s"), 90 * 1000000000LL},
        {ARGS("--experimental-corrupt-check-time=0s"), 0},
        {ARGS("--experimental-corrupt-check-time=1m"), 60 * 1000000000LL},
        {ARGS("--corrupt-check-time=2s", "--experimental-corrupt-check-time=1m"), 2000000000},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct attempt at;
        load(&at, rows[i].args, no_environment);
        assert_int_equal(at.outcome, CONFIG_GO);
        assert_int_equal(config_corrupt_check_ns(&at.config), rows[i].ns);
        assert_int_equal(config_corrupt_check_is_set(&at.config), i > 0);
        config_done(&at.config);
    }
}

struct refusal {
    char *const *args;
    enum config_outcome outcome;
    const char *reason;
};

static void test_refusals(void **state)
{
    static char *const a1[] = {"--nonsense", NULL};
    static char *const a2[] = {"--name", NULL};
    static char *const a3[] = {"--listen-client-urls", "ftp://127.0.0.1:1", NULL};
    static char *const a4[] = {"--pre-vote=maybe", NULL};
    static char *const a5[] = {"stray", NULL};
    static char *const a6[] = {"--election-timeout", "400", NULL};
    static char *const a7[] = {"--election-timeout", "60000", NULL};
    static char *const a8[] = {"--listen-client-urls", "http://127.0.0.1:1", NULL};
    static char *const a9[] = {"--listen-peer-urls", "http://example.com:2380", NULL};
    static char *const b1[] = {"--listen-peer-urls", "http://127.0.0.1", NULL};
    static char *const b2[] = {"--listen-peer-urls", "http://127.0.0.1:2380/x", NULL};
    static char *const b3[] = {"--cipher-suites=TLS_NONE", NULL};
    static char *const b4[] = {"--initial-cluster-state", "old", NULL};
    static char *const b5[] = {"--feature-gates", "Nope=true", NULL};
    static char *const b6[] = {"--log-level", "loud", NULL};
    static char *const b7[] = {"--log-format", "xml", NULL};
    static char *const b8[] = {"--snapshot-count", "-1", NULL};
    static char *const b9[] = {"--cluster-version-max", "3.8", NULL};
    static char *const c1[] = {"--cluster-version-max", "latest", NULL};
    static char *const c2[] = {"--name", "z\xfcrich", NULL};
    static const struct refusal rows[] = {
        {b9, CONFIG_REFUSED, "--cluster-version-max must be 3.0 to 3.7 (set to \"3.8\")"},
        {c1, CONFIG_REFUSED, "--cluster-version-max must be 3.0 to 3.7 (set to \"latest\")"},
        {c2, CONFIG_REFUSED,
         "--name, --initial-cluster and the advertised URLs must be valid UTF-8"},
        {a1, CONFIG_USAGE, "flag provided but not defined: -nonsense"},
        {a2, CONFIG_USAGE, "flag needs an argument: -name"},
        {a3, CONFIG_USAGE,
         "invalid value \"ftp://127.0.0.1:1\" for flag -listen-client-urls: URL scheme must be "
         "http, https, unix, or unixs: ftp://127.0.0.1:1"},
        {a4, CONFIG_USAGE, "invalid boolean value \"maybe\" for -pre-vote: parse error"},
        {a5, CONFIG_REFUSED, "\"stray\" is not a valid flag"},
        {a6, CONFIG_REFUSED,
         "--election-timeout[400ms] should be at least as 5 times as --heartbeat-interval[100ms]"},
        {a7, CONFIG_REFUSED,
         "--election-timeout[60000ms] is too long, and should be set less than 50000ms"},
        {a8, CONFIG_REFUSED,
         "--advertise-client-urls is required when --listen-client-urls is set explicitly"},
        {a9, CONFIG_REFUSED, "expected IP in URL for binding (http://example.com:2380)"},
        {b1, CONFIG_USAGE,
         "invalid value \"http://127.0.0.1\" for flag -listen-peer-urls: URL address does not "
         "have the form \"host:port\": http://127.0.0.1"},
        {b2, CONFIG_USAGE,
         "invalid value \"http://127.0.0.1:2380/x\" for flag -listen-peer-urls: URL must not "
         "contain a path: http://127.0.0.1:2380/x"},
        {b3, CONFIG_REFUSED, "unexpected TLS cipher suite \"TLS_NONE\""},
        {b4, CONFIG_REFUSED,
         "invalid value \"old\" for initial-cluster-state: new or existing is expected"},
        {b5, CONFIG_USAGE,
         "invalid value \"Nope=true\" for flag -feature-gates: unrecognized feature gate: Nope"},
        {b6, CONFIG_REFUSED, "unrecognized level: \"loud\""},
        {b7, CONFIG_REFUSED, "unknown log format: xml, supported values json, console"},
        {b8, CONFIG_USAGE, "invalid value \"-1\" for flag -snapshot-count: parse error"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct attempt at;
        load(&at, rows[i].args, no_environment);
        assert_string_equal(at.reason, rows[i].reason);
        assert_int_equal(at.outcome, rows[i].outcome);
        config_done(&at.config);
    }
}

/* The article's file, sourced as an environment. */
static void test_environment(void **state)
{
    static char *const environment[] = {
        "PATH=/bin",
        "ETCD_NAME=etcd1",
        "ETCD_DATA_DIR=/var/lib/etcd",
        "ETCD_LISTEN_PEER_URLS=http://192.168.0.11:2380",
        "ETCD_LISTEN_CLIENT_URLS=http://192.168.0.11:2379,http://127.0.0.1:2379",
        "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://192.168.0.11:2380",
        "ETCD_ADVERTISE_CLIENT_URLS=http://192.168.0.11:2379",
        "ETCD_INITIAL_CLUSTER=etcd1=http://192.168.0.11:2380,etcd2=http://192.168.0.12:2380,"
        "etcd3=http://192.168.0.13:2380",
        "ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster",
        "ETCD_INITIAL_CLUSTER_STATE=new",
        "ETCD_ENABLE_V2=true",
        "ETCD_ODD=1",
        NULL,
    };
    struct attempt at;
    load(&at, (char *const[]){NULL}, environment);
    assert_string_equal(at.reason, "");
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_int_equal(at.config.listen_client_urls.count, 2);
    assert_true(at.config.enable_v2);
    bool seen = false;
    for (unsigned i = 0; i < at.config.notice_count; i++)
        seen |= at.config.notices[i].value && strcmp(at.config.notices[i].value, "ETCD_ODD") == 0;
    assert_true(seen);
    struct cluster_list list;
    const char *why = "";
    assert_true(
        err_ok(cluster_list_parse(&at.config.arena, at.config.initial_cluster, &list, &why)));
    assert_int_equal(list.count, 3);
    assert_true(err_ok(cluster_list_check(&at.config.arena, &list, &at.config, true, &why)));
    config_done(&at.config);
}

static void test_flag_and_variable_clash(void **state)
{
    static char *const environment[] = {"ETCD_NAME=x", NULL};
    struct attempt at;
    load(&at, ARGS("--name", "y"), environment);
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_string_equal(at.config.name, "y");
    assert_non_null(strstr(at.config.notices[0].value, "ETCD_NAME is overruled"));
    config_done(&at.config);
    load(&at, ARGS("--trusted-ca-file="), ARGS("ETCD_TRUSTED_CA_FILE=a"));
    assert_int_equal(at.outcome, CONFIG_REFUSED);
    config_done(&at.config);
    load(&at, ARGS("--name", "x"), environment);
    assert_int_equal(at.outcome, CONFIG_GO);
    config_done(&at.config);
}

static void test_values_that_older_releases_ran_with(void **state)
{
    struct attempt at;
    load(&at, ARGS("--auto-compaction-mode=", "--advertise-client-urls=http://:2379"),
         ARGS("ETCD_AUTO_COMPACTION_RETENTION=1", "ETCD_SNAPSHOT_COUNT=0xffffffffffffffff"));
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_string_equal(at.config.auto_compaction_retention, "0");
    assert_int_equal(at.config.snapshot_count, UINT32_MAX);
    config_done(&at.config);
}

static void test_cluster_mismatches(void **state)
{
    static const struct {
        const char *name, *cluster, *reason;
    } rows[] = {
        {"c", "a=http://h:1,b=http://h:2",
         "couldn't find local name \"c\" in the initial cluster configuration (--name is to be one "
         "of a, b)"},
        {"a", "a=http://h:1,b=http://h:1",
         "initial cluster a=http://h:1,b=http://h:1 has duplicate url"},
        {"a", "a=http://h:9,b=http://h:2",
         "--initial-cluster has a=http://h:9 but missing from "
         "--initial-advertise-peer-urls=http://h:1 (resolved urls: \"http://h:1\" != "
         "\"http://h:9\")"},
        {"a", "a", "--initial-cluster: \"a\" is not of the form NAME=URL"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct attempt at;
        load(&at,
             ARGS("--name", (char *)rows[i].name, "--initial-advertise-peer-urls", "http://h:1",
                  "--initial-cluster", (char *)rows[i].cluster),
             no_environment);
        assert_int_equal(at.outcome, CONFIG_GO);
        struct cluster_list list;
        const char *why = "";
        err e = cluster_list_parse(&at.config.arena, at.config.initial_cluster, &list, &why);
        if (err_ok(e))
            e = cluster_list_check(&at.config.arena, &list, &at.config, true, &why);
        assert_false(err_ok(e));
        assert_string_equal(why, rows[i].reason);
        config_done(&at.config);
    }
}

static void load_file(struct attempt *at, const char *text, char *path)
{
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    assert_int_equal(close(fd), 0);
    load(at, ARGS("--config-file", path, "--name", "overruled"), no_environment);
    assert_int_equal(unlink(path), 0);
}

/* Returns the reason of the refusal, or "". */
static const char *load_text(struct attempt *at, const char *text)
{
    char path[] = "/tmp/coracle-config-XXXXXX";
    load_file(at, text, path);
    return at->outcome == CONFIG_GO ? "" : at->reason;
}

static bool has_notice(const struct config *config, const char *words, const char *value)
{
    for (unsigned i = 0; i < config->notice_count; i++)
        if (strstr(config->notices[i].msg, words) && strstr(config->notices[i].value, value))
            return true;
    return false;
}

static void older_settings_are_taken_or_named(void **state)
{
    struct attempt at;
    load(&at,
         ARGS("--debug", "--proxy", "off", "--logger=capnslog", "--discovery-fallback=proxy",
              "--experimental-enable-lease-checkpoint", "--experimental-initial-corrupt-check",
              "--feature-gates=InitialCorruptCheck=false", "--proxy-dial-timeout=1000",
              "--experimental-watch-progress-notify-interval", "5s",
              "--experimental-max-learners=2"),
         ARGS("ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true", "ETCD_MAX_LEARNERS=3",
              "ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST=1", "ETCD_LOG_OUTPUT=stdout"));
    assert_string_equal(at.reason, "");
    assert_int_equal(at.config.log.level, LOG_DEBUG);
    assert_string_equal(at.config.log.names[0], "stdout");
    assert_int_equal(at.config.watch_progress_ns, 5000000000);
    assert_int_equal(at.config.max_learners, 3);
    assert_true(at.config.peer_skip_san && at.config.feature_gates.on[GATE_LeaseCheckpointPersist]);
    assert_false(at.config.feature_gates.on[GATE_InitialCorruptCheck]);
    assert_true(has_notice(&at.config, "overruled by --max-learners", "experimental-max-learners"));
    assert_true(has_notice(&at.config, "has no effect", "proxy-dial-timeout"));
    config_done(&at.config);
    load(&at, ARGS("--name=a"), ARGS("ETCD_PROXY=http://proxy:3128"));
    assert_true(at.outcome == CONFIG_GO && has_notice(&at.config, "has no effect", "proxy:3128"));
    config_done(&at.config);
    assert_non_null(strstr(load_text(&at, "proxy: 'on'"), "use `etcd gateway start`"));
    config_done(&at.config);
    assert_non_null(strstr(load_text(&at, "experimental-enable-v2v3: /v2"), "--enable-v2"));
    config_done(&at.config);
    assert_string_equal(load_text(&at,
                                  "proxy: 'off'\ndiscovery:\ndebug: false\nlog-output: [stderr]\n"
                                  "auto-compaction-mode: ''\n"),
                        "");
    assert_string_equal(at.config.log.names[0], "stderr");
    config_done(&at.config);
}

static void doubled_slashes_are_no_remark(void **state)
{
    struct attempt at;
    load(&at, (char *const[]){NULL},
         ARGS("ETCD_LISTEN_METRICS_URLS=unix:///run/a,UNIX:/run//b%20c", "ETCD_DATA_DIR=var//etcd",
              "ETCD_INITIAL_CLUSTER_TOKEN=q1Zr//8kQx"));
    assert_string_equal(at.reason, "");
    assert_string_equal(at.config.listen_metrics_urls.items[0].host, "/run/a");
    assert_string_equal(at.config.listen_metrics_urls.items[1].host, "/run//b c");
    assert_string_equal(at.config.initial_cluster_token, "q1Zr//8kQx");
    config_done(&at.config);
}

static void empty_texts_in_a_file_keep_the_defaults(void **state)
{
    struct attempt at;
    assert_string_equal(load_text(&at,
                                  "listen-client-urls: http://127.0.0.1:1\nlisten-peer-urls: ''\n"
                                  "initial-cluster-state: ''\nauto-compaction-retention: ''\n"
                                  "host-whitelist: ''\n"),
                        "");
    assert_string_equal(at.config.advertise_client_urls.items[0].text, "http://localhost:2379");
    assert_string_equal(at.config.listen_peer_urls.items[0].text, "http://localhost:2380");
    assert_string_equal(at.config.auto_compaction_retention, "0");
    assert_string_equal(at.config.host_whitelist.items[0], "*");
    config_done(&at.config);
}

static void test_guards_under_other_names(void **state)
{
    struct attempt at;
    assert_string_equal(
        load_text(&at,
                  "x-shared: &shared {trusted-ca-file: ca, allowed-hostname: [null]}\n"
                  "client-transport-security: {<<: *shared, ca-file: ca, unheard-of: false}\n"
                  "peer-transport-security: {client-cert-auth: false, peer-client-cert-auth: yes,\n"
                  "                          peer-auto-tls: true, log-level: debug}\n"
                  "peer-crl-file: crl\n"
                  "peerTLSinfo: {AllowedCNs: ['a,b', c], ServerName: s, LocalAddr: '::1',\n"
                  "              InsecureSkipVerify: true, SkipClientSANVerify: true}\n"),
        "");
    assert_string_equal(at.config.trusted_ca_file, "ca");
    assert_int_equal(at.config.client_allowed_hostname.count, 1);
    assert_true(at.config.peer_client_cert_auth && at.config.peer_tls_info.skip_verify);
    assert_false(at.config.peer_skip_san); /* etcd overwrites it */
    assert_string_equal(at.config.peer_crl_file, "crl");
    assert_int_equal(at.config.peer_allowed_cn.count, 2);
    assert_string_equal(at.config.peer_allowed_cn.items[0], "a,b");
    assert_string_equal(at.config.peer_tls_info.server_name, "s");
    assert_string_equal(at.config.peer_tls_info.local_address, "::1");
    config_done(&at.config);
}

static void test_guards_are_not_ignored(void **state)
{
    static const char *const cases[][2] = {
        {"client-transport-security: {alowed-cn: [a]}", "no such setting"},
        {"peer-transport-security: {client-crl-file: crl}", "no such setting"},
        {"security: {client-cert-auth: true}", "no such setting"},
        {"allowed-cn: [a]", "no such setting"},
        {"ListenClientUrls: [{Scheme: https}]", "no such setting"},
        {"HostWhitelist: {a: {}}", "not a mapping"},
        {"client-transport-security: [{client-cert-auth: true}]", "a mapping is expected"},
        {"client-transport-security: {allowed-cn: 'Acme, Inc'}", "one name or several"},
        {"client-crl-file: a\nClientTLSInfo: {CRLFile: b}", "a different value"},
        {"ClientTLSInfo: {CipherSuites: [1]}", "numbers of known cipher suites"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct attempt at;
        if (!strstr(load_text(&at, cases[i][0]), cases[i][1]))
            fail_msg("%s: \"%s\"", cases[i][0], at.reason);
        config_done(&at.config);
    }
    struct attempt at;
    load(&at, ARGS("--config-file=/dev/null"), ARGS("ETCD_CLIENT_CERT_AUTH=false", "ETCD_CORS=*"));
    assert_int_equal(at.outcome, CONFIG_GO);
    config_done(&at.config);
    load(&at, ARGS("--config-file=/dev/null"), ARGS("ETCD_CLIENT_CERT_AUTH=true"));
    assert_non_null(strstr(at.reason, "ETCD_CLIENT_CERT_AUTH would be ignored"));
    config_done(&at.config);
    char path[] = "/tmp/coracle-config-XXXXXX";
    int fd = mkstemp(path);
    assert_true(dprintf(fd, "client-transport-security: {trusted-ca-file: ca}") > 0);
    load(&at, ARGS("--config-file", path), ARGS("ETCD_CLIENT_CERT_AUTH=true"));
    assert_int_equal(close(fd) | unlink(path), 0);
    assert_string_equal(at.reason, "");
    config_done(&at.config);
}

static void only_void_guards_stop_the_start(void **state)
{
    static const struct {
        char *args[3], *environment[3];
        bool starts;
    } cases[] = {
        {{"--config-file=/dev/null", "--strict-guards=false"}, {"ETCD_CLIENT_CERT_AUTH=1"}, true},
        {{"--config-file=/dev/null"}, {"ETCD_CLIENT_CERT_AUTH=1", "ETCD_STRICT_GUARDS=off"}, false},
        {{"--config-file=/dev/null", "--strict-guards"},
         {"ETCD_CLIENT_CERT_AUTH=1", "ETCD_STRICT_GUARDS=false"},
         false},
        {{"--config-file=/dev/null"}, {"ETCD_CRL_FILE=a"}, false},
        {{0}, {"ETCD_CLIENT_TRUSTED_CA_FILE=a"}, false},
        {{0}, {"ETCD_CLIENT_TRUSTED_CA_FILE="}, true},
        {{0}, {"ETCD_CLIENT_TRUSTED_CA_FILE=a", "ETCD_CA_FILE=a"}, true},
        {{0}, {"ETCD_PEER_CERT_AUTH=yes"}, false},
        {{0}, {"ETCD_PEER_CERT_AUTH=false"}, true},
        {{"--peer-trusted-ca-file=a"}, {"ETCD_PEER_CERT_AUTH=true"}, true},
        {{"--peer-client-cert-auth=false"}, {"ETCD_PEER_CERT_AUTH=true"}, true},
        {{0}, {"ETCD_CA_CERT_FILE=a", "ETCD_SERVICE_HOST=a"}, true},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct attempt at;
        load(&at, cases[i].args, cases[i].environment);
        if ((at.outcome == CONFIG_GO) != cases[i].starts)
            fail_msg("case %zu: \"%s\"", i, at.reason);
        config_done(&at.config);
    }
}

static void idle_guards_are_reported_and_change_nothing(void **state)
{
    struct attempt at;
    assert_string_equal(
        load_text(&at,
                  "strict-guards: false\nclient-crl-file: a\nClientTLSInfo: {CRLFile: "
                  "b}\npeer-ca-file: ca\n"
                  "peer-cert-allowed-cn: [c]\npeer-transport-security: {allowed-cn: [d, e]}"),
        "");
    assert_int_equal(at.config.idle_guards.count, 3);
    assert_string_equal(at.config.client_crl_file, "b");
    assert_string_equal(at.config.peer_trusted_ca_file, "");
    assert_string_equal(at.config.peer_allowed_cn.items[1], "e");
    config_done(&at.config);
    assert_non_null(
        strstr(load_text(&at, "ListenClientUrls: [{Scheme: https}]"), "no such setting"));
    config_done(&at.config);
}

static void the_ca_files_of_3_3_are_never_dropped(void **state)
{
    struct attempt at;
    load(&at, ARGS("--trusted-ca-file="), ARGS("ETCD_CA_FILE=a", "ETCD_PEER_CA_FILE=b"));
    assert_string_equal(at.config.trusted_ca_file, "a");
    assert_string_equal(at.config.peer_trusted_ca_file, "b");
    config_done(&at.config);
    load(&at, ARGS("--config-file=/dev/null", "--ca-file=a"), no_environment);
    assert_non_null(strstr(at.reason, "--ca-file would be ignored"));
    config_done(&at.config);
    load(&at, ARGS("--config-file=/dev/null"),
         ARGS("ETCD_PEER_CA_FILE=a", "ETCD_STRICT_GUARDS=false"));
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_non_null(strstr(at.config.idle_guards.reasons[0], "ETCD_PEER_CA_FILE would be ignored"));
    config_done(&at.config);
    load(&at, ARGS("--name=a"), ARGS("ETCD_CA_FILE=a\r"));
    assert_int_equal(at.outcome, CONFIG_REFUSED);
    config_done(&at.config);
}

static void test_file(void **state)
{
    char path[] = "/tmp/coracle-config-XXXXXX";
    struct attempt at;
    load_file(&at,
              "name: m1\ndata-dir: /x\nelection-timeout: 2000\nlog-outputs: [stderr, /tmp/l]\n"
              "warning-apply-duration: 5000000\nsocket-options:\n  reuse-port: true\n"
              "unheard-of: 3\nlisten-peer-urls: http://127.0.0.1:1,http://127.0.0.1:2\n",
              path);
    assert_string_equal(at.reason, "");
    assert_int_equal(at.outcome, CONFIG_GO);
    assert_string_equal(at.config.name, "m1");
    assert_int_equal(at.config.election_timeout_ms, 2000);
    assert_int_equal(at.config.log_outputs.count, 2);
    assert_int_equal(at.config.warning_apply_ns, 5000000);
    assert_true(at.config.socket_reuse_port);
    assert_int_equal(at.config.listen_peer_urls.count, 2);
    assert_string_equal(at.config.notices[0].value, "unheard-of");
    config_done(&at.config);
}

static void test_file_json_and_bad(void **state)
{
    static const struct {
        const char *text;
        enum config_outcome outcome;
    } rows[] = {
        {"{\"name\": \"j\", \"pre-vote\": false}", CONFIG_GO},
        {"", CONFIG_GO},
        {"[1, 2]", CONFIG_REFUSED},
        {"name: [a, {b: c}]", CONFIG_REFUSED},
        {"a: &x {}\nb: *x\n", CONFIG_GO},
        {"<<: &x {<<: *x}\n", CONFIG_REFUSED},
        {"quota-backend-bytes: 1.5", CONFIG_REFUSED},
        {"pre-vote: 'no'", CONFIG_REFUSED},
        {"name\xc2\xa0: m1", CONFIG_REFUSED},
        {"name: \xe2\x80\x9cm1\xe2\x80\x9d", CONFIG_REFUSED},
        {"\tname: m1", CONFIG_REFUSED},
        {"name: \"unterminated\n", CONFIG_REFUSED},
        {"listen-peer-urls: gopher://x", CONFIG_PLAIN},
        {"pre-vote: perhaps", CONFIG_REFUSED},
        {"a: {b: {c: {d: {e: {f: {g: {h: {i: {j: 1}}}}}}}}}", CONFIG_GO},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char path[] = "/tmp/coracle-config-XXXXXX";
        struct attempt at;
        load_file(&at, rows[i].text, path);
        if (at.outcome != rows[i].outcome)
            fail_msg("row %zu: %s", i, at.reason);
        config_done(&at.config);
    }
}

/* As Go's YAML types words without quotes; NULL: the default stays. */
static void test_file_words(void **state)
{
    static const struct {
        const char *text;
        const char *name, *wal_dir;
        int64_t quota;
        bool pre_vote;
    } rows[] = {
        {"quota-backend-bytes: 8_589_934_592", "default", "", 8589934592, true},
        {"quota-backend-bytes: 8.589934592e+09", "default", "", 8589934592, true},
        {"quota-backend-bytes: 1e2", "default", "", 100, true},
        {"quota-backend-bytes: 0x10", "default", "", 16, true},
        {"quota-backend-bytes:", "default", "", 0, true},
        {"quota-backend-bytes: -5", "default", "", -5, true},
        {"pre-vote: no", "default", "", 0, false},
        {"pre-vote: Off", "default", "", 0, false},
        {"pre-vote: on", "default", "", 0, true},
        {"pre-vote: ~", "default", "", 0, true},
        {"pre-vote: False", "default", "", 0, false},
        {"wal-dir: null", "default", "", 0, true},
        {"wal-dir: ~", "default", "", 0, true},
        {"wal-dir: 'null'", "default", "null", 0, true},
        {"NAME: m1\r\nWal-Dir: w\r\n", "m1", "w", 0, true},
        {"x: &x m1\nname: *x", "m1", "", 0, true},
        {"x: &x {name: m1, wal-dir: w}\nname: m2\n<<: *x", "m2", "w", 0, true},
        {"<<: [{name: m1}, {name: m2, wal-dir: w}]", "m1", "w", 0, true},
        {"<<: {name: m1}\nname:", "default", "", 0, true},
        {"name: m1\nname: m2", "m2", "", 0, true},
        {"name: m1\n---\nname: m2", "m1", "", 0, true},
        {"\xef\xbb\xbfname: m1", "m1", "", 0, true},
        {"name: m1 # a remark", "m1", "", 0, true},
        {"name: [~, m1, ~]", "m1", "", 0, true},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char path[] = "/tmp/coracle-config-XXXXXX";
        struct attempt at;
        load_file(&at, rows[i].text, path);
        if (at.outcome != CONFIG_GO)
            fail_msg("%s: %s", rows[i].text, at.reason);
        assert_string_equal(at.config.name, rows[i].name);
        assert_string_equal(at.config.wal_dir, rows[i].wal_dir);
        assert_int_equal(at.config.quota_backend_bytes, rows[i].quota);
        assert_int_equal(at.config.pre_vote, rows[i].pre_vote);
        config_done(&at.config);
    }
}

/* The line names the file, the place and the setting. */
static void test_file_names_the_place(void **state)
{
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"name: m1\n\nheartbeat-interval: fast\n", "heartbeat-interval: parse error"},
        {"name: m1\n\ndata-dir: {DIR}\n", "data-dir: a value is expected"},
        {"name: m1\n\ndata-dir:\xc2\xa0/x\n\nwal-dir: w\n", "could not find expected ':'"},
        {"name: m1\n\ndata-dir: \x93/x\x94\n", "UTF-8"}, /* quotes of Windows-1252 */
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char path[] = "/tmp/coracle-config-XXXXXX";
        struct attempt at;
        load_file(&at, rows[i].text, path);
        assert_int_equal(at.outcome, CONFIG_REFUSED);
        assert_non_null(strstr(at.reason, rows[i].why));
        assert_non_null(strstr(at.reason, path));
        assert_non_null(strstr(at.reason, "line 3"));
        config_done(&at.config);
    }
}

/* Files for the environment, as other systems, editors and web pages leave them. Each of these made
 * a new, empty member under another name, or in another directory. */
static void test_odd_variables(void **state)
{
    static const struct {
        char *pair;
        const char *name;
    } rows[] = {
        {"ETCD_NAME=m1\r", "ETCD_NAME"},
        {"ETCD_DATA_DIR=/var/lib/etcd ", "ETCD_DATA_DIR"},
        {"ETCD_DATA_DIR=\xe2\x80\x9c/var/lib/etcd\xe2\x80\x9d", "ETCD_DATA_DIR"},
        {"ETCD_INITIAL_CLUSTER_TOKEN=t\xc2\xa0", "ETCD_INITIAL_CLUSTER_TOKEN"},
        {"\xef\xbb\xbf"
         "ETCD_NAME=m1",
         "ETCD_NAME"},
        {"ETCD_NAME\xc2\xa0=m1", "ETCD_NAME"},
        {"export ETCD_DATA_DIR=/x", "ETCD_DATA_DIR"},
        {" ETCD_WAL_DIR=/x", "ETCD_WAL_DIR"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct attempt at;
        load(&at, (char *const[]){NULL}, (char *const[]){rows[i].pair, NULL});
        assert_int_equal(at.outcome, CONFIG_REFUSED);
        if (!strstr(at.reason, rows[i].name))
            fail_msg("%s: %s", rows[i].pair, at.reason);
        config_done(&at.config);
    }
}

static void test_blanks_in_the_cluster(void **state)
{
    static char *const environment[] = {
        "ETCD_INITIAL_CLUSTER= a=http://h:1, b = http://h:2 ,\tc=http://h:3, ", "MY_ETCD_NAME=x",
        "ETCD_NAME=a", NULL};
    struct attempt at;
    load(&at, (char *const[]){NULL}, environment);
    assert_string_equal(at.reason, "");
    assert_string_equal(at.config.initial_cluster, "a=http://h:1,b=http://h:2,c=http://h:3");
    config_done(&at.config);
}

static void test_usage_names_every_flag(void **state)
{
    struct buf text;
    buf_init(&text, 1 << 16);
    config_usage(&text);
    assert_true(err_ok(buf_append(&text, bytes_of("", 1))));
#define X(kind, field, flag, default_text, yaml, standing, help) \
    assert_non_null(strstr((const char *)text.data, "--" flag " "));
#include "config/config_table.h"
#undef X
    buf_done(&text);
}

static void retentions_are_read_as_etcd_reads_them(void **ctx)
{
    (void)ctx;
    static const struct {
        char *mode, *retention;
        int64_t period_ns, revisions;
        const char *reason;
    } rows[] = {
        {"periodic", "0", 0, 0, NULL},
        {"periodic", "12", 12 * 3600000000000, 0, NULL},
        {"periodic", "+1", 3600000000000, 0, NULL},
        {"periodic", "90m", 3600000000000 + 1800000000000, 0, NULL},
        {"periodic", "5s", 5000000000, 0, NULL},
        {"revision", "1000", 0, 1000, NULL},
        {"revision", "0", 0, 0, NULL},
        {"revision", "2us", 0, 2000, NULL},
        {"periodic", "abc", 0, 0,
         "error parsing CompactionRetention: time: invalid duration \"abc\""},
        {"periodic", "-1", 0, 0,
         "error parsing CompactionRetention: time: invalid duration \"-1\""},
        {"periodic", "-1h", 0, 0,
         "error parsing CompactionRetention: time: invalid duration \"-1h\""},
        {"periodic", "9999999", 0, 0,
         "error parsing CompactionRetention: time: invalid duration \"9999999\""},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char *const args[] = {"--auto-compaction-mode", rows[i].mode, "--auto-compaction-retention",
                              rows[i].retention, NULL};
        struct attempt at;
        int64_t period_ns = -1, revisions = -1;
        const char *reason = NULL;
        load(&at, args, no_environment);
        assert_int_equal(at.outcome, CONFIG_GO);
        err e = config_compaction(&at.config, &at.config.arena, &period_ns, &revisions, &reason);
        assert_int_equal(err_ok(e), rows[i].reason == NULL);
        if (rows[i].reason) {
            assert_string_equal(reason, rows[i].reason);
        } else {
            assert_int_equal(period_ns, rows[i].period_ns);
            assert_int_equal(revisions, rows[i].revisions);
        }
        config_done(&at.config);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_corrupt_check_time),
        cmocka_unit_test(test_forms_of_flags),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_environment),
        cmocka_unit_test(test_flag_and_variable_clash),
        cmocka_unit_test(test_values_that_older_releases_ran_with),
        cmocka_unit_test(test_cluster_mismatches),
        cmocka_unit_test(only_void_guards_stop_the_start),
        cmocka_unit_test(idle_guards_are_reported_and_change_nothing),
        cmocka_unit_test(the_ca_files_of_3_3_are_never_dropped),
        cmocka_unit_test(test_file),
        cmocka_unit_test(older_settings_are_taken_or_named),
        cmocka_unit_test(doubled_slashes_are_no_remark),
        cmocka_unit_test(empty_texts_in_a_file_keep_the_defaults),
        cmocka_unit_test(test_guards_under_other_names),
        cmocka_unit_test(test_guards_are_not_ignored),
        cmocka_unit_test(test_file_json_and_bad),
        cmocka_unit_test(test_file_words),
        cmocka_unit_test(test_file_names_the_place),
        cmocka_unit_test(test_odd_variables),
        cmocka_unit_test(test_blanks_in_the_cluster),
        cmocka_unit_test(test_usage_names_every_flag),
        cmocka_unit_test(retentions_are_read_as_etcd_reads_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
