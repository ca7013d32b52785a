#include "etcdutl/etcdutl.h"

#include "base/clock.h"
#include "base/etcd_version.h"
#include "offline/rewrite.h"
#include "offline/snapshot_file.h"
#include "state/members.h"
#include "state/snapshot_load.h"
#include "tool/tool_log.h"

static const struct cluster_version oldest = {3, 5};
static const struct cluster_version newest = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR};
static const struct cluster_version first_stored = {3, 6};

#define O struct migrate_options
const struct flag migrate_flags[] = {
    STRING_FLAG(O, data_dir, "data-dir", "", "the member's data directory (required)"),
    STRING_FLAG(O, target, "target-version", "",
                "version X.Y of the etcd that will read the data (required)"),
    BOOL_FLAG(O, force, "force",
              "allow an older version, although the log may hold entries that it cannot read"),
    {0},
};
#undef O

static int refuse_target(const char *text)
{
    const char *dot = strchr(text, '.');
    if (!dot || strchr(dot + 1, '.'))
        return ctl_fail(CTL_BAD_ARGS, "wrong target version format, expected \"X.Y\", got \"%s\"",
                        text);
    const char *bad = dot > text && text + strspn(text, "0123456789") == dot ? dot + 1 : text;
    return ctl_fail(
        CTL_BAD_ARGS,
        "failed to parse target version: strconv.ParseInt: parsing \"%.*s\": invalid syntax",
        (int)strcspn(bad, "."), bad);
}

static int target_of(const char *text, bool force, struct cluster_version *ret_version)
{
    if (!err_ok(cluster_version_parse(bytes_str(text), ret_version)))
        return refuse_target(text);
    if (cluster_version_compare(*ret_version, oldest) < 0)
        return ctl_fail(CTL_BAD_ARGS, "target version \"%s\" not supported. Minimal \"3.5\"", text);
    if (cluster_version_compare(*ret_version, newest) > 0 && !force)
        return ctl_fail(CTL_ERROR, "target version \"%s\" not supported. Maximal \"%s\"", text,
                        ETCD_API_VERSION);
    return CTL_OK;
}

/* False also if the file is damaged, which the change then reports. */
static bool store_has_version(struct ctl *ctl, const char *data_dir, const char *version)
{
    struct snapshot_file file;
    struct bytes stored = BYTES_NONE;
    const char *why, *path = arena_printf(&ctl->arena, "%s/member/snap/db", data_dir);
    if (snapshot_file_glance(&file, path, &ctl->arena, &why).code)
        return false;
    (void)bolt_bucket_find(&file.bolt, BYTES_LIT("meta"), BYTES_LIT("storageVersion"), &stored);
    bool has = bytes_equal(stored, bytes_str(version)) &&
               err_ok(bolt_file_check(&file.bolt, NULL)) &&
               err_ok(snapshot_facts_read(&file.bolt, &(struct snapshot_facts){0}, NULL));
    snapshot_file_close(&file);
    return has;
}

int etcdutl_run_migrate(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct migrate_options *options = opaque;
    struct cluster_version target;
    enum data_dir_kind kind;
    char text[CLUSTER_VERSION_TEXT_MAX];
    const char *why = NULL;
    if (!*options->data_dir || !*options->target)
        return ctl_fail(CTL_ERROR, "required flag(s) \"%s\" not set",
                        *options->data_dir ? "target-version" : "data-dir");
    int code = target_of(options->target, options->force, &target);
    if (code)
        return code;
    if (data_dir_kind(options->data_dir, &ctl->arena, &kind, &why).code)
        return ctl_fail(CTL_ERROR, "%s", why);
    const char *stored = cluster_version_compare(target, first_stored) >= 0
                             ? cluster_version_text(target, text)
                             : "";
    const struct log_field version = LOG_STR("storage-version", options->target);
    if (kind == DATA_DIR_OURS ? cluster_version_compare(target, newest) == 0
                              : store_has_version(ctl, options->data_dir, stored)) {
        TOOL_LOG(LOG_CONSOLE, LOG_INFO, "storage version up-to-date", version);
        return CTL_OK;
    }
    if (kind == DATA_DIR_OURS)
        return ctl_fail(CTL_ERROR,
                        "%s is this server's own: its storage version follows the cluster's. "
                        "`etcdutl export --remove-store` makes it etcd's, which can be migrated",
                        options->data_dir);
    if (cluster_version_compare(target, newest) < 0 && !options->force)
        return ctl_fail(CTL_ERROR,
                        "the log may hold entries that %s cannot read, and is not looked at: "
                        "--force passes over that",
                        options->target);
    const struct rewrite_options rewrite = {
        .data_dir = options->data_dir,
        .lock_timeout_ms = (uint64_t)(ctl->options.command_timeout_ns / NS_PER_MS)};
    err e = rewrite_version(&rewrite, stored, &ctl->arena, &why);
    if (e.code)
        return ctl_fail(err_is(e, ERR_LOCKED) ? ETCDUTL_LOCKED : CTL_ERROR, "%s", why);
    if (cluster_version_compare(target, newest) != 0)
        TOOL_LOG(LOG_CONSOLE, LOG_WARN, "forcefully set storage version", version);
    TOOL_LOG(LOG_CONSOLE, LOG_INFO, "updated storage version", version);
    return CTL_OK;
}
