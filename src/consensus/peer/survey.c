#include "peer/survey.h"

struct survey {
    struct survey_config config;
    struct visit **visits;
    size_t n_visits, open_count;
    struct io_timer done_timer;
    struct survey_result result;
};

/* What a visit knows of its survey. */
struct errand {
    struct survey *survey;
    const Doctorpb__Member *member;
};

static void dial(struct survey *self, const Doctorpb__Member *member, char *url, bool is_peer);

static bool is_dialled(const struct survey *self, const char *url)
{
    const Doctorpb__Chart *own = self->config.report;
    for (size_t i = 0; i < own->n_links; i++)
        if (strcmp(own->links[i]->url, url) == 0)
            return true;
    return false;
}

static bool share_host(const char *a, const char *b)
{
    struct peer_url AUTO(peer_url_done) x = {0};
    struct peer_url AUTO(peer_url_done) y = {0};
    return err_ok(peer_url_init(&x, a)) && err_ok(peer_url_init(&y, b)) && !x.is_unix &&
           !y.is_unix && strcmp(x.host, y.host) == 0;
}

static void on_met(void *ctx, const Doctorpb__Link *link, const Doctorpb__Chart *report)
{
    const struct errand *errand = ctx;
    struct survey *self = errand->survey;
    const Doctorpb__Member *member = errand->member;
    if (self->config.depth == SURVEY_REPORTS || member->n_client_urls ||
        link->url != member->peer_urls[0])
        return;
    for (size_t i = 0; i < report->n_client_urls && i < REPORT_DIALS_MAX; i++)
        if (share_host(report->client_urls[i], link->url))
            dial(self, member, report->client_urls[i], false);
}

/* IDs count only within one cluster. A member that has never started has no name. */
static bool is_usurper(const Doctorpb__Chart *own, const Doctorpb__Member *expected,
                       const Doctorpb__Chart *found)
{
    if (found->kind == DOCTORPB__KIND__OTHER)
        return false;
    if (own->cluster_id && own->cluster_id == found->cluster_id &&
        own->kind == DOCTORPB__KIND__MEMBER && found->kind == DOCTORPB__KIND__MEMBER)
        return expected->id != found->member_id;
    return expected->name[0] && strcmp(expected->name, found->name) != 0;
}

static void on_visited(void *ctx, Doctorpb__Link *link, Doctorpb__Chart *report)
{
    const struct errand *errand = ctx;
    struct survey *self = errand->survey;
    if (report) {
        if (is_usurper(self->config.report, errand->member, report))
            link->usurper = report->name;
        REPORT_ADD(self->config.arena, &self->result, reports, report);
    }
    if (--self->open_count == 0)
        io_loop_timer_after(self->config.net->loop, &self->done_timer, 0);
}

static void dial(struct survey *self, const Doctorpb__Member *member, char *url, bool is_peer)
{
    struct arena *arena = self->config.arena;
    Doctorpb__Chart *own = self->config.report;
    if (is_dialled(self, url))
        return;
    Doctorpb__Link *link = REPORT_NEW(arena, Link, link);
    link->url = url;
    link->is_peer = is_peer;
    link->name = report_member_name(member, arena);
    link->member_id = member->id;
    REPORT_ADD(arena, own, links, link);
    struct errand *errand = ARENA_NEW(arena, struct errand);
    *errand = (struct errand){self, member};
    bool is_own = own->kind == DOCTORPB__KIND__MEMBER && member->id == own->member_id;
    const struct visit_config visit = {.net = self->config.net,
                                       .arena = arena,
                                       .link = link,
                                       .visitor = own->name,
                                       .is_deep = self->config.depth == SURVEY_DEEP && !is_own,
                                       .met = on_met,
                                       .done = on_visited,
                                       .ctx = errand};
    struct visit *started = visit_start(&visit);
    REPORT_ADD(arena, self, visits, started);
    self->open_count++;
}

static void dial_member(struct survey *self, const Doctorpb__Member *member)
{
    for (size_t i = 0; i < member->n_peer_urls && i < REPORT_DIALS_MAX; i++)
        dial(self, member, member->peer_urls[i], true);
    if (self->config.depth == SURVEY_REPORTS)
        return;
    /* "localhost" of a member on another host is not that member. */
    bool is_far = report_urls_leave_host(member->peer_urls, member->n_peer_urls);
    for (size_t i = 0; i < member->n_client_urls && i < REPORT_DIALS_MAX; i++)
        if (!is_far || report_url_scope(member->client_urls[i]) == REPORT_SCOPE_NETWORK)
            dial(self, member, member->client_urls[i], false);
}

/* From a timer, so that no visit is on the stack when the arena goes. */
static void on_done(void *ctx)
{
    struct survey *self = ctx;
    self->config.done(self->config.ctx, &self->result);
}

struct survey *survey_start(const struct survey_config *config)
{
    struct survey *self = ARENA_NEW(config->arena, struct survey);
    self->config = *config;
    io_timer_init(&self->done_timer, on_done, self);
    REPORT_ADD(config->arena, &self->result, reports, config->report);
    for (size_t i = 0; i < config->report->n_members; i++)
        dial_member(self, config->report->members[i]);
    if (self->open_count == 0)
        io_loop_timer_after(config->net->loop, &self->done_timer, 0);
    return self;
}

void survey_cancel(struct survey *self)
{
    io_loop_timer_stop(self->config.net->loop, &self->done_timer);
    for (size_t i = 0; i < self->n_visits; i++)
        visit_cancel(self->visits[i]);
}
