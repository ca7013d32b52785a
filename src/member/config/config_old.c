/* Settings and values of etcd 3.3 to 3.6 that etcd 3.7 lacks.
 *
 * They are collected while flags, variables or the file are read, and take effect afterwards. So a
 * successor that is set too wins, wherever it stands. */
#include "base/array.h"
#include "config/config_internal.h"

struct old_setting;
typedef err take_fn(struct config *self, const struct old_setting *old, const char *text,
                    const char **ret_reason);

struct old_setting {
    const char *name;
    take_fn *take; /* Fails: ERR_SYNTAX, a bad value; ERR_USAGE, a value that we cannot serve. */
    bool is_bool;  /* for those without a successor */
    enum config_setting successor; /* CONFIG_COUNT: none */
    enum config_gate gate;
};

struct config_old_value {
    const char *text;
    bool is_flag;
};

/* ── What becomes of each ───────────────────────────────────────────────────────────────────── */

static err ignore(struct config *self, const struct old_setting *old, const char *text,
                  const char **ret_reason)
{
    config_notice(self, "a setting of an older etcd has no effect", "setting", old->name);
    return OK;
}

static void notice_successor(struct config *self, const struct old_setting *old, bool is_overruled,
                             const char *successor)
{
    config_notice(self,
                  arena_printf(&self->arena, "a setting of an older etcd is %s --%s",
                               is_overruled ? "overruled by" : "taken as", successor),
                  "setting", old->name);
}

void config_old_note_ca_file(struct config *self, enum config_setting which, const char *path)
{
    *(which == CONFIG_trusted_ca_file ? &self->old_ca_file : &self->old_peer_ca_file) = path;
}

/* etcd 3.3 trusts both files of a side, and later releases only trusted-ca-file. To trust both
 * would let in the holders of an authority that was given up years ago. */
static err take_ca_file(struct config *self, const struct old_setting *old, const char *text,
                        const char **ret_reason)
{
    const enum config_setting which = old->successor;
    if (!text[0])
        return ignore(self, old, text, ret_reason);
    config_old_note_ca_file(self, which, text);
    /* Units pass --trusted-ca-file="$UNSET". That must not turn --ca-file off. */
    bool is_overruled = !config_is_default(self, which);
    notice_successor(self, old, is_overruled, settings[which].flag);
    if (is_overruled)
        return OK;
    self->is_set[which] = true;
    self->other_name[which] = old->name;
    return config_set(self, which, bytes_str(text), ret_reason);
}

static err take_renamed(struct config *self, const struct old_setting *old, const char *text,
                        const char **ret_reason)
{
    if (config_is_guard(old->successor))
        return take_ca_file(self, old, text, ret_reason);
    bool is_overruled = self->is_set[old->successor];
    if (!is_overruled)
        TRY(config_set(self, old->successor, bytes_str(text), ret_reason));
    self->is_set[old->successor] = true;
    notice_successor(self, old, is_overruled, settings[old->successor].flag);
    return OK;
}

static err take_gate(struct config *self, const struct old_setting *old, const char *text,
                     const char **ret_reason)
{
    bool on, is_overruled = self->feature_gates.is_set[old->gate];
    TRY(config_read_bool(text, &on, ret_reason));
    if (!is_overruled)
        self->feature_gates.on[old->gate] = on;
    self->feature_gates.is_set[old->gate] = true;
    notice_successor(self, old, is_overruled,
                     arena_printf(&self->arena, "feature-gates=%s=%s", config_gate_name(old->gate),
                                  self->feature_gates.on[old->gate] ? "true" : "false"));
    return OK;
}

static err take_debug(struct config *self, const struct old_setting *old, const char *text,
                      const char **ret_reason)
{
    bool on;
    TRY(config_read_bool(text, &on, ret_reason));
    if (!on)
        return ignore(self, old, text, ret_reason);
    const struct old_setting level = {.name = old->name, .successor = CONFIG_log_level};
    return take_renamed(self, &level, "debug", ret_reason);
}

/* Members keep this setting for years after it has founded their cluster. It only matters to one
 * that has no data and no other way to find its peers. */
static err take_discovery(struct config *self, const struct old_setting *old, const char *text,
                          const char **ret_reason)
{
    self->needs_v2_discovery = text[0] && !self->initial_cluster[0] && !config_discovers(self);
    return ignore(self, old, text, ret_reason);
}

static err take_v2v3(struct config *self, const struct old_setting *old, const char *text,
                     const char **ret_reason)
{
    if (!text[0])
        return ignore(self, old, text, ret_reason);
    *ret_reason =
        "the v2 API is not served from a prefix of v3 keys; read those keys with the v3 API, or "
        "use --enable-v2 for a v2 API that starts without them";
    return ERR_USAGE;
}

