/* Each rule of the doctor, on a sound cluster of three with one thing changed. */
#include "base/units.h"
#include "doctor/check.h"

#include <fnmatch.h>
#include <linux/magic.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define COUNT 3
#define GIB   (INT64_C(1) << 30)
#define DAY_S INT64_C(86400)

#define OUTCOME(name) DOCTORPB__OUTCOME__##name

static struct arena arena;
static Doctorpb__Chart *m[COUNT + 1]; /* m[1] is etcd1; m[0] is etcdctl. NULL: not heard of */
static struct host_facts *host;

static char *url_of(unsigned number, unsigned port)
{
    return arena_printf(&arena, "http://10.0.0.%u:%u", number, port);
}

static void set(Doctorpb__Chart *report, char *flag, char *value)
{
    Doctorpb__Setting *setting = NULL;
    for (size_t i = 0; i < report->n_settings; i++)
        if (strcmp(report->settings[i]->flag, flag) == 0)
            setting = report->settings[i];
    if (!setting)
        REPORT_ADD(&arena, report, settings, setting = REPORT_NEW(&arena, Setting, setting));
    setting->flag = flag;
    setting->value = value;
}

static Doctorpb__Link *add_link(Doctorpb__Chart *report, unsigned to, unsigned port)
{
    Doctorpb__Link *link = REPORT_NEW(&arena, Link, link);
    link->url = url_of(to, port);
    link->is_peer = port != 2379;
    link->name = arena_printf(&arena, "etcd%u", to);
    link->member_id = to;
    REPORT_ADD(&arena, report, links, link);
    return link;
}

static void add_member(Doctorpb__Chart *report, unsigned number)
{
    Doctorpb__Member *member = REPORT_NEW(&arena, Member, member);
    member->id = number;
    member->name = arena_printf(&arena, "etcd%u", number);
    REPORT_ADD(&arena, member, peer_urls, url_of(number, 2380));
    REPORT_ADD(&arena, member, client_urls, url_of(number, 2379));
    REPORT_ADD(&arena, report, members, member);
}

static Doctorpb__Chart *sound_member(unsigned number)
{
    Doctorpb__Chart *report = REPORT_NEW(&arena, Chart, chart);
    report->name = arena_printf(&arena, "etcd%u", number);
    report->member_id = number;
    report->cluster_id = 7;
    report->version = "3.7.1";
    report->initial_cluster = "the list";
    report->token_fingerprint = "01";
    report->has_data = report->is_examined = true;
    report->quota_bytes = 2 * GIB;
    REPORT_ADD(&arena, report, peer_urls, url_of(number, 2380));
    REPORT_ADD(&arena, report, listen_peer_urls, url_of(number, 2380));
    REPORT_ADD(&arena, report, client_urls, url_of(number, 2379));
    REPORT_ADD(&arena, report, listen_client_urls, "http://0.0.0.0:2379");
    set(report, "election-timeout", "1000");
    set(report, "auth-token", "simple");
    for (unsigned other = 1; other <= COUNT; other++) {
        add_member(report, other);
        (void)add_link(report, other, 2380);
        (void)add_link(report, other, 2379);
    }
    REPORT_ADD(&arena, report, disks, REPORT_NEW(&arena, Disk, disk));
    *report->disks[0] =
        (Doctorpb__Disk){report->disks[0]->base, "data-dir", EXT4_SUPER_MAGIC, 9 * GIB};
    report->syncs = REPORT_NEW(&arena, Syncs, syncs);
    report->syncs->count = 1000;
    report->syncs->slow_ms = 16;
    return report;
}

static int set_up(void **state)
{
    arena_init(&arena, 4096);
    host = NULL;
    m[0] = REPORT_NEW(&arena, Chart, chart);
    m[0]->kind = DOCTORPB__KIND__CLIENT;
    m[0]->name = "etcdctl";
    m[0]->is_examined = true;
    for (unsigned number = 1; number <= COUNT; number++) {
        m[number] = sound_member(number);
        (void)add_link(m[0], number, 2379);
    }
    return 0;
}

static int tear_down(void **state)
{
    arena_done(&arena);
    return 0;
}

static void start_over(void)
{
    (void)tear_down(NULL);
    (void)set_up(NULL);
}

