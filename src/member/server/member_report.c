#include "server/member_report.h"

#include "api/inspect.h"
#include "api/maintenance.h"
#include "base/array.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/duration.h"
#include "base/etcd_version.h"
#include "base/metrics.h"
#include "base/release.h"
#include "config/cluster_list.h"
#include "io/disk.h"
#include "io/resources.h"
#include "mvcc/view.h"
#include "peer/fitness.h"
#include "server/memory_limit.h"
#include "server/problems.h"
#include "server/repair.h"
#include "tls/expiry.h"
#include "tls/summary.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <unistd.h>

#define URLS_MAX 64u
/* No history grows so long. As in etcd, mode `revision` reads "1s" as this many revisions, and mode
 * `periodic` reads "10000" as hours. */
#define ENDLESS_REVISIONS INT64_C(1000000000)
#define ENDLESS_PERIOD_NS (INT64_C(10000) * 3600 * 1000000000)

static char *fingerprint(struct arena *arena, struct bytes what)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256(what.data, what.len, digest));
    return arena_printf(arena, "%08" PRIx32, bytes_get_be32(digest));
}

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

static void add_setting(Doctorpb__Chart *self, struct arena *arena, const char *flag,
                        const char *value)
{
    Doctorpb__Setting *setting = REPORT_NEW(arena, Setting, setting);
    setting->flag = report_text(arena, flag);
    setting->value = report_text(arena, value);
    REPORT_ADD(arena, self, settings, setting);
}

/* A shared secret has no fingerprint here, because a weak one could be guessed from it. */
static const char *token_text(const struct config *config, const struct jwt *jwt,
                              struct arena *arena)
{
    struct buf AUTO(buf_done) key = {0};
    if (!jwt)
        return config->auth_token[0] ? "simple" : "none";
    if (!jwt_put_public_key(jwt, &key))
        return arena_printf(arena, "jwt %s", jwt_method(jwt));
    return arena_printf(arena, "jwt %s key %s", jwt_method(jwt),
                        fingerprint(arena, buf_bytes(&key)));
}

static const char *retention_text(const struct config *config, struct arena *arena)
{
    int64_t period_ns = 0, revisions = 0;
    const char *unused;
    char text[DURATION_TEXT_MAX];
    (void)config_compaction(config, arena, &period_ns, &revisions, &unused);
    if (!period_ns)
        return revisions ? arena_printf(arena, "%" PRId64 " revisions", revisions) : "0";
    (void)duration_text(period_ns, text);
    return arena_copy_str(arena, bytes_str(text));
}

static void add_settings(Doctorpb__Chart *self, const struct config *config, const struct jwt *jwt,
                         struct arena *arena)
{
    const struct {
        const char *flag;
        int64_t value;
    } numbers[] = {{"heartbeat-interval", (int64_t)config->heartbeat_interval_ms},
                   {"election-timeout", (int64_t)config->election_timeout_ms},
                   {"quota-backend-bytes", self->quota_bytes},
                   {"max-request-bytes", (int64_t)config->max_request_bytes},
                   {"max-txn-ops", (int64_t)config->max_txn_ops},
                   {"max-learners", config->max_learners}};
    for (size_t i = 0; i < COUNT(numbers); i++)
        add_setting(self, arena, numbers[i].flag,
                    arena_printf(arena, "%" PRId64, numbers[i].value));
    const char *retention = retention_text(config, arena);
    add_setting(self, arena, "auto-compaction-retention", retention);
    add_setting(self, arena, "auth-token", token_text(config, jwt, arena));
    bool names_users = config->client_cert_auth && self->client_access->demands_certificate;
    add_setting(self, arena, "client-cert-auth", names_users ? "true" : "false");
    self->is_never_compacted = strcmp(retention, "0") == 0 && !config->auto_compaction_at_quota;
}

static char **texts_of(const struct url_list *urls, struct arena *arena, size_t *ret_count)
{
    size_t count = urls->count < URLS_MAX ? urls->count : URLS_MAX;
    char **texts = ARENA_ARRAY(arena, char *, count);
    for (size_t i = 0; i < count; i++)
        texts[i] = report_text(arena, urls->items[i].text);
    *ret_count = count;
    return texts;
}

static void add_urls(Doctorpb__Chart *self, const struct config *config, struct arena *arena)
{
    self->peer_urls = texts_of(&config->advertise_peer_urls, arena, &self->n_peer_urls);
    self->client_urls = texts_of(&config->advertise_client_urls, arena, &self->n_client_urls);
    self->listen_peer_urls = texts_of(&config->listen_peer_urls, arena, &self->n_listen_peer_urls);
    self->listen_client_urls =
        texts_of(&config->listen_client_urls, arena, &self->n_listen_client_urls);
    size_t count;
    char **http = texts_of(&config->listen_client_http_urls, arena, &count);
    for (size_t i = 0; i < count; i++)
        REPORT_ADD(arena, self, listen_client_urls, http[i]);
}

