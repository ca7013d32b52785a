/* What the files of the configuration share. */
#pragma once

#include "config/config.h"

enum setting_kind {
    KIND_STR,
    KIND_URLS,
    KIND_UINT,
    KIND_INT,
    KIND_BOOL,
    KIND_DURATION,
    KIND_STRS,
    KIND_GATES
};
enum setting_standing { STANDING_LIVE, STANDING_INERT, STANDING_SECRET };

struct setting {
    enum setting_kind kind;
    size_t offset;
    const char *flag;
    const char *default_text;
    const char *yaml; /* NULL: the flag's name; "-": none */
    enum setting_standing standing;
    const char *help;
};

extern const struct setting settings[CONFIG_COUNT];

/* Sets one from its text. Fails: ERR_SYNTAX, *ret_reason in etcd's words; ERR_USAGE if the text
 * must not be quoted, with a reason that names the flag. */
err config_set(struct config *self, enum config_setting which, struct bytes text,
               const char **ret_reason);
/* The flag of a secret setting that this value has swallowed (base/secret.h), or NULL. */
const char *config_find_swallowed(const char *value);
/* Gives it its default again. */
void config_reset(struct config *self, enum config_setting which);
/* Go's strconv.ParseBool. Fails: ERR_SYNTAX. */
err config_read_bool(const char *text, bool *ret_value, const char **ret_reason);
/* Fails: ERR_NOT_FOUND. */
err config_find_flag(struct bytes name, enum config_setting *ret_which);
/* Reads a YAML or JSON file. Fails: any; *ret_reason is etcd's text. */
err config_read_file(struct config *self, const char *path, enum config_outcome *ret_outcome,
                     const char **ret_reason);
/* The rules that hold between settings. Fails: ERR_USAGE. */
err config_verify(struct config *self, const char **ret_reason);
/* Parts of config_verify. The first fills in self->log. */
err config_read_log(struct config *self, const char **ret_reason);
err config_verify_tracing(struct config *self, const char **ret_reason);
/* Whether the first members are to be found in DNS or at a discovery service. */
static inline bool config_discovers(const struct config *self)
{
    return self->discovery_srv[0] || self->discovery_endpoints.count;
}
void config_notice(struct config *self, const char *msg, const char *key, const char *value);
/* A setting of a kind that guards have (text, boolean, list), as a text for comparing. */
const char *config_value(struct config *self, enum config_setting which);
bool config_is_default(struct config *self, enum config_setting which);

/* ── config_load.c ── */

/* The first step of config_load: the defaults and the flags. */
enum config_outcome config_read_flags(struct config *self, int argc, char *const *argv,
                                      const char **ret_reason);
/* Replaces all settings by those of a configuration file. */
enum config_outcome config_load_file(struct config *self, const char *path,
                                     char *const *environment, const char **ret_reason);

/* ── config_old.c ── */

/* The names of older releases, by index from 0. NULL follows the last. */
const char *config_old_name(unsigned index);
enum setting_kind config_old_kind(unsigned index);
/* No etcd has read such a name at the top of a file. */
bool config_old_is_guard(unsigned index);
/* The older flag that gives this setting a value; NULL if there is none. */
const char *config_old_flag_for(const struct config *self, enum config_setting which);
/* The name that etcd 3.3 had for this guard; NULL if it had no other. */
const char *config_old_guard_name(enum config_setting which);
/* `which` is the successor, one of the two trusted-ca-file settings. */
void config_old_note_ca_file(struct config *self, enum config_setting which, const char *path);
/* Keeps the value for config_old_apply. A flag wins over a variable. */
void config_old_collect(struct config *self, unsigned index, const char *text, bool is_flag);
/* Sets the successors, and leaves a notice for each. Fails: ERR_SYNTAX, ERR_USAGE. */
err config_old_apply(struct config *self, const char **ret_reason);

/* ── config_guards.c ── */

bool config_is_guard(enum config_setting which);
bool config_guard_is_on(struct config *self, enum config_setting which);

/* Variables that people write for a guard. The last row has none. */
struct config_misspelling {
    const char *variable;
    enum config_setting meant;
};
extern const struct config_misspelling config_misspellings[];

enum config_key_kind {
    KEY_UNKNOWN,
    KEY_SECTION,     /* of TLS settings */
    KEY_SETTING,     /* another name of `setting` */
    KEY_STRAY_GUARD, /* it seems to be meant as a guard, and is none */
    KEY_URL_STRUCTS, /* etcd obeys it, and we cannot read it */
    /* The fields of struct config_tls_info. */
    KEY_CIPHER_SUITES,
    KEY_MIN_VERSION,
    KEY_EMPTY_CN,
    KEY_SERVER_NAME,
    KEY_LOCAL_ADDRESS,
    KEY_SKIP_VERIFY,
};

struct config_key {
    enum config_key_kind kind;
    enum config_setting setting;
    bool peer; /* whose config_tls_info */
};

/* What a key of the file stands for, if it is not in the table. `path` begins at the top. */
struct config_key config_other_key(const char *const *path, unsigned depth);
