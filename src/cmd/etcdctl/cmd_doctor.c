/* etcdctl doctor. It asks the given endpoints, and then the other client URLs of the member list:
 *
 *     Status ─> Examine ─┬─ all members' reports
 *                        └─ Unimplemented (etcd) ─> MemberList, and its metrics at the end
 *
 * Status has the short deadline of a dial, so that a dead endpoint costs little. */
#include "client/follow.h"
#include "etcdctl/cluster.h"
#include "etcdctl/recover.h"

#include "base/check.h"
#include "base/duration.h"
#include "coraclepb.pb-c.h"
#include "doctor/adapter.h"
#include "doctor/check.h"
#include "server/member_report.h"
#include "tls/summary.h"

/* Beyond --dial-timeout: for a login and the first answer. */
#define STATUS_MS 1000

struct doctor {
    struct ctl *ctl;
    struct reports reports;
    Doctorpb__Chart *own;
    unsigned open_count;
};

/* The calls to one endpoint. */
struct inquiry {
    struct doctor *doctor;
    unsigned index;
    Doctorpb__Link *link;
    const Etcdserverpb__StatusResponse *status;
};

static void call(struct inquiry *self, const struct client_method *method,
                 const ProtobufCMessage *message, uint64_t timeout_ms,
                 void (*done)(void *ctx, const struct client_result *result))
{
    struct ctl *ctl = self->doctor->ctl;
    (void)client_call_start(ctl->client, &(struct client_request){.method = method,
                                                                  .message = message,
                                                                  .timeout_ms = timeout_ms,
                                                                  .endpoint = (int)self->index,
                                                                  .arena = &ctl->arena,
                                                                  .done = done,
                                                                  .ctx = self});
}

static Doctorpb__Outcome outcome_of(const struct client_result *result, const char *failure)
{
    if (result->tls_failed)
        return DOCTORPB__OUTCOME__TLS;
    if (!failure[0])
        return result->status == GRPC_DEADLINE_EXCEEDED ? DOCTORPB__OUTCOME__MUTE
                                                        : DOCTORPB__OUTCOME__DENIED;
    if (strstr(failure, "lookup "))
        return DOCTORPB__OUTCOME__NO_NAME;
    if (strstr(failure, "refused") || strstr(failure, "no such file"))
        return DOCTORPB__OUTCOME__REFUSED;
    if (strstr(failure, "timeout"))
        return strstr(failure, "dial ") ? DOCTORPB__OUTCOME__SILENT : DOCTORPB__OUTCOME__MUTE;
    return strstr(failure, "dial ") ? DOCTORPB__OUTCOME__NO_ROUTE : DOCTORPB__OUTCOME__CLOSED;
}

static void finish(struct inquiry *self, const struct client_result *result)
{
    struct ctl *ctl = self->doctor->ctl;
    if (result->status != GRPC_OK) {
        const char *failure = client_endpoint_failure(ctl->client, self->index);
        Doctorpb__Outcome outcome = outcome_of(result, failure);
        self->link->outcome = outcome;
        if (outcome == DOCTORPB__OUTCOME__TLS || outcome == DOCTORPB__OUTCOME__DENIED)
            self->link->detail = arena_copy_str(
                &ctl->arena, outcome == DOCTORPB__OUTCOME__TLS ? result->detail : result->text);
    }
    if (--self->doctor->open_count == 0)
        io_loop_stop(ctl->loop);
}

/* ── A member that runs etcd ────────────────────────────────────────────────────────────────── */

static Doctorpb__Chart *report_of_status(const Etcdserverpb__StatusResponse *status,
                                         const Etcdserverpb__MemberListResponse *list,
                                         struct arena *arena)
{
    Doctorpb__Chart *report = REPORT_NEW(arena, Chart, chart);
    report->kind = DOCTORPB__KIND__OTHER;
    report->member_id = status->header->member_id;
    report->cluster_id = status->header->cluster_id;
    report->version = status->version;
    report->has_data = true;
    for (size_t i = 0; i < list->n_members && i < MEMBERS_MAX; i++) {
        const Etcdserverpb__Member *from = list->members[i];
        const struct member member = {
            .id = from->id,
            .learner = from->islearner,
            .name = from->name,
            .peer_urls = {(const char *const *)from->peerurls, from->n_peerurls},
            .client_urls = {(const char *const *)from->clienturls, from->n_clienturls}};
        report_add_members(report, arena, &member, 1);
        if (from->id == report->member_id)
            report->name = report_member_name(report->members[i], arena);
    }
    return report;
}

