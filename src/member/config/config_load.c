/* Reads the settings from flags and variables, or hands over to the file; and lists the flags.
 *
 * A member's flags are read in `config`, not by cli/flags.h. One table serves flags, variables
 * and the file. It has more rows and kinds than a tool's table can hold, and old flags that are
 * ignored or mapped to new ones. Only the splitting of a word could be shared. */
#include "config/config_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "base/secret.h"
#include "cli/go_flags.h"

/* Flags of early etcd versions. They are accepted and ignored, as in etcd. */
static const char *const ignored_flags[] = {
    "cluster-active-size",
    "cluster-remove-delay",
    "cluster-sync-interval",
    "config",
    "force",
    "max-result-buffer",
    "max-retry-attempts",
    "peer-heartbeat-interval",
    "peer-election-timeout",
    "retry-interval",
    "snapshot",
    "v",
    "vv",
    "test.coverprofile",
    "test.outputdir",
};

static bool flag_is_ignored(struct bytes name)
{
    for (size_t i = 0; i < COUNT(ignored_flags); i++)
        if (bytes_equal(name, bytes_str(ignored_flags[i])))
            return true;
    return false;
}

static bool find_old_flag(struct bytes name, unsigned *ret_index)
{
    for (unsigned i = 0; config_old_name(i); i++) {
        if (bytes_equal(name, bytes_str(config_old_name(i)))) {
            *ret_index = i;
            return true;
        }
    }
    return false;
}

static enum go_flag_kind kind_of_flag(void *ctx, struct bytes name)
{
    enum config_setting which;
    unsigned old;
    if (flag_is_ignored(name))
        return GO_FLAG_IGNORED;
    if (find_old_flag(name, &old))
        return config_old_kind(old) == KIND_BOOL ? GO_FLAG_BOOL : GO_FLAG_VALUE;
    if (config_find_flag(name, &which).code)
        return GO_FLAG_UNKNOWN;
    return settings[which].kind == KIND_BOOL ? GO_FLAG_BOOL : GO_FLAG_VALUE;
}

static err set_flag(void *ctx, struct bytes name, const char *value, const char **ret_why)
{
    struct config *self = ctx;
    enum config_setting which;
    unsigned old;
    if (find_old_flag(name, &old)) {
        config_old_collect(self, old, config_find_swallowed(value) ? SECRET_HIDDEN : value, true);
        return OK;
    }
    CHECK(err_ok(config_find_flag(name, &which)));
    TRY(config_set(self, which, bytes_str(value), ret_why));
    self->is_set[which] = true;
    self->flag_text[which] = arena_copy_str(&self->arena, bytes_str(value));
    return OK;
}

static const char *variable_name(struct config *self, const char *flag)
{
    char *name = arena_printf(&self->arena, "ETCD_%s", flag);
    for (char *c = name; *c; c++)
        *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
    return name;
}

/* The setting that a variable seems to be meant as, where its name is not quite it: copied with a
 * mark of the file's encoding before it, a no-break space behind it, or `export`. NULL: none. */
static const char *name_meant(struct config *self, struct bytes name)
{
    char *plain = arena_copy_str(&self->arena, name);
    size_t n = 0;
    struct bytes export = BYTES_LIT("export");
    for (size_t i = bytes_has_prefix(name, export) ? export.len : 0; i < name.len; i++)
        if ((name.data[i] >= 'A' && name.data[i] <= 'Z') || name.data[i] == '_' ||
            (name.data[i] >= '0' && name.data[i] <= '9'))
            plain[n++] = (char)name.data[i];
    plain[n] = '\0';
    if (n == name.len || strncmp(plain, "ETCD_", 5) != 0)
        return NULL;
    for (int i = 0; i < CONFIG_COUNT; i++)
        if (strcmp(plain, variable_name(self, settings[i].flag)) == 0)
            return plain;
    return NULL;
}

/* Returns false if no older release has such a variable. */
static bool take_old_variable(struct config *self, struct bytes name, const char *value)
{
    for (unsigned i = 0; config_old_name(i); i++) {
        if (!bytes_equal(name, bytes_str(variable_name(self, config_old_name(i)))))
            continue;
        if (value[0])
            config_old_collect(self, i, config_find_swallowed(value) ? SECRET_HIDDEN : value,
                               false);
        return true;
    }
    return false;
}