void member_report_add_certificate(Doctorpb__Chart *self, const char *flag,
                                   struct tls_expiry expiry, struct arena *arena)
{
    Doctorpb__Certificate *certificate = REPORT_NEW(arena, Certificate, certificate);
    certificate->flag = report_text(arena, flag);
    certificate->seconds_left = expiry.at_s - time(NULL);
    certificate->notice_seconds = expiry.notice_s;
    REPORT_ADD(arena, self, certificates, certificate);
}

static void add_certificates(Doctorpb__Chart *self, struct arena *arena)
{
    static const char *const flags[TLS_SIDES][TLS_EXPIRY_REMOTE] = {
        [TLS_SIDE_CLIENT] = {"cert-file", "client-cert-file", "trusted-ca-file"},
        [TLS_SIDE_PEER] = {"peer-cert-file", "peer-client-cert-file", "peer-trusted-ca-file"}};
    for (enum tls_side side = 0; side < TLS_SIDES; side++) {
        for (enum tls_expiry_kind kind = 0; kind < TLS_EXPIRY_REMOTE; kind++) {
            struct tls_expiry expiry;
            if (tls_expiry_get(side, kind, &expiry))
                member_report_add_certificate(self, flags[side][kind], expiry, arena);
        }
    }
}

static void add_late_clients(Doctorpb__Chart *self, struct tls_context *context,
                             struct arena *arena)
{
    struct tls_late_list late;
    tls_context_late_clients(context, &late);
    for (unsigned i = 0; i < late.count; i++)
        problems_add_client(self, &late.items[i], time(NULL), arena);
}

static Doctorpb__Access *access_of(const struct member_tls *tls, enum tls_side side,
                                   struct str_list names, struct str_list hosts,
                                   struct arena *arena)
{
    Doctorpb__Access *access = REPORT_NEW(arena, Access, access);
    struct tls_context *context = tls_monitor_context(tls->sides[side]);
    access->demands_certificate = tls->demands_certificate[side];
    if (!access->demands_certificate || !context)
        return access;
    const struct tls_summary revoked = tls_context_summary(context, TLS_GROUP_CRL);
    const struct str_list allowed = names.count ? names : hosts; /* a start refuses both */
    access->authorities = tls_context_summary(context, TLS_GROUP_CA).fingerprint;
    access->revoked = revoked.fingerprint;
    access->revoked_count = revoked.count;
    for (size_t i = 0; i < allowed.count; i++)
        access->allowed_names += crc32c(1, bytes_str(allowed.items[i]));
    return access;
}

Doctorpb__Chart *member_report_new_brief(const struct config *config, const struct member_tls *tls,
                                         struct arena *arena)
{
    Doctorpb__Chart *self = REPORT_NEW(arena, Chart, chart);
    int64_t period_ns = 0, revisions = 0;
    const char *unused;
    (void)config_compaction(config, arena, &period_ns, &revisions, &unused);
    self->has_endless_retention = period_ns >= ENDLESS_PERIOD_NS || revisions >= ENDLESS_REVISIONS;
    self->name = report_text(arena, config->name);
    self->quota_bytes = config_quota_bytes(config) < 0 ? -1 : config_quota_bytes(config);
    self->idle_guards = tls->idle_guards.count;
    self->refuses_tls_files = tls_monitor_refuses_files();
    add_certificates(self, arena);
    if (tls->sides[TLS_SIDE_CLIENT])
        add_late_clients(self, tls_monitor_context(tls->sides[TLS_SIDE_CLIENT]), arena);
    return self;
}

Doctorpb__Chart *member_report_new(const struct config *config, const struct jwt *jwt,
                                   const struct member_tls *tls, struct arena *arena)
{
    Doctorpb__Chart *self = member_report_new_brief(config, tls, arena);
    struct cluster_list list;
    const char *unused;
    self->version = report_text(arena, ETCD_VERSION);
    self->release = report_text(arena, release_version());
    if (!config->join.count &&
        err_ok(cluster_list_parse(arena, config->initial_cluster, &list, &unused)))
        self->initial_cluster = report_text(arena, cluster_list_text(arena, &list));
    self->token_fingerprint = fingerprint(arena, bytes_str(config->initial_cluster_token));
    self->joins = config->join.count || strcmp(config->initial_cluster_state, "existing") == 0;
    self->skips_syncs = config->unsafe_no_fsync;
    self->forces_new_cluster = config->force_new_cluster;
    self->client_access = access_of(tls, TLS_SIDE_CLIENT, config->client_allowed_cn,
                                    config->client_allowed_hostname, arena);
    self->peer_access = access_of(tls, TLS_SIDE_PEER, config->peer_allowed_cn,
                                  config->peer_allowed_hostname, arena);
    add_urls(self, config, arena);
    add_settings(self, config, jwt, arena);
    return self;
}