static void on_members(void *ctx, const struct client_result *result)
{
    struct inquiry *self = ctx;
    struct arena *arena = &self->doctor->ctl->arena;
    if (result->status == GRPC_OK)
        (void)reports_add(&self->doctor->reports,
                          report_of_status(self->status, (const void *)result->response, arena));
    /* etcd refuses this call on a learner, which has answered all the same. */
    finish(self, &(struct client_result){.status = GRPC_OK});
}

static void complete_old_report(struct inquiry *self)
{
    struct ctl *ctl = self->doctor->ctl;
    const Etcdserverpb__StatusResponse *status = self->status;
    Doctorpb__Chart *report = status ? reports_target(&self->doctor->reports, self->link) : NULL;
    if (!report || !report_runs(report) || report->lists_problems)
        return;
    struct bytes page =
        client_metrics_fetch(self->link->url, ctl->tls, ctl_timeout_ms(ctl), &ctl->arena);
    adapter_read_status(report, status, &ctl->arena);
    adapter_read_metrics(report, page, &ctl->arena);
}

/* ── The calls ──────────────────────────────────────────────────────────────────────────────── */

static void on_examined(void *ctx, const struct client_result *result)
{
    static const Etcdserverpb__MemberListRequest list = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    struct inquiry *self = ctx;
    const Coraclepb__ExamineResponse *response = (const void *)result->response;
    /* etcd's learners refuse every call that they do not know to be harmless. */
    if (result->status == GRPC_UNIMPLEMENTED || (!response && self->status->islearner)) {
        call(self, &client_cluster_member_list, &list.base, ctl_timeout_ms(self->doctor->ctl),
             on_members);
        return;
    }
    for (size_t i = 0; response && i < response->n_charts; i++)
        if (response->charts[i]->kind != DOCTORPB__KIND__CLIENT)
            (void)reports_add(&self->doctor->reports, response->charts[i]);
    finish(self, result);
}

static void on_status(void *ctx, const struct client_result *result)
{
    static const Coraclepb__ExamineRequest examine = CORACLEPB__EXAMINE_REQUEST__INIT;
    struct inquiry *self = ctx;
    const Etcdserverpb__StatusResponse *status = (const void *)result->response;
    if (!status || !status->header) {
        finish(self, result);
        return;
    }
    self->status = status;
    self->link->member_id = status->header->member_id;
    const Doctorpb__Chart *known = reports_target(&self->doctor->reports, self->link);
    if (known && known->is_examined && !self->link->is_given &&
        known->cluster_id == status->header->cluster_id)
        finish(self, result);
    else
        call(self, &client_inspect_examine, &examine.base,
             ctl_timeout_ms(self->doctor->ctl) + EXAMINE_MS, on_examined);
}

/* Asks at all links from `first` on. Returns an exit code. */
static int ask(struct doctor *self, size_t first)
{
    static const Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct ctl *ctl = self->ctl;
    unsigned count = (unsigned)(self->own->n_links - first);
    const char **urls = ARENA_ARRAY(&ctl->arena, const char *, count + 1);
    struct inquiry *inquiries = ARENA_ARRAY(&ctl->arena, struct inquiry, count);
    for (unsigned i = 0; i < count; i++) {
        inquiries[i] = (struct inquiry){self, i, self->own->links[first + i]};
        urls[i] = inquiries[i].link->url;
    }
    int code = ctl_connect(ctl, (struct strings){urls, count});
    if (code)
        return code;
    io_loop_refresh(ctl->loop);
    self->open_count = count;
    for (unsigned i = 0; i < count; i++)
        call(&inquiries[i], &client_maintenance_status, &status.base,
             duration_ms(ctl->options.dial_timeout_ns) + STATUS_MS, on_status);
    while (self->open_count > 0)
        io_loop_run(ctl->loop);
    for (unsigned i = 0; i < count; i++)
        complete_old_report(&inquiries[i]);
    return CTL_OK;
}

/* ── Where to ask ───────────────────────────────────────────────────────────────────────────── */

static Doctorpb__Link *add_link(struct doctor *self, const char *url)
{
    struct arena *arena = &self->ctl->arena;
    Doctorpb__Link *link = REPORT_NEW(arena, Link, link);
    link->url = report_text(arena, url);
    REPORT_ADD(arena, self->own, links, link);
    return link;
}

