#include "config/config_internal.h"

#include "base/check.h"
#include "base/duration.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/space.h"

const struct setting settings[CONFIG_COUNT] = {
#define X(kind_, field_, flag_, default_, yaml_, standing_, help_)                                \
    {KIND_##kind_, offsetof(struct config, field_), flag_, default_, yaml_, STANDING_##standing_, \
     help_},
#include "config/config_table.h"
#undef X
};

static const struct {
    const char *name;
    const char *stage;
    bool on;
    enum setting_standing standing;
} gates[GATE_COUNT] = {
#define G(name_, stage_, on_, standing_) {#name_, stage_, on_, STANDING_##standing_},
#include "config/gates_table.h"
#undef G
};

const char *config_flag_name(enum config_setting which)
{
    return settings[which].flag;
}

const char *config_gate_name(unsigned gate)
{
    return gates[gate].name;
}

const char *config_gate_stage(unsigned gate)
{
    return gates[gate].stage;
}

void config_notice(struct config *self, const char *msg, const char *key, const char *value)
{
    if (self->notice_count < CONFIG_NOTICES_MAX)
        self->notices[self->notice_count++] = (struct config_notice){msg, key, value};
}

/* Returns `e` as a fault of syntax, in the words of Go's flags. */
static err parsed(err e, const char **ret_reason)
{
    if (err_ok(e))
        return OK;
    *ret_reason = "parse error";
    return ERR_SYNTAX;
}

err config_read_bool(const char *text, bool *ret_value, const char **ret_reason)
{
    return bool_from_bytes(bytes_str(text), ret_value) ? OK : parsed(ERR_SYNTAX, ret_reason);
}

static void set_strs(struct config *self, struct str_list *field, struct bytes text)
{
    size_t most = 1;
    for (size_t i = 0; i < text.len; i++)
        most += text.data[i] == ',';
    struct str_list list = {ARENA_ARRAY(&self->arena, const char *, most + 1), 0};
    while (text.len) {
        const uint8_t *comma = memchr(text.data, ',', text.len);
        size_t len = comma ? (size_t)(comma - text.data) : text.len;
        list.items[list.count++] = arena_copy_str(&self->arena, bytes_of(text.data, len));
        text = bytes_skip(text, comma ? len + 1 : len);
    }
    *field = list;
}

static err set_gate(struct config *self, const char *pair, const char **ret_reason)
{
    size_t len = strcspn(pair, "=");
    const char *name = arena_copy_str(&self->arena, space_trim(bytes_of(pair, len)));
    if (!pair[len]) {
        *ret_reason = arena_printf(&self->arena, "missing bool value for %s", name);
        return ERR_SYNTAX;
    }
    const char *value = arena_copy_str(&self->arena, space_trim(bytes_str(pair + len + 1)));
    bool on;
    if (config_read_bool(value, &on, ret_reason).code) {
        *ret_reason = arena_printf(
            &self->arena,
            "invalid value of %s=%s, err: strconv.ParseBool: parsing \"%s\": invalid syntax", name,
            value, value);
        return ERR_SYNTAX;
    }
    for (int g = 0; g < GATE_COUNT; g++) {
        if (strcmp(gates[g].name, name) == 0) {
            self->feature_gates.on[g] = on;
            self->feature_gates.is_set[g] = true;
            return OK;
        }
    }
    *ret_reason = arena_printf(&self->arena, "unrecognized feature gate: %s", name);
    return ERR_SYNTAX;
}

/* NAME=true,NAME=false adds to what earlier flags have set. AllAlpha and AllBeta set the rest. */
static err set_gates(struct config *self, struct bytes text, const char **ret_reason)
{
    struct config_gates *field = &self->feature_gates;
    struct str_list pairs;
    set_strs(self, &pairs, text);
    for (size_t i = 0; i < pairs.count; i++)
        if (pairs.items[i][0])
            TRY(set_gate(self, pairs.items[i], ret_reason));
    for (int g = GATE_AllBeta + 1; g < GATE_COUNT; g++) {
        int all = strcmp(gates[g].stage, "ALPHA") == 0 ? GATE_AllAlpha : GATE_AllBeta;
        if (field->is_set[all] && !field->is_set[g]) {
            field->on[g] = field->on[all];
            field->is_set[g] = true;
        }
    }
    return OK;
}

