#include "peer/visit.h"

#include "base/check.h"
#include "base/clock.h"
#include "peer/peers_internal.h"

/* The far member's own visits take this long at most, and a little more for the way. */
#define LINKS_TIMEOUT_MS (2 * VISIT_TIMEOUT_MS + 1000)

enum step { STEP_DIAL, STEP_REPORT, STEP_LINKS, STEP_CLOCK, STEP_VERSION, STEP_MEMBERS, STEP_OVER };

static const char *const paths[] = {[STEP_REPORT] = REPORT_PATH,
                                    [STEP_LINKS] = REPORT_LINKS_PATH,
                                    [STEP_CLOCK] = "/raft/probing",
                                    [STEP_VERSION] = "/version",
                                    [STEP_MEMBERS] = "/members"};

struct visit {
    struct visit_config config;
    enum step step;
    struct peer_conn *conn;
    struct io_timer timer;
    uint64_t asked_ns, asked_wall_ns;
    const char *tls_failure;
    Doctorpb__Chart *report; /* not NULL: the link is open, whatever comes later */
};

void visit_cancel(struct visit *self)
{
    self->step = STEP_OVER;
    io_loop_timer_stop(self->config.net->loop, &self->timer);
    peer_conn_close(TAKE(self->conn));
}

static void finish(struct visit *self, Doctorpb__Outcome outcome, const char *detail)
{
    Doctorpb__Link *link = self->config.link;
    if (!self->report) {
        link->outcome = outcome;
        link->detail = report_text(self->config.arena, detail);
    }
    visit_cancel(self);
    self->config.done(self->config.ctx, link, self->report);
}

/* A header's value must be plain text, and a member's name need not be. */
static bool fits_header(const char *text)
{
    for (; *text; text++)
        if (*text <= ' ' || *text > '~')
            return false;
    return true;
}

static void ask(struct visit *self, enum step step)
{
    const char *visitor = self->config.visitor;
    const struct http_header header = {BYTES_LIT(REPORT_VISITOR_HEADER), bytes_str(visitor)};
    self->step = step;
    self->asked_ns = clock_mono_ns();
    self->asked_wall_ns = clock_wall_ns();
    io_loop_timer_after(self->config.net->loop, &self->timer,
                        step == STEP_LINKS ? LINKS_TIMEOUT_MS : VISIT_TIMEOUT_MS);
    const struct http_fetch_start start = {.method = BYTES_LIT("GET"),
                                           .target = bytes_str(paths[step]),
                                           .headers = &header,
                                           .header_count = fits_header(visitor),
                                           .collect_bytes_max = REPORT_BYTES_MAX,
                                           .timeout_ms = UINT64_MAX};
    if (!err_ok(peer_conn_fetch(self->conn, &start)))
        finish(self, DOCTORPB__OUTCOME__STRANGER, "it closes the connection after one answer");
}

/* ── Answers ────────────────────────────────────────────────────────────────────────────────── */

static void meet(struct visit *self, Doctorpb__Chart *report, int64_t their_now_ns)
{
    Doctorpb__Link *link = self->config.link;
    link->round_trip_ns = clock_mono_ns() - self->asked_ns;
    link->clock_offset_ns =
        (int64_t)((uint64_t)their_now_ns - self->asked_wall_ns - link->round_trip_ns / 2);
    self->report = report;
    if (self->config.met)
        self->config.met(self->config.ctx, link, report);
}

/* Each takes an answer with status 200, and says which step follows. */

static err take_report(struct visit *self, struct bytes body, enum step *ret_next)
{
    Doctorpb__Chart *report;
    TRY(report_parse(body, self->config.arena, &report));
    if (self->step == STEP_REPORT)
        meet(self, report, report->now_ns);
    self->report = report;
    *ret_next = self->step == STEP_REPORT && self->config.is_deep ? STEP_LINKS : STEP_OVER;
    return OK;
}

static err take_clock(struct visit *self, struct bytes body, enum step *ret_next)
{
    bool unused;
    int64_t now_ns;
    TRY(peer_probe_parse(body, &unused, &now_ns));
    Doctorpb__Chart *report = REPORT_NEW(self->config.arena, Chart, chart);
    report->kind = DOCTORPB__KIND__OTHER;
    report->name = self->config.link->name;
    report->member_id = self->config.link->member_id;
    report->has_data = true;
    meet(self, report, now_ns);
    *ret_next = STEP_VERSION;
    return OK;
}

static err take_version(struct visit *self, struct bytes body, enum step *ret_next)
{
    struct peer_fetch_result result = {0};
    TRY(peer_version_parse(body, &result));
    self->report->version = report_text(self->config.arena, result.server_version);
    *ret_next = STEP_MEMBERS;
    return OK;
}

static err take_members(struct visit *self, struct bytes body, enum step *ret_next)
{
    struct arena *arena = self->config.arena;
    const struct member *members;
    size_t count;
    TRY(id_parse(peer_conn_header(self->conn, "X-Etcd-Cluster-ID"), &self->report->cluster_id));
    self->report->origin =
        report_text(arena, arena_copy_str(arena, peer_conn_header(self->conn, ORIGIN_HEADER)));
    TRY(peer_members_parse(body, arena, &members, &count));
    report_add_members(self->report, arena, members, count);
    *ret_next = STEP_OVER;
    return OK;
}