/* An endpoint may be given without its scheme. */
static Doctorpb__Link *find_link(const struct doctor *self, const char *url)
{
    const char *slashes = strstr(url, "://");
    for (size_t i = 0; i < self->own->n_links; i++) {
        Doctorpb__Link *link = self->own->links[i];
        if (strcmp(link->url, url) == 0 || (slashes && strcmp(link->url, slashes + 3) == 0))
            return link;
    }
    return NULL;
}

/* "localhost" in the list is this host only if the whole cluster is here. */
static bool leads_to(const struct doctor *self, const Doctorpb__Member *member, const char *url)
{
    struct ctl *ctl = self->ctl;
    const char *first = ctl->options.endpoints.items[0];
    if (!strstr(first, "://"))
        first = arena_printf(&ctl->arena, "http://%s", first);
    return report_url_scope(url) == REPORT_SCOPE_NETWORK ||
           (report_url_scope(first) != REPORT_SCOPE_NETWORK &&
            !report_urls_leave_host(member->peer_urls, member->n_peer_urls));
}

/* A client certificate is a login too, and a plain URL would not see it. */
static void follow_list(struct doctor *self, const Doctorpb__Chart *list)
{
    const struct client_config named = ctl_named(self->ctl);
    for (size_t m = 0; m < list->n_members; m++) {
        const Doctorpb__Member *member = list->members[m];
        for (size_t i = 0; i < member->n_client_urls && i < REPORT_DIALS_MAX; i++) {
            char *url = member->client_urls[i];
            Doctorpb__Link *link = find_link(self, url);
            if (!link && !(client_may_follow(&named, url) && leads_to(self, member, url)))
                continue;
            link = link ? link : add_link(self, url);
            link->url = url;
            link->name = report_member_name(member, &self->ctl->arena);
            link->member_id = member->id;
        }
    }
}

/* No member knows this host's copy of the CA, and etcd does not check its clients' certificates. An
 * expired file either has made the dials fail, or is not needed. */
static void add_own_certificate(struct doctor *self, enum tls_group which, const char *flag)
{
    struct tls_group_status status;
    tls_context_poll(self->ctl->tls, which, &status);
    if (status.not_after_s > time(NULL))
        member_report_add_certificate(self->own, flag,
                                      (struct tls_expiry){status.not_after_s, status.notice_s},
                                      &self->ctl->arena);
}

static int print_findings(struct doctor *self)
{
    struct findings findings = {.arena = &self->ctl->arena};
    struct buf AUTO(buf_done) out = {0};
    if (self->ctl->tls) {
        add_own_certificate(self, TLS_GROUP_CERT, "cert");
        /* A bundle, such as the system's, has authorities that the cluster does not use. */
        if (tls_context_summary(self->ctl->tls, TLS_GROUP_CA).count == 1)
            add_own_certificate(self, TLS_GROUP_CA, "cacert");
    }
    doctor_check(&self->reports, NULL, &findings);
    CHECK(err_ok(self->ctl->format == FORMAT_JSON ? findings_put_json(&findings, &out)
                                                  : findings_put_text(&findings, &out)));
    (void)fwrite(out.data, 1, out.len, stdout);
    return findings_have_failure(&findings) ? CTL_ERROR : CTL_OK;
}

static int examine(struct doctor *self)
{
    struct ctl *ctl = self->ctl;
    const struct strings given = ctl->options.endpoints;
    self->own = REPORT_NEW(&ctl->arena, Chart, chart);
    self->own->kind = DOCTORPB__KIND__CLIENT;
    self->own->name = report_text(&ctl->arena, "etcdctl");
    self->own->is_examined = true;
    CHECK(reports_add(&self->reports, self->own));
    for (unsigned i = 0; i < given.count; i++)
        add_link(self, given.items[i])->is_given = true;
    int code = ask(self, 0);
    const Doctorpb__Chart *list = reports_authority(&self->reports);
    if (list)
        follow_list(self, list);
    return code || self->own->n_links == given.count ? code : ask(self, given.count);
}

int doctor_examine(struct ctl *ctl, struct reports *ret_reports)
{
    struct doctor self = {.ctl = ctl};
    int code = examine(&self);
    *ret_reports = self.reports;
    return code;
}

int command_run_doctor(struct ctl *ctl, const void *options, struct strings args)
{
    struct doctor self = {.ctl = ctl};
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_JSON)
        return ctl_format_unsupported(ctl);
    int code = examine(&self);
    return code ? code : print_findings(&self);
}