static err set_value(struct config *self, enum config_setting which, struct bytes text,
                     const char **ret_reason)
{
    const char *fault = config_text_fault(text, &self->arena);
    bool names = which == CONFIG_name || which == CONFIG_data_dir || which == CONFIG_wal_dir;
    if (!fault && names && text.len && (text.data[0] == ' ' || text.data[text.len - 1] == ' '))
        fault = "a blank stands beside it";
    if (fault) {
        *ret_reason = fault;
        return ERR_SYNTAX;
    }
    const struct setting *setting = &settings[which];
    void *field = (char *)self + setting->offset;
    const char *copy = arena_copy_str(&self->arena, text);
    switch (setting->kind) {
    case KIND_STR:
        *(const char **)field = copy;
        return OK;
    case KIND_URLS: /* as in etcd, an empty text changes nothing */
        return text.len ? url_list_parse(&self->arena, text, field, ret_reason) : OK;
    case KIND_UINT:
        return parsed(number_read_unsigned(copy, 0, field), ret_reason);
    case KIND_INT:
        return parsed(number_read_signed(copy, 0, field), ret_reason);
    case KIND_BOOL:
        return config_read_bool(copy, field, ret_reason);
    case KIND_DURATION:
        return parsed(duration_parse(copy, field), ret_reason);
    case KIND_STRS:
        set_strs(self, field, text);
        return OK;
    case KIND_GATES:
        return set_gates(self, text, ret_reason);
    }
    CHECK(false);
}

const char *config_find_swallowed(const char *value)
{
    for (enum config_setting i = 0; i < CONFIG_COUNT; i++)
        if (settings[i].standing == STANDING_SECRET && secret_is_swallowed(value, settings[i].flag))
            return settings[i].flag;
    return NULL;
}

err config_set(struct config *self, enum config_setting which, struct bytes text,
               const char **ret_reason)
{
    const char *flag = settings[which].flag, *why = "";
    const char *swallowed = config_find_swallowed(arena_copy_str(&self->arena, text));
    if (settings[which].standing == STANDING_SECRET) {
        if (err_ok(set_value(self, which, text, &why)))
            return OK;
        why = arena_printf(&self->arena, "is invalid: %s", why);
    } else if (swallowed) {
        why = arena_printf(&self->arena, SECRET_SWALLOWS, swallowed);
    } else if (secret_is_split(text)) {
        why = "holds a private key, or a URL with a password; remove that";
    } else {
        return set_value(self, which, text, ret_reason);
    }
    *ret_reason = arena_printf(&self->arena, "the value of --%s %s", flag, why);
    return ERR_USAGE;
}

void config_reset(struct config *self, enum config_setting which)
{
    const struct setting *setting = &settings[which];
    const char *unused;
    if (setting->kind == KIND_URLS)
        memset((char *)self + setting->offset, 0, sizeof(struct url_list));
    for (int g = 0; setting->kind == KIND_GATES && g < GATE_COUNT; g++) {
        self->feature_gates.on[g] = gates[g].on;
        self->feature_gates.is_set[g] = false;
    }
    CHECK(err_ok(config_set(self, which, bytes_str(setting->default_text), &unused)));
    self->is_set[which] = false;
}

const char *config_value(struct config *self, enum config_setting which)
{
    const void *field = (const char *)self + settings[which].offset;
    if (settings[which].kind == KIND_STR)
        return *(const char *const *)field;
    if (settings[which].kind == KIND_BOOL)
        return *(const bool *)field ? "true" : "false";
    CHECK(settings[which].kind == KIND_STRS);
    const struct str_list *list = field;
    AUTO(buf_done) struct buf text = {0};
    for (size_t i = 0; i < list->count; i++) /* a list of one empty name is not an empty list */
        CHECK(
            err_ok(buf_printf(&text, "%s%s", i || !list->items[i][0] ? "\n" : "", list->items[i])));
    return arena_copy_str(&self->arena, buf_bytes(&text));
}

bool config_is_default(struct config *self, enum config_setting which)
{
    return strcmp(config_value(self, which), settings[which].default_text) == 0;
}

err config_find_flag(struct bytes name, enum config_setting *ret_which)
{
    for (int i = 0; i < CONFIG_COUNT; i++) {
        if (bytes_equal(name, bytes_str(settings[i].flag))) {
            *ret_which = (enum config_setting)i;
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

void config_done(struct config *self)
{
    arena_done(&self->arena);
}
