#include "doctor/preview.h"

#include "base/clock.h"
#include "bolt/reader.h"
#include "datadir/lone_store.h"
#include "datadir/observation.h"
#include "datadir/remedy.h"
#include "doctor/v2_store.h"
#include "doctor/v2_users.h"
#include "io/disk.h"
#include "io/read_only.h"
#include "storage/disk_need.h"
#include "wire/json_writer.h"

#include <inttypes.h>

/* A running member may remove or extend a file while it is read. */
#define TRIES_BESIDE_MEMBER 5
/* Beside a second copy of the store: a segment of the log, its spare, and space to go on. */
#define TAKEOVER_SPARE_BYTES ((uint64_t)256 << 20)

#define TEXT(...) arena_printf(&host->arena, __VA_ARGS__)

static bool member_runs(const struct host *host)
{
    return host->facts.is_log_locked || host->facts.running;
}

/* The settings of a cluster's first host name no other member, and a stopped etcd tells none. */
static void check_others_are_known(struct host *host, const struct bolt_file *db)
{
    struct bolt_cursor at;
    struct bytes key, value;
    bool found = err_ok(bolt_cursor_open(&at, db, BYTES_LIT("members"), NULL));
    for (unsigned i = 0; i < 2 && found; i++)
        if (bolt_cursor_next(&at, &key, &value, &found, NULL).code)
            return;
    if (found && !host->facts.running && host->expected->n_members < 2)
        host_say(host, FINDING_UNKNOWN, "diverged",
                 "the members are not compared, because the settings name no other",
                 "Run the preflight beside a running member.");
}

/* False if the bucket cannot be read. */
static bool is_auth_off(const struct bolt_file *db)
{
    struct bytes value;
    if (bolt_bucket_find(db, BYTES_LIT("auth"), BYTES_LIT("authEnabled"), &value))
        return !bytes_equal(value, BYTES_LIT("\1"));
    return bolt_bucket_find(db, BYTES_LIT("auth"), BYTES_LIT("authRevision"), &value);
}

/* What only the takeover itself would find out. A running etcd rewrites the pages of its file. */
static void check_takeover(struct host *host, const struct import *import)
{
    struct bytes bytes;
    struct bolt_file file;
    struct bolt_fault fault = {0};
    struct io_disk disk;
    if (io_map_path(import->build.fs, IO_CWD, import->path, &bytes).code)
        return;
    if (!member_runs(host) &&
        (bolt_file_open(&file, bytes, &fault).code || bolt_file_check(&file, &fault).code)) {
        host_say(host, FINDING_FAIL, "start",
                 TEXT("would not start: %s is damaged: %s", import->path, fault.what),
                 "Replace the member: " REMEDY_RECOVER ".");
    } else if (err_ok(bolt_file_open(&file, bytes, NULL))) {
        check_others_are_known(host, &file);
        host->is_auth_off = is_auth_off(&file);
    }
    io_unmap(import->build.fs, (void *)(uintptr_t)bytes.data, bytes.len);
    uint64_t v2_bytes = v2_store_check(host, import);
    if (io_disk_of_path(import->path, &disk).code)
        return;
    uint64_t need = storage_disk_need(bytes.len, 0, false) + v2_bytes + TAKEOVER_SPARE_BYTES;
    uint64_t have = disk.free_bytes;
    if (have < need)
        host_say(host, FINDING_FAIL, "disk-room",
                 TEXT("taking over %s needs %" PRIu64 " MiB of free disk space; there are %" PRIu64
                      " MiB",
                      host->config.data_dir, need >> 20, have >> 20),
                 "Free some space.");
}

static void report_refusal(struct host *host, const struct observation *seen, const char *why)
{
    const char *text = TEXT("would not start: %s", why);
    enum start_peers peers = seen->facts.peers;
    if (!observation_is_empty(seen)) /* the reason has its remedy */
        host_say(host, FINDING_FAIL, "start", text, "");
    else if (peers == PEERS_UNASKED)
        host_refuse(host, why);
    else if (peers == PEERS_KNOWN)
        host_say(host, FINDING_FAIL, "lost-data",
                 TEXT("%s, and %s is empty", text, host->config.data_dir),
                 "Check --data-dir, and that its disk is mounted. Put its data back, or replace "
                 "the member: " REMEDY_RECOVER ".");
    else if (!seen->survey.newest)
        host_say(host, FINDING_FAIL, "join", TEXT("%s; no running member answers", text),
                 "Start the others. For a first start, set --initial-cluster-state to new.");
    else
        host_say(host, FINDING_FAIL, "join", text,
                 "Run `etcdctl member add` first, and use the settings that it prints.");
}

