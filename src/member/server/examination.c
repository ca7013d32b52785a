#include "server/examination.h"

#include "api/examine.h"
#include "base/crc.h"
#include "base/log.h"
#include "server/member_report.h"
#include "state/v2_account.h"

#define DIFFERENCES_BYTES_MAX 2048

/* Thread: any. */
static void report_health(void *ctx, const struct replica_view *view, struct arena *arena,
                          Coraclepb__HealthResponse *health)
{
    const struct examination *self = ctx;
    Doctorpb__Chart *report = member_report_new_brief(self->config, self->tls, arena);
    member_report_add_view(report, view, arena);
    health->problems = report->problems;
    health->n_problems = report->n_problems;
    health->connected_ids = ARENA_ARRAY(arena, uint64_t, report->n_members);
    for (size_t i = 0; i < report->n_members; i++)
        if (report->members[i]->id != view->member_id && !report->members[i]->is_unreachable)
            health->connected_ids[health->n_connected_ids++] = report->members[i]->id;
}

static Doctorpb__Chart *describe(void *ctx, struct arena *arena)
{
    struct examination *self = ctx;
    char origin[ORIGIN_TEXT_BYTES], history[HISTORY_TEXT_BYTES];
    Doctorpb__Chart *report = member_report_new(self->config, self->jwt, self->tls, arena);
    const struct replica_view *view = replica_view_get(self->life->replica);
    member_report_add_view(report, view, arena);
    report->has_v2_users = v2_auth_enabled(view->mvcc);
    report->origin =
        report_text(arena, origin_format(peers_origin(self->life->bridge.peers), origin));
    report->history =
        report_text(arena, history_format(replica_history(self->life->replica), history));
    return report;
}

static void add_disks(void *ctx, Doctorpb__Chart *report, struct arena *arena)
{
    const struct examination *self = ctx;
    member_report_add_disks(report, self->config, arena);
}

/* ── Settings that differ ───────────────────────────────────────────────────────────────────── */

/* Remembers the text, and says whether it is news. */
static bool is_news(struct examination *self, uint64_t member_id, struct bytes text)
{
    unsigned at = 0;
    while (at < MEMBERS_MAX && self->reported[at].member_id != member_id)
        at++;
    uint32_t checksum = crc32c(0, text);
    if (at < MEMBERS_MAX && self->reported[at].checksum == checksum)
        return false;
    if (at == MEMBERS_MAX)
        at = self->reported_next++ % MEMBERS_MAX;
    self->reported[at].member_id = member_id;
    self->reported[at].checksum = checksum;
    return true;
}

static void greeted(void *ctx, const Doctorpb__Chart *own, const Doctorpb__Chart *theirs)
{
    struct examination *self = ctx;
    struct buf AUTO(buf_done) text = {.limit = DIFFERENCES_BYTES_MAX};
    for (size_t i = 0; i < own->n_settings; i++) {
        const Doctorpb__Setting *ours = own->settings[i];
        const char *value = report_setting(theirs, ours->flag);
        if (value && strcmp(value, ours->value) != 0)
            (void)buf_printf(&text, "%s--%s is %s here and %.64s there", text.len ? "; " : "",
                             ours->flag, ours->value, value)
                .code;
    }
    if (is_news(self, theirs->member_id, buf_bytes(&text)) && text.len)
        LOGW("another member has different settings", LOG_HEX("local-member-id", own->member_id),
             LOG_HEX("remote-peer-id", theirs->member_id),
             LOG_STR("remote-peer-name", theirs->name), LOG_BYTES("differences", buf_bytes(&text)),
             LOG_PROBLEM("differs"));
}

/* ── The call ───────────────────────────────────────────────────────────────────────────────── */

static void examined(void *question, const struct survey_result *result)
{
    if (result)
        examine_question_answer(question, OK, result->reports, result->n_reports);
    else
        examine_question_answer(question, ERR_AGAIN, NULL, 0);
}

static void take_question(void *ctx, struct examine_question *question)
{
    struct examination *self = ctx;
    if (!self->examiner)
        examined(question, NULL);
    else if (!err_ok(peer_examiner_ask(self->examiner, examined, question)))
        examine_question_answer(question, ERR_REQUEST_TOO_MANY_REQUESTS, NULL, 0);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

void examination_init(struct examination *self, const struct config *config, const struct jwt *jwt,
                      const struct member_tls *tls, struct io_loop *loop)
{
    *self = (struct examination){.config = config, .jwt = jwt, .tls = tls};
    examine_use_desk(&(struct examine_desk){
        .loop = loop, .take = take_question, .report_health = report_health, .ctx = self});
}

void examination_start(struct examination *self, struct life *life)
{
    const struct peer_examiner_config examiner = {.net = peers_net(life->bridge.peers),
                                                  .workers = life->transfers,
                                                  .describe = describe,
                                                  .add_disks = add_disks,
                                                  .greeted = greeted,
                                                  .ctx = self};
    self->life = life;
    self->examiner = peer_examiner_new(&examiner);
    peers_set_examiner(life->bridge.peers, self->examiner);
}

void examination_stop(struct examination *self)
{
    if (!self->examiner)
        return;
    peers_set_examiner(TAKE(self->life)->bridge.peers, NULL);
    peer_examiner_free(TAKE(self->examiner));
}
