/* The server's settings: flags, ETCD_ variables or a file, in one table (config_table.h).
 * Values come from flags and from the environment; different values in both are refused. With
 * --config-file all other flags and the environment are ignored, but a guard that only they set is
 * reported. Thread: the starting one; read-only afterwards, so any. Owns: all texts (its arena). */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/url.h"
#include "observe/log_outputs.h"
#include "replica/learners.h"
#include "state/members.h"

struct str_list {
    const char **items; /* NULL-terminated */
    size_t count;
};

enum config_gate {
#define G(name, stage, on, standing) GATE_##name,
#include "config/gates_table.h"
#undef G
    GATE_COUNT
};

struct config_gates {
    bool on[GATE_COUNT];
    bool is_set[GATE_COUNT]; /* by its name, or by AllAlpha or AllBeta */
};

#define CONFIG_FIELD_STR(f)      const char *f;
#define CONFIG_FIELD_URLS(f)     struct url_list f;
#define CONFIG_FIELD_UINT(f)     uint64_t f;
#define CONFIG_FIELD_INT(f)      int64_t f;
#define CONFIG_FIELD_BOOL(f)     bool f;
#define CONFIG_FIELD_DURATION(f) int64_t f;
#define CONFIG_FIELD_STRS(f)     struct str_list f;
#define CONFIG_FIELD_GATES(f)    struct config_gates f;

enum config_setting {
#define X(kind, field, flag, default_text, yaml, standing, help) CONFIG_##field,
#include "config/config_table.h"
#undef X
    CONFIG_COUNT
};

struct config_notice {
    const char *msg; /* in etcd's words */
    const char *key; /* field of the log line, or NULL */
    const char *value;
};
#define CONFIG_NOTICES_MAX        128
#define CONFIG_CLIENT_THREADS_MAX 32
#define CONFIG_REQUEST_BYTES_MAX  (128 << 20) /* see WAL_RECORD_BYTES_MAX */

/* Settings that are meant to keep somebody out, and do not. Each text says why, and what to do. */
#define IDLE_GUARDS_MAX    16
#define IDLE_GUARD_MESSAGE "a security setting has no effect, so a port may be open to strangers"
struct idle_guards {
    const char *reasons[IDLE_GUARDS_MAX];
    unsigned count;
};
static inline void idle_guards_add(struct idle_guards *self, const char *reason)
{
    if (self->count < IDLE_GUARDS_MAX)
        self->reasons[self->count++] = reason;
}

/* What only a file can say, under ClientTLSInfo or PeerTLSInfo. */
struct config_tls_info {
    struct str_list cipher_suites;
    bool only_tls13, empty_common_name;
    /* For dialling, which only the peer side does. NULL: not set. */
    const char *server_name, *local_address;
    bool skip_verify;
};

struct config {
#define X(kind, field, flag, default_text, yaml, standing, help) CONFIG_FIELD_##kind(field)
#include "config/config_table.h"
#undef X
    bool is_set[CONFIG_COUNT];           /* by a flag, a variable or the file */
    const char *flag_text[CONFIG_COUNT]; /* as on the command line; NULL: it is not there */
    bool from_file;
    const char *file_path;               /* of that file, by a flag or a variable; else NULL */
    struct config_old_value *old_values; /* config_old.c */
    bool needs_v2_discovery;             /* only --discovery says where the other members are */
    struct config_tls_info client_tls_info, peer_tls_info;
    /* For each guard: the name by which it was given, if etcd 3.7 ignores that name. Else NULL. */
    const char *other_name[CONFIG_COUNT];
    /* The ca-file of etcd 3.3, also if trusted-ca-file overrules it. NULL: not set. */
    const char *old_ca_file, *old_peer_ca_file;
    struct log_outputs_config log; /* what the log settings say */
    struct config_notice
        notices[CONFIG_NOTICES_MAX]; /* warnings, to be logged once a log is there */
    unsigned notice_count;
    struct idle_guards idle_guards; /* in a file or beside it; server/member_tls.h finds the rest */
    /* A variable gives root a password: the reason why that is void while authentication is off.
     * Only the data can tell whether it is. NULL: there is no such variable. */
    const char *root_password_reason;
    struct arena arena;
};