static err take_proxy(struct config *self, const struct old_setting *old, const char *text,
                      const char **ret_reason)
{
    if (!text[0] || strcmp(text, "off") == 0)
        return ignore(self, old, text, ret_reason);
    *ret_reason = "the v2 proxy is gone; use `etcd gateway start` or `etcd grpc-proxy start`";
    return strcmp(text, "on") == 0 || strcmp(text, "readonly") == 0 ? ERR_USAGE : ERR_SYNTAX;
}

static const struct old_setting old_settings[] = {
#define RENAMED(name, field)       {name, take_renamed, false, CONFIG_##field},
#define GATE(name, gate)           {name, take_gate, true, CONFIG_COUNT, GATE_##gate},
#define HARMLESS(name)             {name, ignore, false, CONFIG_COUNT},
#define OTHER(name, is_bool, take) {name, take, is_bool, CONFIG_COUNT},
#include "config/config_old_table.h"
};
#define OLD_COUNT COUNT(old_settings)

/* ── Collecting and applying ────────────────────────────────────────────────────────────────── */

const char *config_old_name(unsigned index)
{
    return index < OLD_COUNT ? old_settings[index].name : NULL;
}

enum setting_kind config_old_kind(unsigned index)
{
    const struct old_setting *old = &old_settings[index];
    if (old->successor != CONFIG_COUNT)
        return settings[old->successor].kind;
    return old->is_bool ? KIND_BOOL : KIND_STR;
}

bool config_old_is_guard(unsigned index)
{
    return config_is_guard(old_settings[index].successor);
}

const char *config_old_flag_for(const struct config *self, enum config_setting which)
{
    for (size_t i = 0; self->old_values && i < OLD_COUNT; i++) {
        const struct config_old_value *value = &self->old_values[i];
        if (old_settings[i].successor == which && value->is_flag && value->text[0])
            return old_settings[i].name;
    }
    return NULL;
}

const char *config_old_guard_name(enum config_setting which)
{
    for (unsigned i = 0; i < OLD_COUNT; i++)
        if (old_settings[i].successor == which && config_old_is_guard(i))
            return old_settings[i].name;
    return NULL;
}

void config_old_collect(struct config *self, unsigned index, const char *text, bool is_flag)
{
    if (!self->old_values) {
        self->old_values = ARENA_ARRAY(&self->arena, struct config_old_value, OLD_COUNT);
        memset(self->old_values, 0, OLD_COUNT * sizeof(self->old_values[0]));
    }
    if (is_flag || !self->old_values[index].is_flag)
        self->old_values[index] =
            (struct config_old_value){arena_copy_str(&self->arena, bytes_str(text)), is_flag};
}

/* Defaults of older releases, which their sample files and templates spell out. */
static void replace_old_values(struct config *self)
{
    if (strcmp(self->logger, "capnslog") == 0) {
        config_notice(self, "a value of an older etcd is taken as --logger=zap", "logger",
                      self->logger);
        self->logger = "zap";
    }
    if (strcmp(self->discovery_fallback, "proxy") == 0) {
        config_notice(self, "a value of an older etcd is taken as --discovery-fallback=exit",
                      "discovery-fallback", self->discovery_fallback);
        self->discovery_fallback = "exit";
    }
    if (!self->auto_compaction_mode[0]) { /* etcd 3.3 to 3.5 start, and do not compact */
        if (self->auto_compaction_retention[0] &&
            !config_is_default(self, CONFIG_auto_compaction_retention))
            config_notice(self, "a setting has no effect", "error",
                          "--auto-compaction-retention compacts nothing, because "
                          "--auto-compaction-mode is empty");
        config_reset(self, CONFIG_auto_compaction_mode);
        config_reset(self, CONFIG_auto_compaction_retention);
    }
}

err config_old_apply(struct config *self, const char **ret_reason)
{
    replace_old_values(self);
    for (size_t i = 0; self->old_values && i < OLD_COUNT; i++) {
        const struct old_setting *old = &old_settings[i];
        const struct config_old_value *value = &self->old_values[i];
        const char *why = "";
        err e = value->text ? old->take(self, old, value->text, &why) : OK;
        if (err_ok(e))
            continue;
        const char *reason = arena_printf(&self->arena, "invalid value \"%s\" for %s: %s",
                                          value->text, old->name, why);
        /* No older etcd starts with a bad value, and 3.7 ignores the variable and the key. So it
         * is another program's, as ETCD_PROXY often is. To ignore a guard would open a port. */
        if (err_is(e, ERR_SYNTAX) && !value->is_flag && !config_is_guard(old->successor)) {
            config_notice(self, "a setting of an older etcd has no effect", "error", reason);
            continue;
        }
        *ret_reason = reason;
        return e;
    }
    return OK;
}
