/* A member only opens a connection to each client port, because it has no client's certificate.
 * `etcdctl doctor` makes a real call at each. */
#include "peer/examiner.h"

#include "base/check.h"
#include "base/clock.h"
#include "peer/served.h"
#include "wire/json.h"

#include <stdlib.h>

#define ARENA_BLOCK_BYTES 8192
#define TEXT              "text/plain; charset=utf-8"

enum purpose { FOR_PAGE, FOR_CALL, FOR_GREETING, PURPOSES };

static const struct {
    unsigned count_max;
    enum survey_depth depth;
} purposes[PURPOSES] = {[FOR_PAGE] = {16, SURVEY_LINKS},
                        [FOR_CALL] = {4, SURVEY_DEEP},
                        [FOR_GREETING] = {MEMBERS_MAX, SURVEY_REPORTS}};

struct examination {
    struct list node;
    struct peer_examiner *examiner; /* NULL: it was freed while a worker had this */
    struct peer_examiner_config config;
    enum purpose purpose;
    struct arena arena;
    Doctorpb__Chart *report;
    struct io_job job;
    struct survey *survey; /* NULL: a worker has it */
    uint64_t page_number;
    peer_examined_fn *done;
    void *ctx;
};

struct peer_examiner {
    struct peer_examiner_config config;
    struct list examinations;
    unsigned counts[PURPOSES];
    struct served_list pages;
};

static Doctorpb__Chart *describe(struct peer_examiner *self, struct arena *arena)
{
    Doctorpb__Chart *report = self->config.describe(self->config.ctx, arena);
    report->now_ns = (int64_t)clock_wall_ns();
    return report;
}

static void respond(struct http_exchange *exchange, const Doctorpb__Chart *report)
{
    struct buf AUTO(buf_done) page = {.limit = REPORT_BYTES_MAX};
    if (err_ok(wire_json_write(&report->base, WIRE_JSON_GATEWAY, &page)) &&
        err_ok(buf_append(&page, BYTES_LIT("\n"))))
        http_response(exchange, 200, "application/json", buf_bytes(&page));
    else
        http_response(exchange, 500, TEXT, BYTES_LIT("the chart is too long\n"));
}

/* ── One examination ────────────────────────────────────────────────────────────────────────── */

/* NULL: too many run. */
static struct examination *examination_new(struct peer_examiner *examiner, enum purpose purpose)
{
    if (examiner->counts[purpose] == purposes[purpose].count_max)
        return NULL;
    struct examination *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->examiner = examiner;
    self->config = examiner->config;
    self->purpose = purpose;
    arena_init(&self->arena, ARENA_BLOCK_BYTES);
    self->report = describe(examiner, &self->arena);
    list_push(&examiner->examinations, &self->node);
    examiner->counts[purpose]++;
    return self;
}

static void examination_free(struct examination *self)
{
    arena_done(&self->arena);
    free(self);
}

/* Hands the result to whoever has asked, and takes the examination from its examiner. */
static void conclude(struct examination *self, const struct survey_result *result)
{
    struct peer_examiner *examiner = TAKE(self->examiner);
    list_remove(&self->node);
    examiner->counts[self->purpose]--;
    if (self->purpose == FOR_CALL) {
        self->done(self->ctx, result);
    } else if (self->purpose == FOR_GREETING) {
        if (result && result->n_reports > 1)
            self->config.greeted(self->config.ctx, self->report, result->reports[1]);
    } else {
        struct served *page = served_take(&examiner->pages, self->page_number);
        if (page->exchange && result)
            respond(page->exchange, self->report);
        else if (page->exchange)
            http_exchange_abort(page->exchange);
        free(page);
    }
}

static void on_surveyed(void *ctx, const struct survey_result *result)
{
    struct examination *self = ctx;
    self->report->is_examined = true;
    conclude(self, result);
    examination_free(self);
}

static void start_survey(struct examination *self)
{
    self->survey = survey_start(&(struct survey_config){.net = self->config.net,
                                                        .arena = &self->arena,
                                                        .report = self->report,
                                                        .depth = purposes[self->purpose].depth,
                                                        .done = on_surveyed,
                                                        .ctx = self});
}

static void look_at_disks(struct io_job *job)
{
    struct examination *self = LIST_ENTRY(job, struct examination, job);
    self->config.add_disks(self->config.ctx, self->report, &self->arena);
}

static void on_disks(struct io_job *job)
{
    struct examination *self = LIST_ENTRY(job, struct examination, job);
    if (self->examiner)
        start_survey(self);
    else
        examination_free(self);
}

static void start_with_disks(struct examination *self)
{
    self->job =
        (struct io_job){.work = look_at_disks, .done = on_disks, .loop = self->config.net->loop};
    io_workers_post(self->config.workers, &self->job);
}

/* ── Questions ──────────────────────────────────────────────────────────────────────────────── */

static void serve_report(struct peer_examiner *self, struct http_exchange *exchange)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    respond(exchange, describe(self, &arena));
}

static void serve_links(struct peer_examiner *self, struct http_exchange *exchange)
{
    struct examination *examination = examination_new(self, FOR_PAGE);
    if (!examination) {
        http_response(exchange, 503, TEXT, BYTES_LIT("too many examinations at once\n"));
        return;
    }
    struct served *page = calloc(1, sizeof(*page));
    CHECK(page);
    served_keep(&self->pages, page, exchange);
    examination->page_number = page->number;
    start_with_disks(examination);
}

bool peer_examiner_serve(struct peer_examiner *self, struct http_exchange *exchange,
                         struct bytes path)
{
    bool with_links = bytes_equal(path, BYTES_LIT(REPORT_LINKS_PATH));
    if (!with_links && !bytes_equal(path, BYTES_LIT(REPORT_PATH)))
        return false;
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("GET"))) {
        const struct http_header allow = {BYTES_LIT("Allow"), BYTES_LIT("GET")};
        http_response_begin(exchange, 405, &allow, 1, 0);
        http_response_end(exchange);
    } else if (with_links) {
        serve_links(self, exchange);
    } else {
        serve_report(self, exchange);
    }
    return true;
}

err peer_examiner_ask(struct peer_examiner *self, peer_examined_fn *done, void *ctx)
{
    struct examination *examination = examination_new(self, FOR_CALL);
    if (!examination)
        return ERR_LIMIT;
    examination->done = done;
    examination->ctx = ctx;
    start_with_disks(examination);
    return OK;
}

void peer_examiner_greet(struct peer_examiner *self, uint64_t member_id)
{
    struct examination *examination = examination_new(self, FOR_GREETING);
    if (!examination)
        return;
    Doctorpb__Chart *report = examination->report;
    size_t kept = 0;
    for (size_t i = 0; i < report->n_members; i++)
        if (report->members[i]->id == member_id)
            report->members[kept++] = report->members[i];
    report->n_members = kept;
    start_survey(examination);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

struct peer_examiner *peer_examiner_new(const struct peer_examiner_config *config)
{
    struct peer_examiner *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    list_init(&self->examinations);
    served_list_init(&self->pages, purposes[FOR_PAGE].count_max);
    return self;
}

void peer_examiner_free(struct peer_examiner *self)
{
    if (!self)
        return;
    LIST_FOREACH_SAFE (node, after, &self->examinations) {
        struct examination *examination = LIST_ENTRY(node, struct examination, node);
        conclude(examination, NULL);
        if (examination->survey) {
            survey_cancel(examination->survey);
            examination_free(examination);
        }
    }
    served_list_done(&self->pages);
    free(self);
}
