/* A stand-in stays until the others say that they have finished. If links fail, it stays for
 * two more rounds. The others would otherwise report a closed port in place of the real fault. */
#include "doctor/stand_in.h"

#include "base/check.h"
#include "base/crc.h"
#include "doctor/adapter.h"
#include "doctor/preview.h"
#include "peer/examiner.h"
#include "peer/peers.h"
#include "peer/served.h"
#include "server/listeners.h"
#include "server/member_report.h"

#include <stdlib.h>

#define ARENA_BLOCK_BYTES 8192
#define NAME_BYTES_MAX    256
#define PAUSE_MS          300
/* A round in which a link is silent, with some time to spare. */
#define ROUND_MS       (VISIT_TIMEOUT_MS + 2 * PAUSE_MS)
#define WORKER_THREADS 4

struct stand_in {
    struct host *host;
    struct io_loop *loop;
    struct io_workers *workers;
    struct peer_conn_net peer_net, client_net;
    struct listeners listeners;
    struct peer_examiner *examiner;
    bool listens, is_finished;
    bool has_failed_links; /* among the reports that were collected last */
    const char *busy_port;
    const char *visitors[MEMBERS_MAX]; /* the names of the others that have asked */
    unsigned visitor_count;
    /* Stand-ins that cannot be asked may need this one until then. */
    uint64_t needed_until_ms;
    uint64_t wait_end_ms;
    struct arena round; /* of the reports that were collected last */
};

/* ── Answering ──────────────────────────────────────────────────────────────────────────────── */

static Doctorpb__Chart *describe(void *ctx, struct arena *arena)
{
    const struct stand_in *self = ctx;
    Doctorpb__Chart *report = host_report(self->host, arena);
    report->is_finished = self->is_finished;
    return report;
}

static void add_disks(void *ctx, Doctorpb__Chart *report, struct arena *arena)
{
    const struct stand_in *self = ctx;
    member_report_add_disks(report, &self->host->config, arena);
}

static void stay_for(struct stand_in *self, uint64_t ms)
{
    uint64_t until_ms = io_loop_now_ms(self->loop) + ms;
    if (until_ms > self->needed_until_ms)
        self->needed_until_ms = until_ms;
}

static bool has_visited(const struct stand_in *self, struct bytes name)
{
    for (unsigned i = 0; i < self->visitor_count; i++)
        if (bytes_equal(bytes_str(self->visitors[i]), name))
            return true;
    return false;
}

static void on_request(void *conn, struct http_exchange *exchange, struct bytes body)
{
    struct stand_in *self = peer_conn_net(conn)->ctx;
    struct bytes path = http_exchange_target(exchange);
    struct bytes visitor = http_exchange_header(exchange, REPORT_VISITOR_HEADER);
    if (peer_conn_net(conn) != &self->peer_net ||
        !peer_examiner_serve(self->examiner, exchange, path)) {
        http_response(exchange, 503, "text/plain; charset=utf-8",
                      BYTES_LIT("no member runs here yet; this is etcd doctor\n"));
        return;
    }
    if (bytes_equal(visitor, bytes_str(self->host->config.name)))
        return;
    if (bytes_equal(path, BYTES_LIT(REPORT_LINKS_PATH)))
        stay_for(self, ROUND_MS);
    if (!visitor.len || visitor.len > NAME_BYTES_MAX || self->visitor_count == MEMBERS_MAX ||
        has_visited(self, visitor))
        return;
    self->visitors[self->visitor_count++] = arena_copy_str(&self->host->arena, visitor);
    stay_for(self, 2 * ROUND_MS);
}

static void on_call(void *conn, struct rpc_call *call)
{
    rpc_call_finish(call, GRPC_UNAVAILABLE,
                    BYTES_LIT("no member runs here yet; this is etcd doctor"));
}

static void on_closed(void *conn, struct http_exchange *exchange, bool complete)
{
    struct serving *serving = http_exchange_data(exchange);
    if (serving)
        served_left(serving);
}

static const struct rpc_handler handler = {.conn_active = peer_conn_active,
                                           .call_begin = on_call,
                                           .http_request = on_request,
                                           .http_closed = on_closed};

static void on_peer(void *ctx, int fd, struct tls_session *session)
{
    struct stand_in *self = ctx;
    (void)peer_conn_accept(&self->peer_net, fd, session);
}

static void on_client(void *ctx, int fd, struct tls_session *session)
{
    struct stand_in *self = ctx;
    (void)peer_conn_accept(&self->client_net, fd, session);
}

/* ── Ports ──────────────────────────────────────────────────────────────────────────────────── */

