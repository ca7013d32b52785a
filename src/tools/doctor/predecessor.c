#include "doctor/predecessor.h"

#include "base/array.h"
#include "base/check.h"
#include "base/etcd_version.h"
#include "io/child_output.h"
#include "tls/files.h"

#include <unistd.h>

#define SILENCE_MS 30000

#define TEXT(...) arena_printf(&host->arena, __VA_ARGS__)

/* A release of etcd. */
struct predecessor {
    const char *name; /* NULL: not known, or a release of ours */
    struct cluster_version etcd;
    const char *release; /* "3.5.9" */
};

static bool is_etcd_until(const struct predecessor *old, unsigned minor)
{
    return old->etcd.major == 3 && old->etcd.minor <= minor;
}

/* ── Which program ───────────────────────────────────────────────────────────────────────────── */

/* Empty if the program cannot be run. It gets no variable, so it cannot take one for a setting. */
static const char *version_text(struct host *host)
{
    char *argv[] = {TEXT("%s", host->old_program), TEXT("--version"), NULL}, *none[] = {NULL};
    return io_child_output(argv, none, SILENCE_MS, &host->arena, NULL) ?: "";
}

/* The rest of the line that has the label; NULL if none has. */
static const char *value_after(struct host *host, const char *text, const char *label)
{
    const char *at = strstr(text, label);
    if (!at)
        return NULL;
    at += strlen(label);
    return TEXT("%.*s", (int)strcspn(at, "\n"), at);
}

static struct predecessor identify(struct host *host)
{
    struct predecessor old = {0};
    const char *said = host->old_program ? version_text(host) : "";
    const char *ours = value_after(host, said, "Coracle Version: ");
    const char *version = ours ? NULL : value_after(host, said, "etcd Version: ");
    if (!version && host->takes_over &&
        host->facts.running) /* its file may have been replaced already */
        version = host->facts.running->version;
    if (version && err_ok(cluster_version_parse(bytes_str(version), &old.etcd))) {
        old.name = TEXT("etcd %s", version);
        old.release = version;
    }
    return old;
}

/* ── Who gets in ─────────────────────────────────────────────────────────────────────────────── */

/* The settings of the client ports, or of the peer ports. */
struct side {
    enum tls_side which;
    const char *prefix, *callers;
    const char *old_ca_file, *ca_file;
    bool callers_have_certificates;
};

static bool has_all_authorities(const char *path, const char *of_path)
{
    struct tls_contents AUTO(tls_contents_done) have = {0};
    struct tls_contents AUTO(tls_contents_done) need = {0};
    struct tls_reason unused;
    if (tls_contents_load(&have, path, NULL, &unused).code ||
        tls_contents_load(&need, of_path, NULL, &unused).code)
        return strcmp(path, of_path) == 0;
    for (int i = 0; i < sk_X509_num(need.certs); i++) {
        bool found = false;
        for (int j = 0; j < sk_X509_num(have.certs); j++)
            found |= X509_cmp(sk_X509_value(need.certs, i), sk_X509_value(have.certs, j)) == 0;
        if (!found)
            return false;
    }
    return true;
}

/* The other members' certificates are likely to be of the same kind. */
static bool may_dial_with(const char *path)
{
    struct tls_contents AUTO(tls_contents_done) own = {0};
    struct tls_reason unused;
    return err_ok(tls_contents_load(&own, path, NULL, &unused)) &&
           (X509_get_extended_key_usage(sk_X509_value(own.certs, 0)) &
            (XKU_SSL_CLIENT | XKU_ANYEKU));
}

/* etcd 3.3 trusts the authorities of both files, and trusted-ca-file alone demands nothing. */
static void compare_side_with_3_3(struct host *host, const struct predecessor *old,
                                  struct side side)
{
    if (!host->tls.demands_certificate[side.which])
        return;
    if (side.old_ca_file && !has_all_authorities(side.ca_file, side.old_ca_file))
        host_say(host, FINDING_FAIL, "change",
                 TEXT("%s trusts both --%sca-file and --%strusted-ca-file; only the second would "
                      "count, so %s of the first would be locked out",
                      old->name, side.prefix, side.prefix, side.callers),
                 TEXT("Append %s to %s.", side.old_ca_file, side.ca_file));
    if (!side.old_ca_file && !side.callers_have_certificates)
        host_say(
            host, FINDING_FAIL, "change",
            TEXT("%s asks %s for no certificate; as in later releases of etcd, "
                 "--%strusted-ca-file would lock out those without one",
                 old->name, side.callers, side.prefix),
            TEXT("If all have one that allows clientAuth, set --%sclient-cert-auth. Otherwise %s.",
                 side.prefix,
                 side.which == TLS_SIDE_PEER ? "make such certificates first"
                                             : "remove that setting"));
}

