#include "archiver/follow_link.h"

#include "archive/object.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/crc.h"
#include "client/metrics_page.h"
#include "coraclepb.pb-c.h"
#include "etcdserverpb.pb-c.h"

#include <stdarg.h>

#define ARENA_BLOCK_BYTES 4096

err link_fail(struct link *self, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (!self->failure[0])
        (void)vsnprintf(self->failure, sizeof(self->failure), format, args);
    va_end(args);
    return ERR_UNREACHABLE;
}

const char *link_login_advice(struct bytes error)
{
    const err refusals[] = {ERR_USER_EMPTY, ERR_AUTH_FAILED, ERR_PERMISSION_DENIED};
    for (size_t i = 0; i < COUNT(refusals) && error.len; i++)
        if (memmem(error.data, error.len, err_text(refusals[i]), strlen(err_text(refusals[i]))))
            return "; authentication is on, and a backup needs the role root: set "
                   "ETCDCTL_USER='root:PASSWORD' in backup.secrets";
    return "";
}

err link_fail_call(struct link *self, const char *what, const struct client_result *result)
{
    if (!self->ctl.client) /* link_done is ending the call */
        return ERR_UNREACHABLE;
    const char *endpoint = self->endpoint == CLIENT_ANY_ENDPOINT
                               ? "any member"
                               : client_endpoint(self->ctl.client, (unsigned)self->endpoint);
    struct bytes why = result->text.len ? result->text : BYTES_LIT("the member has ended the call");
    why = result->detail.len ? result->detail : why;
    return link_fail(self, "cannot %s at %s: %.*s%s", what, endpoint, (int)why.len,
                     (const char *)why.data, link_login_advice(result->text));
}

struct client_request link_request(struct link *self, const struct client_method *method,
                                   const ProtobufCMessage *message, struct arena *arena)
{
    return (struct client_request){.method = method,
                                   .message = message,
                                   .timeout_ms = ctl_timeout_ms(&self->ctl),
                                   .endpoint = self->endpoint,
                                   .has_leader = true,
                                   .arena = arena};
}

static struct client_result call(struct link *self, const struct client_method *method,
                                 const ProtobufCMessage *message, struct arena *arena)
{
    const struct client_request request = link_request(self, method, message, arena);
    return client_call_wait(self->ctl.client, &request);
}

/* etcd lacks the call, and a proxy may refuse it with a status of its own. */
static err ask_history(struct link *self, struct arena *arena, uint64_t *ret_id)
{
    Coraclepb__HistoryRequest request = CORACLEPB__HISTORY_REQUEST__INIT;
    struct client_result result = call(self, &client_inspect_history, &request.base, arena);
    if (result.status == GRPC_UNAVAILABLE || result.status == GRPC_DEADLINE_EXCEEDED)
        return link_fail_call(self, "get the history's ID", &result);
    self->lacks_history = result.status == GRPC_UNIMPLEMENTED;
    const Coraclepb__HistoryResponse *history =
        result.status == GRPC_OK ? (const void *)result.response : NULL;
    if (!self->lacks_history)
        self->lacks_v2 = history && (history->hides_v2_keys || history->has_v2_store);
    /* Such a watch would skip revisions. With a password the archive goes on without a gap. */
    if (history && history->hides_v2_keys)
        return link_fail(self,
                         "v2 authentication is on, and only root may read the v2 keys; set "
                         "ETCDCTL_USER='root:PASSWORD'");
    *ret_id = history ? history->id : 0;
    return OK;
}

struct link_size link_size_of(const Etcdserverpb__StatusResponse *status)
{
    uint64_t store_bytes = status->dbsize > 0 ? (uint64_t)status->dbsize : 0;
    return (struct link_size){store_bytes, status->dbsizeinuse > 0 ? (uint64_t)status->dbsizeinuse
                                                                   : store_bytes};
}

bool link_is_etcd_with_v2(const struct ctl *ctl, const char *endpoint,
                          const Etcdserverpb__StatusResponse *status)
{
    const struct bytes ours = BYTES_LIT("\ncoracle_"), nodes = BYTES_LIT("\"nodes\":");
    const struct client_page_request request = {.base = endpoint,
                                                .path = "/v2/keys/",
                                                .method = "GET",
                                                .user_agent = "etcd-backup",
                                                .tls = ctl->tls,
                                                .timeout_ms = ctl_timeout_ms(ctl)};
    struct client_page page;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    if (strverscmp(status->version, "3.6") >= 0)
        return false;
    struct bytes metrics = client_metrics_fetch(endpoint, ctl->tls, request.timeout_ms, &arena);
    if (!metrics.len || memmem(metrics.data, metrics.len, ours.data, ours.len) ||
        client_page_fetch(&request, &arena, &page).code)
        return false;
    return page.status == 401 || (page.status == 200 && page.body.len &&
                                  memmem(page.body.data, page.body.len, nodes.data, nodes.len));
}

