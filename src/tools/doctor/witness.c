#include "doctor/witness.h"

#include "bolt/reader.h"
#include "client/follow.h"
#include "client/metrics_page.h"
#include "etcdserverpb.pb-c.h"
#include "peer/auth_report.h"
#include "peer/fetch.h"
#include "peer/visit.h"
#include "tls/context.h"
#include "wire/binary.h"

#include <inttypes.h>
#include <stdlib.h>

#define WHOLE_STORE_TIMEOUT_MS 60000       /* for a question that reads all data */
#define SNAPSHOT_BYTES_MAX     (256 << 20) /* it is held in memory */
#define USER_AGENT             "coracle-doctor"

#define REMEDY_ROOT "Set ETCDCTL_USER=root:PASSWORD for this check."
#define REMEDY_URL  "Let it advertise an https client URL; the password is sent to no plain one."
#define REMEDY_TLS  "Set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY for this check."

#define TEXT(...) arena_printf(self->arena, __VA_ARGS__)

static bool fail(struct witness *self, const char *why)
{
    self->failure = why;
    return false;
}

static struct tls_context *tls_for(const struct witness *self, const char *url)
{
    return url != self->url && self->client_tls ? self->client_tls : self->tls;
}

/* ── Pages ──────────────────────────────────────────────────────────────────────────────────── */

/* Only the question for a hash has a body. *page is set also on failure. */
static bool get(struct witness *self, const char *url, const char *path, const char *body,
                struct client_page *page)
{
    const struct client_page_request request = {.base = url,
                                                .path = path,
                                                .method = "GET",
                                                .content_type = body ? "application/json" : NULL,
                                                .body = body ? bytes_str(body) : BYTES_NONE,
                                                .user_agent = USER_AGENT,
                                                .tls = tls_for(self, url),
                                                .timeout_ms = body ? WHOLE_STORE_TIMEOUT_MS
                                                                   : VISIT_TIMEOUT_MS,
                                                .header = "x-coracle-auth"};
    *page = (struct client_page){0};
    if (self->is_silent)
        return false;
    err e = client_page_fetch(&request, self->arena, page);
    if (e.code && self->url && url != self->url && strncmp(url, "https:", 6) == 0)
        self->remedy = self->remedy ?: REMEDY_TLS;
    if (e.code)
        return fail(self, page->failure ?: err_text(e));
    if (page->status == 200)
        return true;
    const char *text = arena_copy_str(self->arena, page->body);
    return fail(self, TEXT("%s: %.*s", path, (int)strcspn(text, "\n"), text));
}

void witness_init(struct witness *self, const Doctorpb__Member *member, struct tls_context *tls,
                  const struct client_config *named, struct arena *arena)
{
    struct client_page page = {0};
    struct peer_fetch_result reported = {0};
    *self = (struct witness){member, tls, .named = named, .arena = arena,
                             .failure = "it has no peer URL"};
    for (size_t i = 0; i < member->n_peer_urls && !self->url; i++)
        if (get(self, member->peer_urls[i], "/version", NULL, &page))
            self->url = member->peer_urls[i];
    self->is_silent = !self->url;
    if (self->url)
        (void)peer_version_parse(page.body, &reported);
    self->version = TEXT("%s", reported.server_version);
    const struct tls_settings files = {.ca_file = getenv("ETCDCTL_CACERT"),
                                       .cert_file = getenv("ETCDCTL_CERT"),
                                       .key_file = getenv("ETCDCTL_KEY")};
    struct tls_refusal refusal;
    if ((files.ca_file || files.cert_file) &&
        tls_context_new(&files, &self->client_tls, &refusal).code)
        self->remedy = TEXT("%s.", refusal.reason.text);
}

void witness_done(struct witness *self)
{
    client_free(self->client);
    if (self->loop) {
        io_loop_run_once(self->loop, 0);
        io_loop_free(self->loop);
    }
    tls_context_free(self->client_tls);
}

/* ── gRPC ───────────────────────────────────────────────────────────────────────────────────── */