/* As `etcd doctor` on etcd1. */
static void sit_on_host(void)
{
    m[0] = NULL;
    host = ARENA_NEW(&arena, struct host_facts);
    *host = (struct host_facts){.name = "etcd1",
                                .source = "etcd.conf",
                                .user = "etcd",
                                .planned = sound_member(1),
                                .running = m[1],
                                .clock = HOST_CLOCK_SYNCHRONISED};
}

static void make_stand_in(Doctorpb__Chart *report)
{
    report->kind = DOCTORPB__KIND__STAND_IN;
    report->has_data = false;
}

static Doctorpb__Link *link_of(unsigned from, unsigned to, unsigned port)
{
    for (size_t i = 0; i < m[from]->n_links; i++)
        if (strcmp(m[from]->links[i]->url, url_of(to, port)) == 0)
            return m[from]->links[i];
    fail();
    return NULL;
}

static void fail_all_links(unsigned to, unsigned port, Doctorpb__Outcome outcome)
{
    for (unsigned from = port == 2379 ? 0 : 1; from <= COUNT; from++)
        if (m[from])
            link_of(from, to, port)->outcome = outcome;
}

/* The lines that are not `ok`, each as "LEVEL RULE: SUBJECT  TEXT. REMEDY". */
static const char *verdict(void)
{
    static const char *const levels[] = {"ok", "unknown", "warn", "fail"};
    struct reports reports = {0};
    struct findings findings = {.arena = &arena};
    const char *text = "";
    for (unsigned i = 0; i <= COUNT; i++)
        if (m[i])
            assert_non_null(reports_add(&reports, m[i]));
    doctor_check(&reports, host, &findings);
    for (size_t i = 0; i < findings.count; i++) {
        const struct finding *f = findings.items[i];
        if (f->level != FINDING_OK)
            text = arena_printf(&arena, "%s%s %s: %s  %s. %s\n", text, levels[f->level], f->rule,
                                f->subject, f->text, f->remedy);
    }
    return text;
}

/* The verdict has exactly these lines. A `*` stands for any text. */
static void expect_at(const char *pattern, int line)
{
    const char *text = verdict();
    size_t lines = 0;
    for (const char *at = text; *at; at++)
        lines += *at == '\n';
    for (const char *at = pattern; *at; at++)
        lines -= *at == '\n';
    if (lines != 0 || fnmatch(pattern, text, 0) != 0)
        fail_msg("line %d expects\n%sand the doctor says\n%s", line, pattern, text);
}
#define EXPECT(pattern) expect_at((pattern), __LINE__)

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

static void a_sound_cluster_has_no_finding(void **state)
{
    EXPECT("");
    sit_on_host();
    EXPECT("");
    for (unsigned i = 1; i <= COUNT; i++)
        make_stand_in(m[i]);
    host->planned = m[1];
    host->running = NULL;
    EXPECT("");
}

static void nothing_known_is_not_ok(void **state)
{
    m[1] = m[2] = m[3] = NULL;
    m[0]->n_links = 0;
    EXPECT(
        "unknown settings: *\nunknown ports: *\nunknown agreement: *\nunknown clocks: *\n"
        "unknown disk: *\nunknown upkeep: *\n");
}

static void the_checks_of_a_start_are_reported(void **state)
{
    sit_on_host();
    host->start.arena = &arena;
    findings_add(&host->start,
                 (struct finding){FINDING_FAIL, "start", "etcd1", "no", "Correct it."});
    host->uncertified_url = "https://a:2379";
    host->uninvited = "etcd9";
    EXPECT(
        "fail start: etcd1  no. Correct it.\n"
        "warn uninvited: *etcd9*\nwarn certificate-name: *https://a:2379*\n");
}

static void a_changed_file_needs_a_restart(void **state)
{
    sit_on_host();
    for (unsigned i = 1; i <= COUNT; i++)
        set(m[i], "election-timeout", "900");
    EXPECT("warn restart: etcd1  runs with --election-timeout 900, and the settings say 1000*\n");
}