static err probe_once(struct link *self, struct link_probe *ret_probe)
{
    static uint8_t first_key[1];
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    range.key = (ProtobufCBinaryData){.len = sizeof(first_key), .data = first_key};
    range.count_only = true;
    uint64_t asked_ms = clock_mono_ms();
    struct client_result result = call(self, &client_kv_range, &range.base, &arena);
    if (result.status != GRPC_OK)
        return link_fail_call(self, "read", &result);
    self->endpoint = (int)result.endpoint;
    const Etcdserverpb__ResponseHeader *header =
        ((const Etcdserverpb__RangeResponse *)result.response)->header;
    if (!header || header->revision < 1 || header->revision == INT64_MAX)
        return link_fail(self, "the member's answer has no revision");

    /* After that read, the member's index is at least any that was committed before it. */
    result = call(self, &client_maintenance_status, &status.base, &arena);
    if (result.status != GRPC_OK)
        return link_fail_call(self, "get the status", &result);
    const Etcdserverpb__ResponseHeader *later =
        ((const Etcdserverpb__StatusResponse *)result.response)->header;
    if (later && later->cluster_id != header->cluster_id)
        return link_fail(self, "the cluster's ID has changed");
    uint64_t history_id = 0;
    /* Each time, because the member may have moved from etcd to Coracle during this link. */
    bool lacked_history = self->lacks_history;
    TRY(ask_history(self, &arena, &history_id));
    if (self->lacks_history && !lacked_history)
        self->lacks_v2 = link_is_etcd_with_v2(
            &self->ctl, client_endpoint(self->ctl.client, (unsigned)self->endpoint),
            (const void *)result.response);
    *ret_probe = (struct link_probe){
        .cluster_id = header->cluster_id,
        .history_id = history_id,
        .revision = header->revision,
        .index = ((const Etcdserverpb__StatusResponse *)result.response)->raftindex,
        .size = link_size_of((const void *)result.response),
        .asked_ms = asked_ms};
    return OK;
}

/* A call waits while the member is down, so a restore can come between those of one probe. The old
 * revision must not begin the timeline of the new history. */
err link_probe(struct link *self, struct link_probe *ret_probe)
{
    struct link_probe probe = {0};
    TRY(probe_once(self, &probe));
    if (probe.history_id != self->history_id)
        TRY(probe_once(self, &probe));
    self->history_id = probe.history_id;
    *ret_probe = probe;
    return OK;
}

err link_auth(struct link *self, uint64_t *ret_auth)
{
    Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    struct client_result result = call(self, &client_auth_status, &request.base, &arena);
    if (result.status != GRPC_OK && result.status != GRPC_UNIMPLEMENTED)
        return link_fail_call(self, "get the status of authentication", &result);
    const Etcdserverpb__AuthStatusResponse *status = (const void *)result.response;
    *ret_auth = status ? archive_auth_of(status->authrevision, status->enabled) : 0;
    return OK;
}

uint32_t link_voters(struct link *self)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    const Etcdserverpb__MemberListResponse *list =
        (const void *)call(self, &client_cluster_member_list, &request.base, &arena).response;
    uint32_t sum = 0;
    for (size_t i = 0; list && i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        const uint32_t id = crc32c(0, bytes_of(&member->id, sizeof(member->id)));
        for (size_t at = 0; !member->islearner && at < member->n_peerurls; at++)
            sum += crc32c(id, bytes_str(member->peerurls[at]));
    }
    return sum;
}

bool link_is_coracle(struct link *self)
{
    Coraclepb__TopRequest request = CORACLEPB__TOP_REQUEST__INIT;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    request.limit = 1;
    return call(self, &client_inspect_top, &request.base, &arena).status == GRPC_OK;
}

err link_open(struct link *self, const struct ctl_options *options, struct link_probe *ret_probe)
{
    *self = (struct link){.ctl.options = *options, .endpoint = CLIENT_ANY_ENDPOINT};
    arena_init(&self->ctl.arena, ARENA_BLOCK_BYTES);
    if (ctl_connect(&self->ctl, options->endpoints) != CTL_OK)
        return link_fail(self, "cannot use the endpoints or the certificates");
    return link_probe(self, ret_probe);
}

void link_done(struct link *self)
{
    client_free(TAKE(self->ctl.client));
    ctl_done(&self->ctl);
}

struct wire_kv link_kv(const Mvccpb__KeyValue *kv)
{
    return (struct wire_kv){.key = bytes_of(kv->key.data, kv->key.len),
                            .create = kv->create_revision,
                            .mod = kv->mod_revision,
                            .version = kv->version,
                            .value = bytes_of(kv->value.data, kv->value.len),
                            .lease = kv->lease};
}