/* ── A running member ───────────────────────────────────────────────────────────────────────── */

static Doctorpb__Syncs *syncs_of(const struct metric *histogram, struct arena *arena)
{
    Doctorpb__Syncs *syncs = REPORT_NEW(arena, Syncs, syncs);
    syncs->slow_ms = MEMBER_SYNC_SLOW_MS;
    const struct metric_reading reading = metric_read(histogram);
    syncs->count = reading.count;
    for (unsigned i = 1; i <= histogram->bucket_count; i++)
        if (metric_bucket_bound(histogram, i - 1) * 1000 > MEMBER_SYNC_SLOW_MS - 1)
            syncs->slow_count += reading.buckets[i];
    return syncs;
}

/* This runs on the core, so it calls no collector. One of them lists all open descriptors. */
static void add_syncs(Doctorpb__Chart *self, struct arena *arena)
{
    struct metrics_list list AUTO(metrics_unlock) = metrics_lock();
    for (size_t i = 0; i < list.count && !self->syncs; i++)
        if (list.all[i]->kind == METRIC_HISTOGRAM &&
            strcmp(list.all[i]->name, MEMBER_SYNC_METRIC) == 0)
            self->syncs = syncs_of(list.all[i], arena);
}

static void add_observations(Doctorpb__Chart *self, struct arena *arena)
{
    const struct fitness_summary seen = fitness_summary();
    if (seen.other_cluster.id)
        problems_add_other_cluster(self, seen.other_cluster.id, seen.other_cluster.urls, arena);
    for (size_t i = 0; i < self->n_members; i++) {
        Doctorpb__Member *member = self->members[i];
        if (member->id == self->member_id)
            continue;
        unsigned troubles = health_member_of(&seen.cluster, member->id).troubles;
        /* Both lists have the same order, unless the members have just changed. */
        bool is_measured = seen.cluster.members[i].id == member->id;
        member->is_unreachable = (troubles & TROUBLE_UNREACHABLE) != 0;
        member->lags = (troubles & TROUBLE_LAGS) != 0;
        problems_add_peer(self, member, troubles, is_measured ? seen.clock_offsets_ns[i] : 0,
                          arena);
    }
}

void member_report_add_view(Doctorpb__Chart *self, const struct replica_view *view,
                            struct arena *arena)
{
    self->member_id = view->member_id;
    self->cluster_id = view->cluster_id;
    self->has_data = true;
    self->has_users = view->auth.enabled;
    self->is_leaderless = view->leader_id == 0;
    self->is_read_replica = replica_view_is_read_replica(view);
    self->revision = view->mvcc->revision;
    self->compact_revision = view->mvcc->compact_revision;
    self->shared_revision = inspect_shared_revision(view->mvcc->revision);
    self->condition = report_text(arena, troubles_condition(view->troubles));
    self->used_bytes = view->size_in_use_bytes;
    self->live_bytes = view->space.live_key_bytes + view->space.live_other_bytes;
    self->repair_bytes = view->members->count > 1 ? repair_disk_need(view) : 0;
    self->pinned_bytes = view->space.pinned_bytes;
    self->is_never_compacted &= view->mvcc->compact_revision <= 0;
    report_add_members(self, arena, view->members->members, view->members->count);
    for (size_t i = 0; i < view->alarms->count && i < MEMBERS_MAX; i++) {
        char text[ALARM_TEXT_BYTES];
        REPORT_ADD(arena, self, alarms,
                   report_text(arena, alarm_text(view->alarms->items[i].type, text)));
    }
    add_syncs(self, arena);
    problems_add_own(self, view->troubles, arena);
    problems_add_memory(self, mvcc_space_size(&view->space), io_resources_cache_bytes(), arena);
    problems_add_memory_limit(self, memory_limit_at_start(), memory_limit_now(), arena);
    add_observations(self, arena);
}

/* ── Disks ──────────────────────────────────────────────────────────────────────────────────── */

static void add_disk(Doctorpb__Chart *self, const char *flag, const char *path, struct arena *arena)
{
    struct io_disk facts;
    if (io_disk_of_path(path, &facts).code)
        return;
    Doctorpb__Disk *disk = REPORT_NEW(arena, Disk, disk);
    disk->flag = report_text(arena, flag);
    disk->type = facts.type;
    disk->free_bytes = facts.free_bytes;
    disk->inodes = facts.inodes;
    disk->free_inodes = facts.inodes ? facts.free_inodes : 0;
    REPORT_ADD(arena, self, disks, disk);
}

void member_report_add_disks(Doctorpb__Chart *self, const struct config *config,
                             struct arena *arena)
{
    add_disk(self, "data-dir", config->data_dir, arena);
    if (config->wal_dir[0])
        add_disk(self, "wal-dir", config->wal_dir, arena);
}