static void bind_ports(struct stand_in *self)
{
    self->listeners.is_trial = true;
    for (enum member_port kind = 0; kind < PORT_KINDS; kind++) {
        const struct listen_how how = {.loop = self->loop,
                                       .stage_order = PEERS_STAGE_INPUT - 1,
                                       .accepted = kind == PORT_PEERS ? on_peer : on_client,
                                       .ctx = self,
                                       .arena = &self->host->arena};
        const char *reason;
        if (listeners_add_member(&self->listeners, &self->host->config, kind, how, &reason).code)
            host_refuse(self->host, reason);
    }
    self->busy_port = self->listeners.busy;
}

static void listen_on_ports(struct stand_in *self)
{
    const char *reason;
    self->listens = err_ok(listeners_start(&self->listeners, self->host->tls.sides, &reason));
    self->host->facts.busy_port = self->listens ? NULL : reason;
}

/* ── Asking ─────────────────────────────────────────────────────────────────────────────────── */

struct survey_wait {
    struct io_loop *loop;
    struct survey_result result;
};

static void on_surveyed(void *ctx, const struct survey_result *result)
{
    struct survey_wait *self = ctx;
    self->result = *result;
    io_loop_stop(self->loop);
}

static struct survey_result survey(struct stand_in *self, Doctorpb__Chart *report,
                                   enum survey_depth depth, struct arena *arena)
{
    struct survey_wait wait = {.loop = self->loop};
    io_loop_refresh(self->loop);
    (void)survey_start(&(struct survey_config){.net = &self->peer_net,
                                               .arena = arena,
                                               .report = report,
                                               .depth = depth,
                                               .done = on_surveyed,
                                               .ctx = &wait});
    io_loop_run(self->loop);
    return wait.result;
}

/* The member that has this host's ports, if it answers at its advertised URL. */
static const Doctorpb__Chart *find_running(struct stand_in *self)
{
    struct arena *arena = &self->host->arena;
    Doctorpb__Chart *report = host_report(self->host, arena);
    Doctorpb__Member *own = REPORT_NEW(arena, Member, member);
    own->name = report->name;
    own->peer_urls = report->peer_urls;
    own->n_peer_urls = report->n_peer_urls;
    report->n_members = 0;
    REPORT_ADD(arena, report, members, own);
    struct survey_result found = survey(self, report, SURVEY_REPORTS, arena);
    for (size_t i = 1; i < found.n_reports; i++)
        if (report_runs(found.reports[i]) && strcmp(found.reports[i]->name, report->name) == 0)
            return found.reports[i];
    return NULL;
}

/* Members come and go, and the settings stay as they were. So the cluster's own list counts. */
static void learn_members(struct stand_in *self)
{
    struct host *host = self->host;
    const Doctorpb__Chart *source = host->facts.running;
    if (!source && (host->has_data || host->config.join.count)) {
        struct reports reports = {0};
        struct survey_result found =
            survey(self, host_report(host, &host->arena), SURVEY_REPORTS, &host->arena);
        for (size_t i = 1; i < found.n_reports; i++)
            (void)reports_add(&reports, found.reports[i]);
        source = reports_authority(&reports);
    }
    if (source && source->n_members) {
        host->expected->members = source->members;
        host->expected->n_members = source->n_members;
    }
}

/* If no member or stand-in has this host's ports, there is no use in dialling them. */
static void leave_out_own(const struct stand_in *self, Doctorpb__Chart *report, struct arena *arena)
{
    const Doctorpb__Member *own = report_find_listed(report, report);
    Doctorpb__Member **members = report->members;
    size_t count = report->n_members;
    if (self->listens || self->host->facts.running || self->host->facts.is_log_locked)
        return;
    report->n_members = 0;
    for (size_t i = 0; i < count; i++)
        if (members[i] != own && strcmp(members[i]->name, report->name) != 0)
            REPORT_ADD(arena, report, members, members[i]);
}

/* A running member speaks for itself. If it cannot, as etcd cannot, the doctor adds what it sees
 * from the same host. */
static void add_own(struct stand_in *self, Doctorpb__Chart *own, struct reports *reports)
{
    const Doctorpb__Chart *running = self->host->facts.running;
    for (size_t i = 0; running && i < reports->count; i++) {
        Doctorpb__Chart *report = reports->items[i];
        if (!report_runs(report) || strcmp(report->name, running->name) != 0)
            continue;
        if (!report->is_examined) {
            report->is_examined = true;
            report->links = own->links;
            report->n_links = own->n_links;
            report->disks = own->disks;
            report->n_disks = own->n_disks;
        }
        return;
    }
    (void)reports_add(reports, own);
}