/* The flag wins, as in etcd 3.3. Later releases refuse to start, so none of their users is hurt. */
static void report_overruled(struct config *self, enum config_setting which, const char *variable)
{
    const char *reason =
        arena_printf(&self->arena, "%s is overruled by --%s, which has another value; remove one",
                     variable, settings[which].flag);
    if (config_is_guard(which))
        idle_guards_add(&self->idle_guards, reason);
    else
        config_notice(self, "a setting has no effect", "error", reason);
}

static enum config_outcome take_value(struct config *self, enum config_setting which,
                                      const char *variable, const char *value,
                                      const char **ret_reason)
{
    const char *why = "";
    err e = config_set(self, which, bytes_str(value), &why);
    if (err_is(e, ERR_USAGE)) {
        *ret_reason = arena_printf(&self->arena, "invalid value for %s: %s", variable, why);
        return CONFIG_REFUSED;
    }
    /* A password may hold "#", and so may the credentials of a URL. */
    const char *shown = secret_hide(&self->arena, value);
    const char *remark =
        settings[which].standing == STANDING_SECRET ? NULL : config_find_remark(shown);
    if (remark)
        why = arena_printf(&self->arena,
                           "nothing may follow a value; put the remark \"%s\" on a line of its "
                           "own that begins with #",
                           remark);
    if (remark || e.code) {
        *ret_reason =
            arena_printf(&self->arena, "invalid value \"%s\" for %s: %s", shown, variable, why);
        return CONFIG_REFUSED;
    }
    self->is_set[which] = true;
    return CONFIG_GO;
}

/* One ETCD_ variable of the environment. */
static enum config_outcome take_variable(struct config *self, const char *pair,
                                         const char **ret_reason)
{
    const char *equals = strchr(pair, '=');
    if (!equals || !strstr(pair, "ETCD_") || strstr(pair, "ETCD_") > equals)
        return CONFIG_GO;
    struct bytes name = bytes_of(pair, (size_t)(equals - pair));
    const char *meant = name_meant(self, name);
    if (meant) {
        *ret_reason =
            arena_printf(&self->arena,
                         "the variable %s is written with something else around its name: "
                         "\"%.*s\"",
                         meant, (int)name.len, pair);
        return CONFIG_REFUSED;
    }
    if (strncmp(pair, "ETCD_", 5) != 0)
        return CONFIG_GO;
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const char *variable = variable_name(self, settings[i].flag);
        if (!bytes_equal(name, bytes_str(variable)))
            continue;
        if (i == CONFIG_version || equals[1] == '\0')
            return CONFIG_GO;
        /* The units of etcd 3.3 repeat variables as flags. */
        if (self->flag_text[i] && strcmp(self->flag_text[i], equals + 1) != 0) {
            report_overruled(self, (enum config_setting)i, variable);
            return CONFIG_GO;
        }
        return take_value(self, (enum config_setting)i, variable, equals + 1, ret_reason);
    }
    if (!take_old_variable(self, name, equals + 1) &&
        !bytes_equal(name, BYTES_LIT("ETCD_VERIFY")) &&
        !bytes_equal(name, BYTES_LIT("ETCD_UNSUPPORTED_ARCH")))
        config_notice(self, "unrecognized environment variable", "environment-variable",
                      arena_copy_str(&self->arena, name)); /* its value may be a secret */
    return CONFIG_GO;
}

/* NULL if the variable is absent or empty. */
static const char *variable_value(char *const *environment, const char *name)
{
    size_t len = strlen(name);
    for (char *const *pair = environment; *pair; pair++)
        if (strncmp(*pair, name, len) == 0 && (*pair)[len] == '=' && (*pair)[len + 1])
            return *pair + len + 1;
    return NULL;
}

/* A file that was written for Bitnami's image relies on these. */
static void note_root_password(struct config *self, char *const *environment)
{
    static const char *const names[] = {"ETCD_ROOT_PASSWORD_FILE", "ETCD_ROOT_PASSWORD", NULL};
    for (const char *const *name = names; *name; name++)
        if (variable_value(environment, *name))
            self->root_password_reason = arena_printf(
                &self->arena,
                "%s would keep nobody out, because it does not turn authentication on; use the "
                "image whose tag ends in -bitnami, or remove the variable and run `etcdctl auth "
                "enable`. If your own script uses the variable, rename it",
                *name);
}