static err open_client(struct witness *self)
{
    char *user = TEXT("%s", getenv("ETCDCTL_USER") ?: ""), *colon = strchr(user, ':');
    const char *password = getenv("ETCDCTL_PASSWORD");
    if (colon && !password) {
        *colon = '\0';
        password = colon + 1;
    }
    /* The peer port serves gRPC too, but not with TLS. */
    bool is_peer_port_fit =
        strncmp(self->url, "https:", 6) != 0 &&
        (!password || !self->client_url || client_may_follow(self->named, self->url));
    const char *url = is_peer_port_fit ? self->url : self->client_url;
    if (!url)
        return ERR_UNREACHABLE;
    if (password && !client_may_follow(self->named, url)) {
        password = NULL;
        self->keeps_password = true;
    }
    const struct client_config config = {.endpoints = &url,
                                         .endpoint_count = 1,
                                         .user = user,
                                         .password = password,
                                         .user_agent = USER_AGENT,
                                         .tls = tls_for(self, url),
                                         .fail_if_refused = true};
    if (!self->loop)
        TRY(io_loop_new(&self->loop));
    io_loop_refresh(self->loop);
    return self->client ? OK : client_new(self->loop, &config, &self->client);
}

static bool call(struct witness *self, struct client_request request, const void **ret_response)
{
    err e = open_client(self);
    if (e.code)
        return fail(self, "its client port cannot be asked");
    request.arena = self->arena;
    struct client_result result = client_call_wait(self->client, &request);
    if (result.status == GRPC_PERMISSION_DENIED ||
        (result.text.len && memmem(result.text.data, result.text.len, "user", 4)))
        self->remedy = self->keeps_password ? REMEDY_URL : REMEDY_ROOT;
    if (result.status != GRPC_OK)
        return fail(self, arena_copy_str(self->arena, result.text));
    *ret_response = result.response;
    return true;
}

static const Etcdserverpb__StatusResponse *call_status(struct witness *self)
{
    const Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const void *response = NULL;
    (void)call(self,
               (struct client_request){&client_maintenance_status, &request.base,
                                       .timeout_ms = VISIT_TIMEOUT_MS},
               &response);
    return response;
}

static bool call_hash(struct witness *self, int64_t revision, struct peer_hash *ret_hash)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const void *answer = NULL;
    request.revision = revision;
    if (!call(self,
              (struct client_request){&client_maintenance_hash_kv, &request.base,
                                      .timeout_ms = WHOLE_STORE_TIMEOUT_MS},
              &answer))
        return false;
    const Etcdserverpb__HashKVResponse *response = answer;
    *ret_hash = (struct peer_hash){.revision = response->header ? response->header->revision : 0,
                                   .hash = response->hash,
                                   .compact_revision = response->compact_revision};
    return true;
}

static void keep_piece(void *file, const ProtobufCMessage *message)
{
    const Etcdserverpb__SnapshotResponse *piece = (const Etcdserverpb__SnapshotResponse *)message;
    (void)buf_append(file, bytes_of_field(piece->blob)); /* a file that is cut does not open */
}

/* The releases whose revisions of users drift apart are those that tell them in no other way. */
static bool read_snapshot(struct witness *self, uint64_t *ret_revision)
{
    const Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    const Etcdserverpb__StatusResponse *status = call_status(self);
    if (!status)
        return false;
    if (status->dbsize >= SNAPSHOT_BYTES_MAX)
        return fail(self, "its metrics do not tell it, and its snapshot is too large to read");
    AUTO(buf_done) struct buf bytes;
    struct bolt_file file;
    struct bytes value;
    const void *unused;
    buf_init(&bytes, SNAPSHOT_BYTES_MAX);
    if (!call(self,
              (struct client_request){&client_maintenance_snapshot, &request.base,
                                      .timeout_ms = WHOLE_STORE_TIMEOUT_MS, .piece = keep_piece,
                                      .pieces_pass = true, .ctx = &bytes},
              &unused))
        return false;
    if (bolt_file_open(&file, buf_bytes(&bytes), NULL).code ||
        !bolt_bucket_find(&file, BYTES_LIT("auth"), BYTES_LIT("authRevision"), &value) ||
        value.len != 8)
        return fail(self, "its snapshot cannot be read");
    *ret_revision = bytes_get_be64(value.data);
    return true;
}

/* ── The questions ──────────────────────────────────────────────────────────────────────────── */