static void advertised_urls_must_leave_the_host(void **state)
{
    m[2]->client_urls[0] = "http://0.0.0.0:2379";
    EXPECT("warn advertised: etcd2  tells clients to dial http://0.0.0.0:2379*\n");
    REPORT_ADD(&arena, m[2], client_urls, url_of(2, 2379));
    EXPECT("");
    m[3]->peer_urls[0] = m[3]->listen_peer_urls[0] = "http://localhost:2380";
    EXPECT("fail advertised: etcd3  tells members*\n");
}

static void risky_flags_are_named(void **state)
{
    m[1]->skips_syncs = m[2]->forces_new_cluster = true;
    EXPECT("warn no-fsync: etcd1 *\nwarn force-new-cluster: etcd2 *\n");
}

static void lost_large_packets_are_blamed_on_the_odd_host(void **state)
{
    link_of(1, 2, 2380)->outcome = link_of(1, 3, 2380)->outcome = OUTCOME(MUTE);
    EXPECT(
        "fail mute: *MTU of etcd1 and its network.\nfail mute: *MTU of etcd1 and its network.\n");
    sit_on_host();
    m[0] = m[2] = m[3] = NULL;
    EXPECT("fail mute: *MTU of etcd1 *\nfail mute: *MTU of etcd1 *\nunknown unheard: *\n");
}

static void the_doctor_does_not_refer_to_itself(void **state)
{
    sit_on_host();
    fail_all_links(1, 2380, OUTCOME(MUTE));
    m[1]->is_examined = m[2]->is_examined = false;
    EXPECT(
        "unknown untried: etcd1 *on this host.\nfail mute: *on this host.\n"
        "unknown untried: etcd2 *Run `etcd doctor` on etcd2.\n");
}

static void voters_are_counted_without_learners(void **state)
{
    m[1]->members[2]->is_learner = true;
    EXPECT(
        "warn even-voters: cluster  2 voters*etcd3 is a learner. Run `etcdctl member promote "
        "3`*\n");
    start_over();
    m[1]->members[2]->name = "etcd2";
    EXPECT("warn same-name: etcd2  is the name of both 2 and 3*\n");
}

static void a_harmful_start_is_not_advised(void **state)
{
    Doctorpb__Chart *planned = sound_member(1);
    sit_on_host();
    host->planned = planned;
    planned->has_data = false;
    EXPECT("fail lost-data: etcd1  runs, and the settings name an empty*\n");
    planned->has_data = planned->forces_new_cluster = true;
    host->running = NULL;
    EXPECT("fail force-new-cluster: *from etcd2, etcd3*\nfail stopped: *before you start it.\n");
    m[2] = m[3] = NULL;
    EXPECT("fail stopped: *Start it*\nunknown unheard: *\n");
}

static void ways_around_a_guard_are_named(void **state)
{
    m[3]->has_users = true;
    EXPECT("warn open-peer-port: etcd3 *:2380*\n");
    for (unsigned i = 1; i <= COUNT; i++) {
        m[i]->listen_client_urls[0] = m[i]->listen_peer_urls[0] = "https://0.0.0.0:1";
        m[i]->client_access = REPORT_NEW(&arena, Access, access);
        m[i]->peer_access = REPORT_NEW(&arena, Access, access);
        m[i]->client_access->demands_certificate = m[i]->peer_access->demands_certificate = true;
        m[i]->client_access->authorities = m[i]->peer_access->authorities = 1;
    }
    EXPECT("warn open-peer-port: etcd3 *a client's certificate*\n");
    m[3]->has_users = false;
    REPORT_ADD(&arena, m[2], listen_client_urls, "http://127.0.0.1:2379");
    m[1]->peer_access = NULL; /* an earlier release */
    EXPECT("");
    m[2]->listen_client_urls[1] = "http://[::]:2379";
    m[3]->client_access->demands_certificate = false;
    m[3]->peer_access->allowed_names = 1;
    EXPECT(
        "fail open-port: etcd2 *http:*\nfail open-port: etcd3 *https:*\nwarn trust: etcd3 "
        "*names*\n");
}

/* ── Ports ──────────────────────────────────────────────────────────────────────────────────── */