static void report_misspelt_guards(struct config *self, char *const *environment)
{
    for (const struct config_misspelling *row = config_misspellings; row->variable; row++) {
        const char *value = variable_value(environment, row->variable), *unused;
        bool is_on = true;
        if (value && settings[row->meant].kind == KIND_BOOL)
            (void)config_read_bool(value, &is_on, &unused);
        if (!value || !is_on || self->is_set[row->meant] || config_guard_is_on(self, row->meant))
            continue;
        idle_guards_add(&self->idle_guards,
                        arena_printf(&self->arena,
                                     "%s would keep nobody out, because there is no such setting; "
                                     "write %s, or remove the variable",
                                     row->variable,
                                     variable_name(self, settings[row->meant].flag)));
    }
}

static void set_defaults(struct config *self)
{
    for (enum config_setting i = 0; i < CONFIG_COUNT; i++)
        config_reset(self, i);
    self->old_values = NULL;
}

/* The path may also come from ETCD_CONFIG_FILE. With a file, all settings come from the file. */
static const char *file_path(const struct config *self, char *const *environment)
{
    if (self->config_file[0])
        return self->config_file;
    for (; *environment; environment++)
        if (strncmp(*environment, "ETCD_CONFIG_FILE=", 17) == 0)
            return *environment + 17;
    return "";
}

/* The variable of this flag, if it turns the guard on; else NULL. */
static const char *guard_variable(struct config *self, enum config_setting which, const char *flag,
                                  char *const *environment)
{
    const char *variable = variable_name(self, flag), *unused;
    const char *value = variable_value(environment, variable);
    bool is_on = value && (config_set(self, which, bytes_str(value), &unused).code ||
                           !config_is_default(self, which));
    return is_on ? variable : NULL;
}

/* The flag or variable that sets the guard; NULL if none does. */
static const char *guard_source(struct config *self, enum config_setting which,
                                char *const *environment)
{
    const char *flag =
        config_is_default(self, which) ? config_old_flag_for(self, which) : settings[which].flag;
    if (flag)
        return arena_printf(&self->arena, "--%s", flag);
    const char *old = config_old_guard_name(which);
    const char *variable = guard_variable(self, which, settings[which].flag, environment);
    return variable || !old ? variable : guard_variable(self, which, old, environment);
}

/* The only flag or variable that counts beside a file, because it decides about the others. */
static bool is_strict_beside_file(const struct config *self, char *const *environment)
{
    const char *value = variable_value(environment, "ETCD_STRICT_GUARDS"), *unused;
    bool is_strict = self->strict_guards;
    if (value && !self->is_set[CONFIG_strict_guards])
        (void)config_read_bool(value, &is_strict, &unused);
    return is_strict;
}

enum config_outcome config_load_file(struct config *self, const char *path,
                                     char *const *environment, const char **ret_reason)
{
    const char *sources[CONFIG_COUNT];
    for (enum config_setting i = 0; i < CONFIG_COUNT; i++)
        sources[i] = config_is_guard(i) ? guard_source(self, i, environment) : NULL;
    bool is_strict = is_strict_beside_file(self, environment);
    set_defaults(self);
    self->from_file = true;
    self->file_path = arena_copy_str(&self->arena, bytes_str(path));
    enum config_outcome outcome = CONFIG_REFUSED;
    if (config_read_file(self, path, &outcome, ret_reason).code)
        return outcome;
    for (enum config_setting i = 0; i < CONFIG_COUNT; i++) {
        if (!sources[i] || config_guard_is_on(self, i))
            continue;
        const char *reason = arena_printf(
            &self->arena,
            "%s would be ignored beside a configuration file; set %s in %s instead, or remove it",
            sources[i], settings[i].yaml ? settings[i].yaml : settings[i].flag, path);
        idle_guards_add(&self->idle_guards, reason);
    }
    if (!self->is_set[CONFIG_strict_guards])
        self->strict_guards = is_strict;
    return CONFIG_GO;
}

/* CONFIG_COUNT if the word is none of our flags. */
static enum config_setting setting_of(const char *word)
{
    enum config_setting which;
    return word[0] == '-' && err_ok(config_find_flag(go_flag_name(word), &which)) ? which
                                                                                  : CONFIG_COUNT;
}

static bool is_secret_flag(const char *word)
{
    enum config_setting which = setting_of(word);
    return which != CONFIG_COUNT && settings[which].standing == STANDING_SECRET;
}

/* Whether the argument is the value of a secret flag, as a word of its own. */
static bool is_secret_value(char *const *argv, unsigned index)
{
    return index > 0 && is_secret_flag(argv[index - 1]) && !strchr(argv[index - 1], '=');
}