static err take_answer(struct visit *self, enum step *ret_next)
{
    unsigned status = peer_conn_status(self->conn);
    struct bytes body = peer_conn_body(self->conn);
    if (status == 404 && self->step == STEP_REPORT) {
        *ret_next = STEP_CLOCK;
        return OK;
    }
    if (status != 200)
        return ERR_MISMATCH;
    return self->step == STEP_CLOCK     ? take_clock(self, body, ret_next)
           : self->step == STEP_VERSION ? take_version(self, body, ret_next)
           : self->step == STEP_MEMBERS ? take_members(self, body, ret_next)
                                        : take_report(self, body, ret_next);
}

/* ── The connection ─────────────────────────────────────────────────────────────────────────── */

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct visit *self = ctx;
    if (self->config.link->is_peer)
        ask(self, STEP_REPORT);
    else
        finish(self, DOCTORPB__OUTCOME__OPEN, "");
}

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct visit *self = ctx;
    enum step next;
    if (!err_ok(result) && !err_is(result, ERR_LIMIT))
        return; /* closed comes next, or the timer */
    if (!err_ok(result))
        finish(self, DOCTORPB__OUTCOME__STRANGER, "its answer is too long");
    else if (peer_conn_status(conn) == 503)
        finish(self, DOCTORPB__OUTCOME__STARTING, "");
    else if (!err_ok(take_answer(self, &next)))
        finish(self, DOCTORPB__OUTCOME__STRANGER,
               arena_printf(self->config.arena, "status %u for %s", peer_conn_status(conn),
                            paths[self->step]));
    else if (next == STEP_OVER)
        finish(self, DOCTORPB__OUTCOME__OPEN, "");
    else
        ask(self, next);
}

static void on_tls_failed(void *ctx, const char *reason)
{
    struct visit *self = ctx;
    self->tls_failure = arena_copy_str(self->config.arena, bytes_str(reason));
}

static Doctorpb__Outcome outcome_of(const struct visit *self, err why)
{
    if (self->tls_failure)
        return err_is(why, ERR_TIMED_OUT) ? DOCTORPB__OUTCOME__MUTE : DOCTORPB__OUTCOME__TLS;
    if (self->step != STEP_DIAL)
        return err_is(why, ERR_SYNTAX) ? DOCTORPB__OUTCOME__STRANGER : DOCTORPB__OUTCOME__CLOSED;
    if (err_is(why, ERR_REFUSED))
        return DOCTORPB__OUTCOME__REFUSED;
    if (err_is(why, ERR_TIMED_OUT))
        return DOCTORPB__OUTCOME__SILENT;
    if (err_is(why, ERR_UNREACHABLE) || err_is(why, ERR_ACCESS))
        return DOCTORPB__OUTCOME__NO_ROUTE;
    if (err_is(why, ERR_NOT_FOUND) || err_is(why, ERR_AGAIN)) /* of a unix socket: no such file */
        return bytes_has_prefix(bytes_str(self->config.link->url), BYTES_LIT("unix"))
                   ? DOCTORPB__OUTCOME__REFUSED
                   : DOCTORPB__OUTCOME__NO_NAME;
    return err_is(why, ERR_CLOSED) ? DOCTORPB__OUTCOME__CLOSED : DOCTORPB__OUTCOME__UNTRIED;
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct visit *self = ctx;
    self->conn = NULL;
    Doctorpb__Outcome outcome = outcome_of(self, why);
    finish(self, outcome,
           outcome == DOCTORPB__OUTCOME__TLS        ? self->tls_failure
           : outcome == DOCTORPB__OUTCOME__UNTRIED  ? err_text(why)
           : outcome == DOCTORPB__OUTCOME__STRANGER ? "it does not speak HTTP"
                                                    : "");
}

static void on_timer(void *ctx)
{
    struct visit *self = ctx;
    if (!self->conn)
        finish(self, DOCTORPB__OUTCOME__UNTRIED, "the URL is malformed");
    else if (peer_conn_is_looking_up(self->conn))
        finish(self, DOCTORPB__OUTCOME__NO_NAME, "");
    else
        finish(self, self->step == STEP_DIAL ? DOCTORPB__OUTCOME__SILENT : DOCTORPB__OUTCOME__MUTE,
               "");
}

static const struct peer_conn_owner owner = {
    .opened = on_opened, .fetched = on_fetched, .tls_failed = on_tls_failed, .closed = on_closed};

struct visit *visit_start(const struct visit_config *config)
{
    struct visit *self = ARENA_NEW(config->arena, struct visit);
    struct peer_url url;
    self->config = *config;
    io_timer_init(&self->timer, on_timer, self);
    if (err_ok(peer_url_init(&url, config->link->url))) {
        url.is_secure &= config->link->is_peer; /* a member has no client's certificate */
        self->conn = peer_conn_dial(
            config->net,
            &(struct peer_conn_dial){
                .url = &url, .dial_timeout_ms = VISIT_TIMEOUT_MS, .owner = &owner, .ctx = self});
        peer_url_done(&url);
    }
    /* A name server may be slow, and a name may have several silent addresses. */
    io_loop_timer_after(config->net->loop, &self->timer, self->conn ? 2 * VISIT_TIMEOUT_MS : 0);
    return self;
}