static void a_one_way_drop_names_its_direction(void **state)
{
    link_of(2, 3, 2380)->outcome = OUTCOME(SILENT);
    EXPECT(
        "fail silent: etcd2 → etcd3:2380  no answer in 2 s; it is open to etcd1; the way back "
        "works. Let etcd2 through*\n");
    link_of(1, 3, 2380)->outcome = OUTCOME(SILENT);
    EXPECT(
        "fail silent: etcd1, etcd2 → etcd3:2380  no answer in 2 s; the way back works. Open "
        "port 2380 on etcd3.\n");
    link_of(3, 2, 2380)->outcome = OUTCOME(SILENT);
    EXPECT(
        "fail silent: etcd1, etcd2 → etcd3:2380  no answer in 2 s. *\n"
        "fail silent: etcd3 → etcd2:2380  no answer in 2 s; it is open to etcd1. *\n");
}

static void each_outcome_has_its_remedy(void **state)
{
    static const struct {
        Doctorpb__Outcome outcome;
        char *detail;
        const char *pattern;
    } rows[] = {
        {OUTCOME(REFUSED), "", "fail refused: *Check the listen URLs of etcd3*\n"},
        {OUTCOME(NO_ROUTE), "", "fail no-route: *Open port 2380*\n"},
        {OUTCOME(NO_NAME), "", "fail no-name: */etc/hosts*\n"},
        {OUTCOME(TLS), "certificate is valid for a, not b", "fail tls: *Give etcd3 a cert*\n"},
        {OUTCOME(TLS), "signed by unknown authority", "fail tls: *one authority*\n"},
        {OUTCOME(TLS), "certificate has expired", "fail tls: *Renew*\n"},
        {OUTCOME(TLS), "certificate has expired (\"CN=our authority\")", "fail tls: *Renew*\n"},
        {OUTCOME(TLS), "expired certificate", "fail tls: *Renew*\n"},
        {OUTCOME(TLS), "unknown certificate authority", "fail tls: *one authority*\n"},
        {OUTCOME(TLS), "not valid for any names", "fail tls: *Give etcd3 a cert*\n"},
        {OUTCOME(TLS), "no peer TLS settings", "fail tls: *same scheme*\n"},
        {OUTCOME(TLS), "too many names and constraints", "fail tls: *security.md*\n"},
        {OUTCOME(TLS), "use http://", "fail tls: *same scheme*\n"},
        {OUTCOME(TLS), "else", "fail tls: *security.md*\n"},
        {OUTCOME(CLOSED), "", "fail closed: *https*\n"},
        {OUTCOME(MUTE), "", "fail mute: *frozen*\n"},
        {OUTCOME(STRANGER), "status 404", "fail stranger: *status 404*\n"},
        {OUTCOME(DENIED), "permission denied", "fail denied: *role root*\n"},
        {OUTCOME(STARTING), "", "fail starting: *\n"},
        {OUTCOME(UNTRIED), "no descriptor", "unknown untried: *no descriptor*\n"},
        {99, "", "unknown untried: *\n"}, /* of a later release */
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        fail_all_links(3, 2380, rows[i].outcome);
        link_of(1, 3, 2380)->detail = link_of(2, 3, 2380)->detail = rows[i].detail;
        EXPECT(rows[i].pattern);
    }
}

static void a_member_need_not_reach_itself(void **state)
{
    link_of(3, 3, 2380)->outcome = link_of(3, 3, 2379)->outcome = OUTCOME(SILENT);
    EXPECT("");
}

static void a_peer_of_join_is_named_once(void **state)
{
    Doctorpb__Link *link = add_link(m[1], 3, 2390);
    link->name = link->url;
    link->member_id = 0;
    link->outcome = OUTCOME(REFUSED);
    EXPECT("* refused: etcd1 → http://10.0.0.3:2390  connection refused*\n");
}

static void a_second_peer_url_is_a_spare(void **state)
{
    add_link(m[1], 3, 2390)->outcome = OUTCOME(REFUSED);
    EXPECT("warn refused: etcd1 → etcd3:2390 *\n");
}