const char *witness_members(struct witness *self)
{
    struct client_page page;
    const struct member *members;
    size_t count;
    const char *text = NULL;
    if (!get(self, self->url, "/members", NULL, &page))
        return NULL;
    self->failure = "its answer lists no members";
    if (peer_members_parse(page.body, self->arena, &members, &count).code)
        return NULL;
    for (size_t i = 0; i < count; i++)
        text = TEXT("%s%s%" PRIx64, text ?: "", text ? "," : "", members[i].id);
    return text;
}

/* Empty if they cannot be read. A client URL such as http://localhost:2379 leads to another member
 * from here. */
static struct bytes get_metrics(struct witness *self, const char *url)
{
    struct client_page page;
    const char *id = TEXT("etcd_server_id{server_id=\"%" PRIx64 "\"}", self->member->id);
    if (!url || !get(self, url, "/metrics", NULL, &page) || !client_metrics_value(page.body, id, 0))
        return BYTES_NONE;
    self->client_url = url;
    return page.body;
}

bool witness_auth_revision(struct witness *self, uint64_t *ret_revision)
{
    struct client_page page;
    struct bytes metrics = BYTES_NONE;
    if (!get(self, self->url, "/version", NULL, &page))
        return false;
    self->failure = "its metrics do not tell it";
    for (size_t i = 0; i < self->member->n_client_urls && !metrics.len; i++)
        metrics = get_metrics(self, self->member->client_urls[i]);
    const struct auth_report report = auth_report_read(page.header, BYTES_NONE);
    int64_t value = report.kind == AUTH_PEER_REPORTING
                        ? (int64_t)report.revision
                        : client_metrics_value(metrics, "etcd_debugging_auth_revision", -1);
    if (value < 0)
        return strverscmp(self->version, "3.5") < 0 && read_snapshot(self, ret_revision);
    *ret_revision = (uint64_t)value;
    return true;
}

/* *lacks_page is set also on failure. */
static bool get_hash(struct witness *self, int64_t revision, struct peer_hash *ret_hash,
                     bool *lacks_page)
{
    struct client_page page;
    AUTO(buf_done) struct buf body = {0};
    peer_hash_request_write(revision, &body);
    bool got = get(self, self->url, "/members/hashkv",
                   arena_copy_str(self->arena, buf_bytes(&body)), &page);
    *lacks_page = page.status == 404;
    return got &&
           (err_ok(peer_hash_parse(page.body, ret_hash)) || fail(self, "its answer is no hash"));
}

bool witness_revision(struct witness *self)
{
    struct bytes metrics = get_metrics(self, self->client_url);
    bool lacks_page;
    self->revision = client_metrics_value(metrics, "etcd_debugging_mvcc_current_revision", 0);
    self->compact_revision =
        client_metrics_value(metrics, "etcd_debugging_mvcc_compact_revision", 0);
    if (self->revision > 0)
        return true;
    if (get_hash(self, 0, &self->spare_hash, &lacks_page)) {
        self->revision = self->spare_hash.revision;
        self->compact_revision = self->spare_hash.compact_revision;
        return true;
    }
    const Etcdserverpb__StatusResponse *status = lacks_page ? call_status(self) : NULL;
    self->revision = status && status->header ? status->header->revision : 0;
    return self->revision > 0;
}

static bool hash_at(struct witness *self, int64_t revision, struct peer_hash *ret_hash)
{
    bool lacks_page;
    return get_hash(self, revision, ret_hash, &lacks_page) ||
           (lacks_page && call_hash(self, revision, ret_hash));
}

/* etcd 3.4 does not answer if it lacks a revision, so it is not asked for one that it is known to
 * lack. Older etcd hashes the revision of its last compaction only as "the newest". */
bool witness_hash(struct witness *self, int64_t revision, struct peer_hash *ret_hash)
{
    struct peer_hash newest = self->spare_hash;
    self->spare_hash.revision = 0;
    if (self->revision <= 0)
        return false;
    if (newest.revision != revision && revision <= self->revision) {
        if (revision > self->compact_revision) {
            bool got = hash_at(self, revision, ret_hash);
            if (got || !strstr(self->failure, "compacted"))
                return got;
        }
        if (revision == self->revision && !hash_at(self, 0, &newest))
            return false;
    }
    if (newest.revision != revision)
        return fail(self, TEXT("it does not have revision %" PRId64, revision));
    *ret_hash = newest;
    return true;
}