/* A member's settings hold no client's certificate, so only plain ports are asked. */
static void read_etcd_metrics(struct stand_in *self, const Doctorpb__Chart *own,
                              const struct reports *reports)
{
    for (size_t i = 0; i < own->n_links; i++) {
        const Doctorpb__Link *link = own->links[i];
        Doctorpb__Chart *target = reports_target(reports, link);
        if (!link->is_peer && link->outcome == DOCTORPB__OUTCOME__OPEN && target &&
            target->kind == DOCTORPB__KIND__OTHER && !target->syncs &&
            bytes_has_prefix(bytes_str(link->url), BYTES_LIT("http://")))
            adapter_read_metrics(
                target, client_metrics_fetch(link->url, NULL, VISIT_TIMEOUT_MS, &self->round),
                &self->round);
    }
}

static void collect_once(struct stand_in *self, struct reports *reports)
{
    struct arena *arena = &self->round;
    arena_reset(arena);
    *reports = (struct reports){0};
    Doctorpb__Chart *own = describe(self, arena);
    add_disks(self, own, arena);
    own->is_examined = self->host->may_dial;
    if (self->host->may_dial) {
        leave_out_own(self, own, arena);
        struct survey_result found = survey(self, own, SURVEY_DEEP, arena);
        own->members = self->host->expected->members;
        own->n_members = self->host->expected->n_members;
        if (self->listens) /* first, so that it wins over its own page */
            (void)reports_add(reports, own);
        for (size_t i = 1; i < found.n_reports; i++)
            (void)reports_add(reports, found.reports[i]);
    }
    add_own(self, own, reports);
    read_etcd_metrics(self, own, reports);
}

/* ── Waiting ────────────────────────────────────────────────────────────────────────────────── */

/* Whether anybody has had a sign of life, even a refused certificate. */
static bool has_shown_itself(const struct stand_in *self, const struct reports *reports,
                             const Doctorpb__Link *to)
{
    for (size_t i = 0; i < reports->count; i++) {
        for (size_t l = 0; l < reports->items[i]->n_links; l++) {
            const Doctorpb__Link *link = reports->items[i]->links[l];
            bool is_dead = link->outcome >= DOCTORPB__OUTCOME__REFUSED &&
                           link->outcome <= DOCTORPB__OUTCOME__NO_NAME;
            if (!is_dead && strcmp(link->name, to->name) == 0)
                return true;
        }
    }
    return reports_target(reports, to) || has_visited(self, bytes_str(to->name));
}

/* "etcd2, etcd3"; empty if all are there. */
static const char *missing_names(struct stand_in *self, const struct reports *reports)
{
    const Doctorpb__Chart *expected = self->host->expected;
    const char *names = "";
    if (self->listens && expected->n_members <= 1 && self->visitor_count == 0)
        return "any other host, though the settings name none";
    for (size_t i = 0; i < expected->n_members; i++) {
        const Doctorpb__Link to = report_link_to(expected->members[i], &self->round);
        if (!has_shown_itself(self, reports, &to))
            names = arena_printf(&self->round, "%s%s%.64s", names, names[0] ? ", " : "", to.name);
    }
    return names;
}

/* A visitor that counts this host among its members, and is not counted here. NULL: none. */
static const char *find_uninvited(const struct stand_in *self)
{
    const Doctorpb__Chart *expected = self->host->expected;
    for (unsigned v = 0; v < self->visitor_count; v++) {
        size_t i = 0;
        while (i < expected->n_members && expected->members[i]->name[0] &&
               strcmp(expected->members[i]->name, self->visitors[v]) != 0)
            i++;
        if (i == expected->n_members && i > 0)
            return self->visitors[v];
    }
    return NULL;
}

static bool has_failed_link(const struct reports *reports)
{
    for (size_t i = 0; i < reports->count; i++)
        for (size_t l = 0; l < reports->items[i]->n_links; l++)
            if (reports->items[i]->links[l]->outcome != DOCTORPB__OUTCOME__OPEN)
                return true;
    return false;
}

/* A link may have been tried just before the last member came. So failed links count only in a
 * round that began with all members there. */
static void collect_until(struct stand_in *self, uint64_t end_ms,
                          void (*waiting)(const char *names), struct reports *reports)
{
    uint32_t reported = 0;
    for (bool were_all_there = false;;) {
        collect_once(self, reports);
        const char *missing = missing_names(self, reports);
        self->has_failed_links = has_failed_link(reports);
        if (were_all_there || (!missing[0] && !self->has_failed_links) ||
            io_loop_now_ms(self->loop) >= end_ms)
            return;
        were_all_there = !missing[0];
        stay_for(self,
                 2 * ROUND_MS); /* the others notice this host, and then take one more round */
        if (missing[0] && crc32c(0, bytes_str(missing)) != reported)
            waiting(findings_tame(&self->round, missing));
        reported = crc32c(0, bytes_str(missing));
        io_loop_run_for(self->loop, PAUSE_MS);
    }
}