static void a_client_port_fails_once_its_user_cannot_reach_it(void **state)
{
    link_of(0, 3, 2379)->outcome = OUTCOME(SILENT);
    EXPECT("warn silent: etcdctl → etcd3:2379 *open to etcd1, etcd2*\n");
    link_of(0, 3, 2379)->is_given = true;
    EXPECT("fail silent: *\n");
    link_of(0, 3, 2379)->is_given = false;
    fail_all_links(3, 2379, OUTCOME(SILENT));
    EXPECT("fail silent: etcd1, etcd2, etcdctl → etcd3:2379 *\n");
}

static void a_member_that_is_down_takes_one_line(void **state)
{
    m[3] = NULL;
    fail_all_links(3, 2380, OUTCOME(REFUSED));
    fail_all_links(3, 2379, OUTCOME(REFUSED));
    EXPECT(
        "fail refused: etcd1, etcd2 → etcd3:2380 *Start the member*\nunknown unheard: etcd3 *\n");
    m[1]->members[2]->name = "";
    EXPECT("fail refused: *`etcdctl member remove 3`*\nunknown unheard: 3 *\n");
}

static void nothing_listens_before_the_first_start(void **state)
{
    sit_on_host();
    make_stand_in(m[1]);
    *host = (struct host_facts){.name = "etcd1", .planned = m[1], .clock = host->clock};
    m[2] = m[3] = NULL;
    m[1]->n_links = 0;
    add_link(m[1], 2, 2380)->outcome = OUTCOME(REFUSED);
    EXPECT("unknown refused: *--wait*\nunknown unheard: etcd2, etcd3 *\n");
    host->has_waited = true;
    EXPECT("fail refused: *\nunknown unheard: *\n");
}