static bool has_ignored(const struct predecessor *old, const struct config *config,
                        enum config_setting which)
{
    bool is_ca_file = (which == CONFIG_trusted_ca_file && config->old_ca_file) ||
                      (which == CONFIG_peer_trusted_ca_file && config->old_peer_ca_file);
    return config->other_name[which] && !(is_ca_file && is_etcd_until(old, 3));
}

static void compare_guards(struct host *host, const struct predecessor *old)
{
    const struct config *config = &host->config;
    for (enum config_setting which = 0; which < CONFIG_COUNT; which++) {
        if (!has_ignored(old, config, which))
            continue;
        const char *flag = config_flag_name(which);
        bool is_peers = bytes_has_prefix(bytes_str(flag), BYTES_LIT("peer-"));
        bool locks = host->tls.demands_certificate[is_peers ? TLS_SIDE_PEER : TLS_SIDE_CLIENT];
        const char *variable = is_peers ? "ETCD_PEER_CA_FILE" : "ETCD_CA_FILE";
        host_say(host, locks ? FINDING_FAIL : FINDING_WARN, "change",
                 TEXT("%s ignores %s; it would count as --%s%s", old->name,
                      config->from_file ? config->other_name[which] : variable, flag,
                      locks ? ", and change who gets in" : ""),
                 "Remove it. If you want its effect, give it the name in "
                 "docs/reference/configuration.md.");
    }
    if (!is_etcd_until(old, 3))
        return;
    if (config->from_file && !config->flag_text[CONFIG_config_file])
        host_say(host, FINDING_FAIL, "change",
                 TEXT("%s ignores ETCD_CONFIG_FILE; %s would replace all flags and variables",
                      old->name, config->file_path),
                 "Remove it, or give it as --config-file.");
    compare_side_with_3_3(host, old,
                          (struct side){TLS_SIDE_CLIENT, "", "clients", config->old_ca_file,
                                        config->trusted_ca_file, config->client_cert_auth});
    compare_side_with_3_3(
        host, old,
        (struct side){TLS_SIDE_PEER, "peer-", "members", config->old_peer_ca_file,
                      config->peer_trusted_ca_file,
                      config->peer_client_cert_auth || may_dial_with(config->peer_cert_file)});
}

/* ── What clients lose ─────────────────────────────────────────────────────────────────────── */

static const struct {
    enum { ALWAYS, WITH_AUTH } scope;
    const char *since, *text, *affected, *remedy;
} client_changes[] = {
#define CHANGE(...) {__VA_ARGS__},
#include "doctor/client_changes_table.h"
#undef CHANGE
};

static bool predates(struct host *host, const struct predecessor *old, const char *since)
{
    const char *in_series = strstr(since, TEXT("3.%u.", (unsigned)old->etcd.minor));
    const char *first = in_series ?: since;
    return strverscmp(old->release, TEXT("%.*s", (int)strcspn(first, ","), first)) < 0;
}

static void compare_for_clients(struct host *host, const struct predecessor *old)
{
    for (size_t i = 0; i < COUNT(client_changes); i++)
        if (predates(host, old, client_changes[i].since) &&
            (client_changes[i].scope == ALWAYS || !host->is_auth_off))
            host_say(host, FINDING_WARN, "change",
                     TEXT("unlike in %s, %s; this affects %s", old->name, client_changes[i].text,
                          client_changes[i].affected),
                     client_changes[i].remedy);
}

/* ── Defaults ────────────────────────────────────────────────────────────────────────────────── */

static const struct {
    unsigned until;             /* the last minor version of etcd that differs */
    enum config_setting unless; /* is set; CONFIG_COUNT: no setting matters */
    const char *text, *remedy;
} defaults[] = {
    {3, CONFIG_COUNT, "etcdctl uses the v3 API by default", "Set ETCDCTL_API=2 in scripts for v2."},
    {3, CONFIG_enable_v2, "--enable-v2 is off by default, but this cluster keeps the v2 API",
     "Set it to true or false."},
    {4, CONFIG_log_format, "the log is JSON by default", "Adapt the programs that read it."},
    {4, CONFIG_pre_vote, "--pre-vote is on by default", ""},
    {5, CONFIG_snapshot_count, "--snapshot-count is 10000 by default, not 100000", ""},
    {7, CONFIG_corrupt_check_ns, "members compare their data every 10 minutes",
     "--corrupt-check-time=0 and --feature-gates=CompactHashCheck=false turn all comparisons off."},
    {7, CONFIG_auto_repair, "a member replaces a damaged store by itself",
     "--auto-repair=off turns that off."},
    {7, CONFIG_decline_without_leader, "a member without a leader declines calls",
     "--decline-without-leader=false turns that off."},
};