static bool follows_secret(char *const *argv, unsigned index)
{
    return index > 0 && (is_secret_flag(argv[index - 1]) || is_secret_value(argv, index - 1));
}

/* The value of --auth-token names files of keys, but may hold a key by mistake. */
static bool hides_value(const char *word)
{
    return is_secret_flag(word) || setting_of(word) == CONFIG_auth_token;
}

const char *config_shown_argument(struct config *self, char *const *argv, unsigned index)
{
    const char *word = argv[index], *before = index > 0 ? argv[index - 1] : "";
    if (hides_value(before) && !strchr(before, '='))
        return SECRET_HIDDEN;
    return hides_value(word) || config_find_swallowed(word) ? secret_hide_value(&self->arena, word)
                                                            : word;
}

enum config_outcome config_read_flags(struct config *self, int argc, char *const *argv,
                                      const char **ret_reason)
{
    memset(self, 0, sizeof(*self));
    arena_init(&self->arena, 16384);
    set_defaults(self);
    struct go_flags flags = {.args = (const char *const *)argv,
                             .count = argc > 0 ? (unsigned)argc : 0,
                             .arena = &self->arena,
                             .kind_of = kind_of_flag,
                             .set = set_flag,
                             .ctx = self};
    if (go_flags_parse(&flags, ret_reason).code)
        return CONFIG_USAGE;
    if (flags.help)
        return CONFIG_HELP;
    if (flags.at < flags.count) {
        /* It may be the second word of a password that lacks its quotes. */
        *ret_reason = arena_printf(&self->arena, "\"%s\" is not a valid flag",
                                   follows_secret(argv, flags.at)
                                       ? SECRET_HIDDEN
                                       : secret_hide_value(&self->arena, argv[flags.at]));
        return CONFIG_REFUSED;
    }
    return CONFIG_GO;
}

enum config_outcome config_load(struct config *self, int argc, char *const *argv,
                                char *const *environment, const char **ret_reason)
{
    enum config_outcome outcome = config_read_flags(self, argc, argv, ret_reason);
    if (outcome != CONFIG_GO)
        return outcome;
    if (self->version)
        return CONFIG_VERSION;
    const char *path = file_path(self, environment);
    if (path[0]) {
        outcome = config_load_file(self, path, environment, ret_reason);
    } else {
        for (char *const *pair = environment; *pair && outcome == CONFIG_GO; pair++)
            outcome = take_variable(self, *pair, ret_reason);
    }
    if (outcome != CONFIG_GO)
        return outcome;
    note_root_password(self, environment);
    self->initial_cluster = config_list_text(&self->arena, self->initial_cluster);
    /* etcd cannot tell this text, which its sample file has, from its default. */
    if (strcmp(self->initial_cluster, "default=http://localhost:2380") == 0 &&
        (self->from_file || !config_discovers(self)))
        self->initial_cluster = "";
    err e = config_old_apply(self, ret_reason);
    report_misspelt_guards(self, environment);
    if (err_ok(e) && self->strict_guards && self->idle_guards.count) {
        *ret_reason = self->idle_guards.reasons[0];
        return CONFIG_REFUSED;
    }
    if (err_ok(e) && err_ok(config_verify(self, ret_reason)))
        return CONFIG_GO;
    if (self->from_file)
        *ret_reason = arena_printf(&self->arena, "%s (%s)", *ret_reason, path);
    return CONFIG_REFUSED;
}

void config_usage(struct buf *out)
{
    /* Only ERR_LIMIT can be missed here, by a caller that chose too small a buffer. */
    (void)!buf_printf(out,
                      "Usage:\n\n  etcd [flags]\n  etcd doctor [flags]\n  etcd force [flags]\n  "
                      "etcd gateway start "
                      "[flags]\n  etcd grpc-proxy "
                      "start [flags]\n\nFlags, each also as ETCD_NAME_OF_FLAG in the "
                      "environment:\n\n")
        .code;
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const char *note =
            settings[i].standing == STANDING_INERT ? " (accepted; no effect here)" : "";
        (void)!buf_printf(out, "  --%s '%s'\n        %s%s\n", settings[i].flag,
                          settings[i].default_text, settings[i].help, note)
            .code;
    }
    (void)!buf_printf(out, "\nFlags of etcd 3.3 to 3.6; the log says what becomes of each:\n\n")
        .code;
    for (unsigned i = 0; config_old_name(i); i++)
        (void)buf_printf(out, "    --%s\n", config_old_name(i));
}