/* NULL if the start would not come so far. */
static const char *describe_start(struct host *host, struct observation *seen)
{
    const char *dir = host->config.data_dir, *why = "";
    /* An etcd that has never stored a v3 key has all its data in the log. */
    bool is_young_etcd = seen->decision.action == START_REBUILD && seen->import.has_v2_store;
    if (seen->decision.action == START_RUN && lone_store_check(seen, &why).code) {
        report_refusal(host, seen, why);
        return NULL;
    }
    const enum start_action action = is_young_etcd ? START_TAKE_OVER : seen->decision.action;
    switch (action) {
    case START_RUN:
    case START_INSTALL:
    case START_JUMP:
        if (seen->boot->store.state)
            v2_users_check(host, mvcc_store_view(seen->boot->store.mvcc));
        return TEXT("would run with the data in %s", dir);
    case START_TAKE_OVER:
        host->takes_over = true;
        check_takeover(host, &seen->import);
        return TEXT("would take over etcd's data in %s", dir);
    case START_BOOTSTRAP:
        if ((seen->facts.flags & FACT_OTHER_CLUSTER) && seen->listed_id)
            host_say(
                host, FINDING_FAIL, seen->facts.peers == PEERS_KNOWN ? "lost-data" : "join",
                "is listed in a running cluster, and would bootstrap a new one",
                "Check --data-dir. If it was just added, set --initial-cluster-state to existing.");
        return TEXT("would bootstrap a new cluster, because %s holds no data", dir);
    case START_JOIN:
        return TEXT("would join the cluster, because %s holds no data", dir);
    case START_DISCOVER:
        host_say(host, FINDING_UNKNOWN, "start",
                 "the discovery service names the others only at the start", NULL);
        return NULL;
    case START_REBUILD:
    case START_RESYNC:
        host_say(host, FINDING_WARN, "start", seen->cause.reason, "");
        return seen->decision.action == START_REBUILD ? "would rebuild its store from the log"
                                                      : "would ask the leader for a new store";
    case START_CLAIM:
    case START_QUARANTINE:
    case START_REJOIN:
        host_say(host, FINDING_WARN, "lost-data", seen->cause.reason, "Check --data-dir.");
        return "would replace itself by a new member";
    case START_WAIT:
        (void)observation_explain(seen, &why);
        if (!observation_is_empty(seen)) /* founders wait for each other */
            host_say(host, FINDING_WARN, "start", seen->cause.reason, "");
        return TEXT("would wait: %s", why);
    case START_REFUSE:
    case START_SURVEY:
        break;
    }
    (void)observation_explain(seen, &why);
    report_refusal(host, seen, why);
    return NULL;
}

static void report_log_end(struct host *host, const struct observation *seen)
{
    const struct wal_log_recovery *log = &seen->boot->log_recovery;
    if (seen->facts.log != PART_INTACT || member_runs(host))
        return;
    const char *text =
        TEXT("its log ends at term %" PRIu64 ", entry %" PRIu64 ", in cluster %" PRIx64,
             log->last_term, log->last_index, seen->boot->cluster_id);
    AUTO(buf_done) struct buf figures = {0};
    struct json_writer json = json_writer_of(&figures);
    json_begin_object(&json, NULL);
    json_put_uint(&json, "term", log->last_term);
    json_put_uint(&json, "index", log->last_index);
    json_put_quoted(&json, "cluster_id", "%" PRIx64, seen->boot->cluster_id);
    json_end_object(&json);
    const char *values = arena_copy_str(&host->arena, buf_bytes(&figures));
    findings_add(&host->facts.start,
                 (struct finding){FINDING_OK, "log-end", host->facts.name, text, .values = values});
}

static void take_identity(struct host *host, const struct observation *seen)
{
    host->has_data = !observation_is_empty(seen);
    host->member_id = seen->founding.member_id;
    host->cluster_id = seen->founding.cluster_id;
    const struct membership *stored =
        seen->boot->store.state ? state_members(seen->boot->store.state) : NULL;
    /* The settings of a cluster's first host name no other member. */
    if (stored && stored->count > 1 && host->expected->n_members <= 1) {
        host->expected->n_members = 0;
        report_add_members(host->expected, &host->arena, stored->members, stored->count);
    }
}

void preview_start(struct host *host, struct peer_fetch_config fetch)
{
    const struct io_fs fs = io_fs_read_only();
    struct epoch epoch;
    const struct startup_config config = {
        .config = &host->config,
        .boot = {.settings = store_settings_of(&host->config), .fs = &fs, .epoch = &epoch},
        .is_preview = true,
        .may_ask = true,
        .fetch = fetch,
        .now_s = clock_wall_ns() / NS_PER_S};
    struct boot *boot = ARENA_NEW(&host->arena, struct boot);
    bool is_final = false;
    const char *last_reason = "";
    for (unsigned tries = 1; !is_final; tries++) {
        struct observation seen;
        epoch_init(&epoch);
        boot_init(boot, &config.boot);
        observation_make(&seen, boot, &config, 0);
        is_final = seen.decision.action == START_RUN || seen.decision.action == START_JUMP ||
                   seen.decision.action == START_TAKE_OVER || seen.facts.log == PART_ABSENT ||
                   !member_runs(host) || tries == TRIES_BESIDE_MEMBER;
        /* Damage stays where it is. */
        bool seems_damaged = seen.facts.log != PART_INTACT || seen.facts.store != PART_INTACT;
        const char *reason = TEXT("%s", seen.cause.reason ?: "");
        if (tries == TRIES_BESIDE_MEMBER && seems_damaged && *reason &&
            strcmp(reason, last_reason) != 0)
            host_say(host, FINDING_UNKNOWN, "start",
                     "the running member changes its files faster than they can be read",
                     "Try again at a quieter time.");
        else if (is_final)
            host->facts.plan = describe_start(host, &seen);
        if (is_final) {
            report_log_end(host, &seen);
            take_identity(host, &seen);
        }
        last_reason = reason;
        observation_done(&seen);
        boot_done(boot);
        epoch_done(&epoch);
        storage_store_free(boot->store.storage);
    }
}