enum config_outcome {
    CONFIG_GO,      /* start the server */
    CONFIG_HELP,    /* usage asked for: exit 0 */
    CONFIG_VERSION, /* exit 0 */
    CONFIG_USAGE,   /* a flag that cannot be read: reason, then usage, on stderr; exit 2 */
    CONFIG_PLAIN,   /* reason alone on stderr, exit 1 */
    CONFIG_REFUSED, /* log line `failed to verify flags`, error=reason; exit 1 */
};

/* Reads args (without the program's name) and the environment (NULL-terminated NAME=VALUE list),
 * and checks what can be checked without looking at the data directory. *ret_reason lives in
 * self. self is to be given back with config_done whatever the outcome. */
enum config_outcome config_load(struct config *self, int argc, char *const *argv,
                                char *const *environment, const char **ret_reason);
void config_done(struct config *self);
const char *config_flag_name(enum config_setting which);
const char *config_gate_name(unsigned gate);
const char *config_gate_stage(unsigned gate); /* ALPHA, BETA */
/* --quota-backend-bytes; negative: none. */
#define CONFIG_QUOTA_DEFAULT ((int64_t)2 << 30)
static inline int64_t config_quota_bytes(const struct config *self)
{
    return self->quota_backend_bytes ? self->quota_backend_bytes : CONFIG_QUOTA_DEFAULT;
}
/* Whether writes wait at a full quota, for the compaction that will make space. */
static inline bool config_waits_for_space(const struct config *self)
{
    return self->auto_compaction_at_quota != 0;
}
/* --corrupt-check-time; 0: off. Not set, it is a period of ours. */
#define CONFIG_CORRUPT_CHECK_DEFAULT_NS ((int64_t)600 * 1000000000)
static inline bool config_corrupt_check_is_set(const struct config *self)
{
    return self->is_set[CONFIG_corrupt_check_ns];
}
static inline int64_t config_corrupt_check_ns(const struct config *self)
{
    return config_corrupt_check_is_set(self) ? self->corrupt_check_ns
                                             : CONFIG_CORRUPT_CHECK_DEFAULT_NS;
}
/* --auto-repair. Each level includes the one before. */
enum auto_repair { AUTO_REPAIR_OFF, AUTO_REPAIR_STORE, AUTO_REPAIR_ALL };
static inline enum auto_repair config_auto_repair(const struct config *self)
{
    if (strcmp(self->auto_repair, "all") == 0)
        return AUTO_REPAIR_ALL;
    return strcmp(self->auto_repair, "store") == 0 ? AUTO_REPAIR_STORE : AUTO_REPAIR_OFF;
}
/* The shortest time that a lease is given: one and a half election timeouts, in whole seconds. */
static inline int64_t config_lease_ttl_min_s(const struct config *self)
{
    uint64_t ticks = 3 * (self->election_timeout_ms / self->heartbeat_interval_ms) / 2;
    return (int64_t)((ticks * self->heartbeat_interval_ms + 999) / 1000);
}
/* --learner-role, with its default filled in. */
enum learner_role config_learner_role(const struct config *self);
/* The version that --cluster-version-max names; major 0: it is not set.
 * Fails: ERR_SYNTAX, which config_load has refused. */
err config_version_max(const struct config *self, struct cluster_version *ret_version);

/* What --auto-compaction-mode and -retention say: a period or a number of revisions, of which one
 * or both are 0. Fails: ERR_SYNTAX, with *ret_reason in the arena. */
err config_compaction(const struct config *self, struct arena *arena, int64_t *ret_period_ns,
                      int64_t *ret_revisions, const char **ret_reason);
/* Finds a trailing comment in a value; NULL if there is none. People copy files of settings with
 * such comments, and systemd passes them on as part of the value (after a closing quote it drops
 * the blank between the two). A name or a path would silently accept them. */
const char *config_find_remark(const char *value);
/* Describes an invisible character beside a value, or a typographic quote; NULL if there is none. A
 * data directory of such a name would be a new, empty one. */
const char *config_text_fault(struct bytes text, struct arena *arena);
/* NAME=URL,NAME=URL without empty items, and without the blanks that people write behind a comma.
 */
const char *config_list_text(struct arena *arena, const char *text);
/* The list of flags, for --help. */
void config_usage(struct buf *out);
/* One of the program's arguments, without the value of a secret setting. */
const char *config_shown_argument(struct config *self, char *const *argv, unsigned index);