static void compare_defaults(struct host *host, const struct predecessor *old)
{
    const struct config *config = &host->config;
    for (size_t i = 0; i < COUNT(defaults); i++)
        if (is_etcd_until(old, defaults[i].until) &&
            (defaults[i].unless == CONFIG_COUNT || !config->is_set[defaults[i].unless]))
            host_say(host, FINDING_WARN, "change",
                     TEXT("unlike in %s, %s", old->name, defaults[i].text), defaults[i].remedy);
    if (is_etcd_until(old, 3) && config->client_cert_auth)
        host_say(host, FINDING_WARN, "change",
                 TEXT("unlike in %s, the JSON API refuses a certificate with a common name while "
                      "authentication is on",
                      old->name),
                 "Give its clients certificates without one, and passwords.");
    if (!config->from_file)
        return;
    if (is_etcd_until(old, 5) && !config->is_set[CONFIG_auto_compaction_mode] &&
        strcmp(config->auto_compaction_retention, "0") != 0)
        host_say(host, FINDING_WARN, "change",
                 TEXT("unlike in %s, auto-compaction-retention drops history although the file "
                      "names no mode",
                      old->name),
                 "Remove it if clients need old revisions.");
    if (old->etcd.minor == 4 && !config->is_set[CONFIG_enable_gateway])
        host_say(host, FINDING_WARN, "change",
                 TEXT("unlike in %s, the JSON API is on by default also with a file", old->name),
                 "`enable-grpc-gateway: false` turns it off.");
}

static void compare_versions(struct host *host, const struct predecessor *old)
{
    const struct config *config = &host->config;
    struct cluster_version max = {0};
    (void)config_version_max(config, &max);
    if (is_etcd_until(old, ETCD_VERSION_MINOR - 1) && !max.major)
        host_say(host, FINDING_WARN, "change",
                 TEXT("once all members have moved, a rollback to %s needs downtime", old->name),
                 TEXT("%s3.%u keeps a rolling rollback possible.",
                      config->from_file ? "cluster-version-max: " : "ETCD_CLUSTER_VERSION_MAX=",
                      (unsigned)old->etcd.minor));
    if (!is_etcd_until(old, 3))
        return;
    if (!config->is_set[CONFIG_enable_v2] && (max.minor == 4 || max.minor == 5))
        host_say(host, FINDING_FAIL, "change",
                 "with this --cluster-version-max the v2 API would go off after the move",
                 "Set --enable-v2 to true or false, or --cluster-version-max to 3.3.");
    if (config_auto_repair(config) == AUTO_REPAIR_ALL || config->learner_role[0] ||
        config->feature_gates.on[GATE_LeaseCheckpoint])
        host_say(host, FINDING_WARN, "change",
                 "learners and lease checkpoints work only once no member runs etcd 3.3", "");
}

void predecessor_compare(struct host *host)
{
    const char *dir = host->config.data_dir;
    if (!host->has_data) {
        if (access(TEXT("%s/proxy/cluster", dir), F_OK) == 0)
            host_say(host, FINDING_FAIL, "change",
                     TEXT("%s belongs to a v2 proxy, which Coracle does not have", dir),
                     "Use `etcd gateway start`.");
        return;
    }
    const struct predecessor old = identify(host);
    if (!old.name) {
        if (host->takes_over)
            host_say(host, FINDING_UNKNOWN, "change",
                     "the version of the etcd that ran here is not known",
                     "Name its program with --replaces.");
    } else if (!is_etcd_until(&old, ETCD_VERSION_MINOR)) {
        host_say(host, FINDING_FAIL, "change",
                 TEXT("%s belongs to %s, whose data cannot be taken over", dir, old.name), "");
    } else if (is_etcd_until(&old, 2)) {
        host_say(host, FINDING_FAIL, "change", TEXT("a takeover from %s is not tested", old.name),
                 "Upgrade the cluster to etcd 3.3 first.");
    } else {
        compare_guards(host, &old);
        compare_for_clients(host, &old);
        compare_versions(host, &old);
        compare_defaults(host, &old);
    }
}