void stand_in_rehearse(struct stand_in *self)
{
    struct host *host = self->host;
    struct host_facts *facts = &host->facts;
    bind_ports(self);
    if (host->may_dial && (self->busy_port || facts->is_log_locked))
        facts->running = find_running(self);
    if (!facts->running && !facts->is_log_locked)
        facts->busy_port = self->busy_port;
    if (host->may_dial) {
        preview_start(host, (struct peer_fetch_config){.loop = self->loop,
                                                       .workers = self->workers,
                                                       .dialer = &host->tls.dialer});
        learn_members(self);
    }
    facts->planned = host_report(host, &host->arena);
}

void stand_in_ask(struct stand_in *self, struct reports *ret_reports)
{
    struct host *host = self->host;
    if (!host->may_dial)
        return;
    struct survey_result found =
        survey(self, host_report(host, &host->arena), SURVEY_REPORTS, &host->arena);
    host->facts.planned = found.reports[0];
    for (size_t i = 1; i < found.n_reports; i++)
        (void)reports_add(ret_reports, found.reports[i]);
}

void stand_in_glance(struct stand_in *self, struct reports *ret_reports)
{
    if (self->host->has_data)
        stand_in_ask(self, ret_reports);
}

void stand_in_collect(struct stand_in *self, uint64_t wait_ms, void (*waiting)(const char *names),
                      struct reports *ret_reports)
{
    struct host *host = self->host;
    struct host_facts *facts = &host->facts;
    io_loop_refresh(self->loop);
    self->wait_end_ms = io_loop_now_ms(self->loop) + wait_ms;
    facts->has_waited = wait_ms > 0;
    if (!self->busy_port && !facts->is_log_locked)
        host_try_disk(host);
    else if (!facts->running)
        facts->untried_disk = "a member may run here";
    if (wait_ms && host->may_dial && !self->busy_port && !facts->is_log_locked)
        listen_on_ports(self);
    if (!self->listens)
        listeners_close(&self->listeners);
    collect_until(self, wait_ms && host->may_dial ? self->wait_end_ms : 0, waiting, ret_reports);
    facts->uninvited = find_uninvited(self);
}

static bool is_needed(struct stand_in *self)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    Doctorpb__Chart *own = describe(self, &arena);
    struct survey_result found = survey(self, own, SURVEY_REPORTS, &arena);
    for (size_t i = 1; i < found.n_reports; i++)
        if (found.reports[i]->kind == DOCTORPB__KIND__STAND_IN && !found.reports[i]->is_finished)
            return true;
    return (self->has_failed_links || find_uninvited(self)) &&
           io_loop_now_ms(self->loop) < self->needed_until_ms;
}

void stand_in_linger(struct stand_in *self)
{
    io_loop_refresh(self->loop);
    uint64_t end_ms = self->wait_end_ms + 2 * ROUND_MS;
    self->is_finished = true;
    while (self->listens && is_needed(self) && io_loop_now_ms(self->loop) < end_ms)
        io_loop_run_for(self->loop, PAUSE_MS);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

static void open_net(struct stand_in *self, struct peer_conn_net *net)
{
    struct rpc_limits limits = rpc_limits_default();
    limits.body_bytes_max = PEER_CONN_READ_BYTES;
    peer_conn_net_init(net, self->loop, self->workers, &limits);
    net->dialer = &self->host->tls.dialer;
    net->handler = &handler;
    net->ctx = self;
    net->write_timeout_ms = VISIT_TIMEOUT_MS;
    peer_conn_net_add_stages(net, PEERS_STAGE_INPUT, PEERS_STAGE_OUTPUT);
}

err stand_in_new(struct host *host, struct stand_in **ret_stand_in)
{
    struct stand_in *self = calloc(1, sizeof(*self));
    CHECK(self);
    err e = io_loop_new(&self->loop);
    if (err_ok(e))
        e = io_workers_new(WORKER_THREADS, &self->workers);
    if (e.code) {
        io_loop_free(self->loop);
        free(self);
        return e;
    }
    self->host = host;
    arena_init(&self->round, ARENA_BLOCK_BYTES);
    open_net(self, &self->peer_net);
    open_net(self, &self->client_net);
    self->examiner = peer_examiner_new(&(struct peer_examiner_config){.net = &self->peer_net,
                                                                      .workers = self->workers,
                                                                      .describe = describe,
                                                                      .add_disks = add_disks,
                                                                      .ctx = self});
    *ret_stand_in = self;
    return OK;
}

void stand_in_free(struct stand_in *self)
{
    if (!self)
        return;
    listeners_done(&self->listeners);
    peer_examiner_free(self->examiner);
    peer_conn_net_done(&self->peer_net);
    peer_conn_net_done(&self->client_net);
    io_workers_free(self->workers);
    io_loop_run_tasks(self->loop);
    io_loop_free(self->loop);
    arena_done(&self->round);
    free(self);
}