static void a_listener_counts_only_while_nobody_gets_through(void **state)
{
    static const struct {
        char *url;
        const char *pattern;
    } rows[] = {{"http://127.0.0.1:2380", "fail listener: etcd3 *loopback only*\nfail refused*\n"},
                {"http://10.0.0.3:2390", "fail listener: *no such port*\nfail refused*\n"},
                {"http://10.0.1.3:2380", "fail listener: *another address*\nfail refused*\n"},
                {"https://[::]:2380", "fail listener: *listens with TLS*\nfail refused*\n"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        m[3]->listen_peer_urls[0] = rows[i].url;
        fail_all_links(3, 2380, OUTCOME(OPEN)); /* through a relay */
        EXPECT("");
        fail_all_links(3, 2380, OUTCOME(REFUSED));
        EXPECT(rows[i].pattern);
    }
    start_over();
    m[0] = NULL;
    m[3]->listen_client_urls[0] = "https://10.0.0.3:2379";
    EXPECT("warn listener: *listens with TLS*\n");
}

static void addresses_must_lead_to_their_members(void **state)
{
    link_of(1, 3, 2380)->usurper = link_of(2, 3, 2380)->usurper = "etcd2";
    EXPECT("fail wrong-member: http://10.0.0.3:2380  should be etcd3*named etcd2*\n");
    start_over();
    m[3]->peer_urls[0] = m[3]->listen_peer_urls[0] = url_of(9, 2380);
    EXPECT(""); /* another name for the same address */
    fail_all_links(3, 2380, OUTCOME(NO_ROUTE));
    EXPECT("fail moved: etcd3 *member update 3*\nfail no-route: *\n");
}

static void the_own_member_should_run(void **state)
{
    sit_on_host();
    host->running = NULL;
    fail_all_links(1, 2380, OUTCOME(REFUSED));
    EXPECT("fail stopped: etcd1 *\n");
    fail_all_links(1, 2380, OUTCOME(OPEN));
    host->is_log_locked = true;
    EXPECT("");
    host->busy_port = "2379 is taken";
    EXPECT("fail port-in-use: etcd1  2379 is taken*\n");
}

/* ── Agreement ──────────────────────────────────────────────────────────────────────────────── */

static void settings_and_versions_are_compared(void **state)
{
    m[3]->version = "3.7.9";
    EXPECT("");
    set(m[2], "election-timeout", "5000");
    set(m[3], "auth-token", "jwt ES256 key 01");
    m[1]->quota_bytes = GIB;
    m[3]->version = "3.6.0-rc.1";
    EXPECT(
        "warn differs: --quota-backend-bytes  1073741824 on etcd1; *\n"
        "warn differs: --election-timeout  1000 on etcd1, etcd3; 5000 on etcd2, so *\n"
        "fail differs: --auth-token *\nwarn version: versions  3.7 on etcd1, etcd2; 3.6 on *\n");
}

static void another_cluster_id_is_explained(void **state)
{
    m[1]->initial_cluster = "a stale list"; /* which a member with data ignores */
    EXPECT("");
    m[1]->cluster_id = 8;
    EXPECT(
        "fail cluster-id: etcd1  belongs to another cluster than etcd2: --initial-cluster is a "
        "stale list*Do not wipe any member*\n");
    m[1]->is_leaderless = true;
    EXPECT("fail cluster-id: etcd1 *stale list*holds no data that you need*\nfail no-leader: *\n");
    m[1]->is_leaderless = false;
    m[1]->initial_cluster = m[2]->initial_cluster;
    EXPECT("fail cluster-id: *another first start*\n");
    m[1]->token_fingerprint = "02";
    EXPECT("fail cluster-id: *--initial-cluster-token differs*\n");
}

static void members_must_begin_with_the_same_data(void **state)
{
    m[1]->origin = "5-01";
    EXPECT(""); /* etcd does not say */
    m[2]->origin = m[3]->origin = "6-02";
    EXPECT("fail origin: etcd1  began with a snapshot of revision 5*Do not wipe any member*\n");
}

/* Each of the three is of one of two clusters, and has a leader or not. */
static void no_side_with_a_leader_is_discarded(void **state)
{
    for (unsigned bits = 0; bits < 1 << 2 * COUNT; bits++) {
        struct reports reports = {0};
        struct findings findings = {.arena = &arena};
        bool has_leader[2] = {false};
        for (unsigned i = 1; i <= COUNT; i++) {
            m[i]->cluster_id = 8 + (bits >> (2 * i - 2) & 1);
            m[i]->is_leaderless = bits >> (2 * i - 1) & 1;
            has_leader[m[i]->cluster_id - 8] |= !m[i]->is_leaderless;
            (void)reports_add(&reports, m[i]);
        }
        doctor_check(&reports, NULL, &findings);
        for (size_t i = 0; i < findings.count; i++) {
            const struct finding *finding = findings.items[i];
            if (finding->remedy && strstr(finding->remedy, "move its data"))
                assert_false(has_leader[m[finding->subject[4] - '0']->cluster_id - 8]);
        }
    }
}

static void the_newest_data_is_named_only_within_one_cluster(void **state)
{
    for (unsigned i = 1; i <= COUNT; i++) {
        m[i]->is_leaderless = true;
        m[i]->history = arena_printf(&arena, "0-0-0-1-2-%u-%u-0", 10 * i, i == 2 ? 3 : 2);
    }
    EXPECT("fail no-leader: *\n");
    m[2]->cluster_id = 8;
    EXPECT(
        "fail cluster-id: *\nunknown newest-data: *cannot be compared: *different clusters*\n"
        "fail no-leader: *\n");
}

static void what_is_not_reported_is_unknown(void **state)
{
    for (unsigned i = 1; i <= COUNT; i++)
        set(m[i], "auth-token", "jwt HS256");
    EXPECT("unknown shared-secret: etcd1, etcd2, etcd3 *\n");
    start_over();
    m[2]->is_examined = false;
    m[2]->n_disks = 0;
    m[3] = REPORT_NEW(&arena, Chart, chart);
    m[3]->kind = DOCTORPB__KIND__OTHER;
    m[3]->name = "etcd3";
    EXPECT(
        "unknown untried: etcd2, etcd3 → others *\nunknown etcd: etcd3 *\n"
        "unknown disk-room: etcd2 *\n");
}

/* ── Clocks ─────────────────────────────────────────────────────────────────────────────────── */

static void set_clocks(int64_t first_ms, int64_t second_ms, int64_t third_ms)
{
    const int64_t clocks_ms[] = {0, first_ms, second_ms, third_ms};
    for (unsigned from = 1; from <= COUNT; from++)
        for (unsigned to = 1; to <= COUNT; to++)
            link_of(from, to, 2380)->clock_offset_ns =
                (clocks_ms[to] - clocks_ms[from]) * NS_PER_MS;
}

static void the_odd_clock_is_named(void **state)
{
    set_clocks(0, 500, 1000);
    EXPECT("");
    set_clocks(-5000, 0, 0);
    EXPECT("warn clock-offset: etcd1  its clock is 5.0 s behind etcd2, etcd3*\n");
    set_clocks(-700, 0, 700);
    EXPECT("warn clock-offset: etcd3  its clock is 1.4 s ahead of etcd1*\n");
    set_clocks(0, 0, 0);
    link_of(1, 2, 2380)->clock_offset_ns = INT64_MIN;
    EXPECT("warn clock-offset: *\n");
}

static void a_slow_answer_is_no_wrong_clock(void **state)
{
    link_of(1, 2, 2380)->clock_offset_ns = 1500 * NS_PER_MS;
    link_of(1, 2, 2380)->round_trip_ns = 1200 * NS_PER_MS;
    EXPECT("warn slow-link: etcd1 → etcd2  an answer took 1200 ms*\n");
}

static void the_kernel_is_asked_about_the_clock(void **state)
{
    sit_on_host();
    host->clock = HOST_CLOCK_ADRIFT;
    EXPECT("warn clock-sync: etcd1 *\n");
    host->clock = HOST_CLOCK_UNKNOWN;
    EXPECT("unknown clock-sync: etcd1 *\n");
}

/* ── Disks and upkeep ───────────────────────────────────────────────────────────────────────── */

static void disks_must_be_local_and_large_enough(void **state)
{
    m[1]->disks[0]->type = TMPFS_MAGIC;
    m[2]->disks[0]->type = NFS_SUPER_MAGIC;
    m[3]->disks[0]->free_bytes = GIB;
    EXPECT(
        "warn file-system: etcd1 *tmpfs*\nwarn file-system: etcd2 *NFS*\n"
        "warn disk-room: etcd3 *1.1 GB free*2.1 GB more*\n");
    start_over();
    m[3]->disks[0]->free_bytes = GIB;
    m[3]->used_bytes = GIB;
    m[3]->repair_bytes = GIB + 1;
    EXPECT("warn disk-room: etcd3 *1.1 GB free*a repair*needs*\n");
    m[3]->repair_bytes = GIB;
    EXPECT("");
    m[3]->disks[0]->free_bytes = 1000;
    EXPECT("fail disk-room: etcd3 *\n");
}

static void one_sync_in_a_hundred_may_be_slow(void **state)
{
    m[1]->syncs->slow_count = 10;
    m[2]->syncs->count = 5;
    m[2]->syncs->slow_count = 2;
    EXPECT("");
    m[1]->syncs->slow_count = 11;
    EXPECT("warn slow-disk: etcd1  11 of 1000 syncs took over 16 ms since it started*\n");
}

static void the_data_must_be_writable(void **state)
{
    sit_on_host();
    host->untried_disk = "no trial";
    EXPECT("unknown slow-disk: *no trial*\n");
    host->blocked_path = "/data";
    EXPECT("fail owner: etcd1  the user etcd cannot write /data*\n");
}

static void alarms_leaders_and_the_quota_are_reported(void **state)
{
    for (unsigned i = 1; i <= COUNT; i++)
        REPORT_ADD(&arena, m[i], alarms, "NOSPACE");
    REPORT_ADD(&arena, m[1], alarms, "CORRUPT");
    m[2]->is_leaderless = m[3]->is_leaderless = true;
    m[3]->used_bytes = 2 * GIB / 10 * 9;
    EXPECT(
        "fail alarm: *NOSPACE*disarm*\nfail alarm: *CORRUPT*\nwarn quota: etcd3  has used 90 %*\n"
        "fail no-leader: etcd2, etcd3 *\n");
}

static void sick_members_are_named_and_counted(void **state)
{
    m[1]->condition = "sound";
    m[2]->condition = "disk-stalled";
    EXPECT("warn health: etcd2  has a disk that does not answer*\n");
    m[2]->condition = m[3]->condition = "damaged";
    EXPECT("fail health: etcd2  has damaged files*\nfail health: etcd3 *\nfail tolerance: *\n");
}

static void peers_report_who_lags_or_is_down(void **state)
{
    m[1]->members[1]->lags = true;
    m[1]->members[2]->is_unreachable = true;
    EXPECT("warn health: etcd2  is behind*\n");
    m[3]->is_leaderless = true;
    EXPECT("warn health: etcd2 *\nfail tolerance: *\nfail no-leader: etcd3 *\n");
}

static void an_unfinished_upgrade_is_named(void **state)
{
    m[1]->release = m[2]->release = "1.1.0";
    EXPECT("warn version: Coracle  1.1.0 on etcd1, etcd2; an earlier release on etcd3*\n");
    m[3]->release = "1.1.0";
    EXPECT("");
}

static void somebody_must_compact(void **state)
{
    m[1]->is_never_compacted = m[2]->is_never_compacted = true;
    EXPECT("");
    m[3]->is_never_compacted = true;
    EXPECT("warn compaction: *\n");
}

static void certificates_are_reported_a_month_ahead(void **state)
{
    Doctorpb__Certificate *certificate = REPORT_NEW(&arena, Certificate, certificate);
    REPORT_ADD(&arena, m[2], certificates, certificate);
    certificate->flag = "peer-cert-file";
    certificate->seconds_left = 31 * DAY_S;
    EXPECT("");
    certificate->seconds_left = 29 * DAY_S;
    EXPECT("warn certificate: etcd2 *--peer-cert-file expires in 29 days*\n");
    certificate->notice_seconds = DAY_S; /* it is short-lived */
    EXPECT("");
    certificate->seconds_left = -1;
    EXPECT("fail certificate: *has expired*\n");
}

static void backups_must_be_fresh(void **state)
{
    sit_on_host();
    host->backups = (struct host_backups){.folder = "/backups", .age_max_s = DAY_S};
    EXPECT("unknown backup: *no snapshot*\n");
    host->backups.has_snapshot = true;
    EXPECT("");
    host->backups.age_s = 2 * DAY_S;
    EXPECT("warn backup: *48 hours old*\n");
    host->backups.is_unreadable = true;
    EXPECT("unknown backup: *cannot read /backups*\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_sound_cluster_has_no_finding),
        TEST(nothing_known_is_not_ok),
        TEST(the_checks_of_a_start_are_reported),
        TEST(a_changed_file_needs_a_restart),
        TEST(advertised_urls_must_leave_the_host),
        TEST(risky_flags_are_named),
        TEST(lost_large_packets_are_blamed_on_the_odd_host),
        TEST(the_doctor_does_not_refer_to_itself),
        TEST(voters_are_counted_without_learners),
        TEST(ways_around_a_guard_are_named),
        TEST(a_harmful_start_is_not_advised),
        TEST(a_one_way_drop_names_its_direction),
        TEST(each_outcome_has_its_remedy),
        TEST(a_member_need_not_reach_itself),
        TEST(a_peer_of_join_is_named_once),
        TEST(a_second_peer_url_is_a_spare),
        TEST(a_client_port_fails_once_its_user_cannot_reach_it),
        TEST(a_member_that_is_down_takes_one_line),
        TEST(nothing_listens_before_the_first_start),
        TEST(a_listener_counts_only_while_nobody_gets_through),
        TEST(addresses_must_lead_to_their_members),
        TEST(the_own_member_should_run),
        TEST(settings_and_versions_are_compared),
        TEST(another_cluster_id_is_explained),
        TEST(members_must_begin_with_the_same_data),
        TEST(no_side_with_a_leader_is_discarded),
        TEST(the_newest_data_is_named_only_within_one_cluster),
        TEST(what_is_not_reported_is_unknown),
        TEST(the_odd_clock_is_named),
        TEST(a_slow_answer_is_no_wrong_clock),
        TEST(the_kernel_is_asked_about_the_clock),
        TEST(disks_must_be_local_and_large_enough),
        TEST(one_sync_in_a_hundred_may_be_slow),
        TEST(the_data_must_be_writable),
        TEST(alarms_leaders_and_the_quota_are_reported),
        TEST(sick_members_are_named_and_counted),
        TEST(peers_report_who_lags_or_is_down),
        TEST(an_unfinished_upgrade_is_named),
        TEST(somebody_must_compact),
        TEST(certificates_are_reported_a_month_ahead),
        TEST(backups_must_be_fresh),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
