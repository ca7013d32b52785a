#include "cli/flags.h"

#include "base/check.h"
#include "base/duration.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/space.h"
#include "cli/go_flags.h"
#include "cli/text.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* ---- values ----------------------------------------------------------------------------- */

/* `function` is Go's name for what has failed. */
static err number_fail(err e, const char *function, const char *text, struct arena *arena,
                       const char **ret_why)
{
    *ret_why = arena_printf(arena, "strconv.%s: parsing %s: %s", function,
                            text_quoted(bytes_str(text), arena),
                            err_is(e, ERR_LIMIT) ? "value out of range" : "invalid syntax");
    return ERR_SYNTAX;
}

err number_parse(const char *text, int base, struct arena *arena, int64_t *ret_number,
                 const char **ret_why)
{
    err e = number_read_signed(text, base, ret_number);
    return err_ok(e) ? OK : number_fail(e, "ParseInt", text, arena, ret_why);
}

err number_parse_unsigned(const char *text, int base, struct arena *arena, uint64_t *ret_number,
                          const char **ret_why)
{
    err e = number_read_unsigned(text, base, ret_number);
    return err_ok(e) ? OK : number_fail(e, "ParseUint", text, arena, ret_why);
}

static err bool_parse(const char *text, struct arena *arena, bool *ret_value, const char **ret_why)
{
    if (bool_from_bytes(bytes_str(text), ret_value))
        return OK;
    *ret_why = arena_printf(arena, "strconv.ParseBool: parsing %s: invalid syntax",
                            text_quoted(bytes_str(text), arena));
    return ERR_SYNTAX;
}

/* Why Go would refuse it: a number without a unit, an unknown unit, or no duration at all. */
static err duration_fail(const char *text, struct arena *arena, const char **ret_why)
{
    static const char digits[] = "0123456789.", *const decimals = "0123456789";
    const char *at = text + (*text == '-' || *text == '+');
    const char *q = text_quoted(bytes_str(text), arena);
    *ret_why = arena_printf(arena, "time: invalid duration %s", q);
    while (*at && strchr(digits, *at)) {
        size_t number = strspn(at, decimals);
        if (at[number] == '.')
            number += 1 + strspn(at + number + 1, decimals);
        at += number;
        size_t unit = strcspn(at, digits);
        if (unit == 0) {
            *ret_why = arena_printf(arena, "time: missing unit in duration %s", q);
            break;
        }
        const char *name = arena_copy_str(arena, bytes_of(at, unit));
        if (!strstr(" ns us µs μs ms s m h ", arena_printf(arena, " %s ", name))) {
            *ret_why = arena_printf(arena, "time: unknown unit %s in duration %s",
                                    text_quoted(bytes_str(name), arena), q);
            break;
        }
        at += unit;
    }
    return ERR_SYNTAX;
}

struct strings strings_split(const char *text, struct arena *arena)
{
    unsigned count = 0, commas = 0;
    for (const char *at = text; *at; at++)
        commas += *at == ',';
    const char **items = ARENA_ARRAY(arena, const char *, commas + 2);
    while (*text) {
        size_t len = strcspn(text, ",");
        items[count++] = arena_copy_str(arena, bytes_of(text, len));
        text += len;
        if (*text == ',' && !*++text)
            items[count++] = "";
    }
    return (struct strings){items, count};
}

/* etcd's tools read a list as a line of CSV. So the quotes that Docker leaves in a variable do no
 * harm. */
static struct strings list_split(const char *text, struct arena *arena)
{
    struct strings list = strings_split(secret_hide(arena, text), arena);
    const char **items = ARENA_ARRAY(arena, const char *, list.count + 1);
    for (unsigned i = 0; i < list.count; i++) {
        struct bytes item = space_trim(bytes_str(list.items[i]));
        if (item.len >= 2 && item.data[0] == '"' && item.data[item.len - 1] == '"')
            item = space_trim(bytes_of(item.data + 1, item.len - 2));
        items[i] = arena_copy_str(arena, item);
    }
    items[list.count] = NULL;
    return (struct strings){items, list.count};
}

static struct strings strings_join(struct strings a, struct strings b, struct arena *arena)
{
    const char **items = ARENA_ARRAY(arena, const char *, a.count + b.count + 1);
    for (unsigned i = 0; i < a.count; i++)
        items[i] = a.items[i];
    for (unsigned i = 0; i < b.count; i++)
        items[a.count + i] = b.items[i];
    return (struct strings){items, a.count + b.count};
}

err flag_set_value(struct flag_set *self, unsigned index, const char *text, struct arena *arena,
                   const char **ret_why)
{
    const struct flag *flag = &self->flags[index];
    void *value = (char *)self->values + flag->offset;
    switch (flag->kind) {
    case FLAG_BOOL:
        return bool_parse(text, arena, value, ret_why);
    case FLAG_STRING:
        *(const char **)value = text;
        return OK;
    case FLAG_INT:
        return number_parse(text, 0, arena, value, ret_why);
    case FLAG_DURATION:
        if (!err_ok(duration_parse(text, value)))
            return duration_fail(text, arena, ret_why);
        return OK;
    case FLAG_STRINGS: {
        struct strings *list = value, more = list_split(text, arena);
        *list = self->given >> index & 1 ? strings_join(*list, more, arena) : more;
        return OK;
    }
    }
    return OK;
}

const char *flag_value_text(const struct flag_set *self, unsigned index, struct arena *arena)
{
    const void *value = (const char *)self->values + self->flags[index].offset;
    const struct strings *list = value;
    const char *text = "";
    char duration[DURATION_TEXT_MAX];
    switch (self->flags[index].kind) {
    case FLAG_BOOL:
        return *(const bool *)value ? "true" : "false";
    case FLAG_STRING:
        return *(const char *const *)value;
    case FLAG_INT:
        return arena_printf(arena, "%" PRId64, *(const int64_t *)value);
    case FLAG_DURATION:
        return arena_copy_str(arena,
                              bytes_of(duration, duration_text(*(const int64_t *)value, duration)));
    case FLAG_STRINGS:
        for (unsigned i = 0; i < list->count; i++)
            text = arena_printf(arena, "%s%s%s", text, i ? "," : "", list->items[i]);
        break;
    }
    return text;
}

struct flag_set flag_set_of(const struct flag *flags)
{
    struct flag_set self = {.flags = flags};
    while (flags[self.count].name)
        self.count++;
    CHECK(self.count <= 64);
    return self;
}

void flag_set_init(struct flag_set *self, const struct flag *flags, void *values,
                   struct arena *arena)
{
    const char *why;
    *self = flag_set_of(flags);
    self->values = values;
    for (unsigned i = 0; i < self->count; i++)
        CHECK(err_ok(flag_set_value(self, i, flags[i].initial, arena, &why)));
}

bool flag_given(const struct flag_set *self, const char *name)
{
    for (unsigned i = 0; i < self->count; i++)
        if (strcmp(self->flags[i].name, name) == 0)
            return self->given >> i & 1;
    return false;
}

/* ---- the command line ------------------------------------------------------------------- */

struct parser {
    struct flag_set *sets;
    unsigned set_count;
    struct strings args;
    unsigned at;
    struct arena *arena;
    const char *why;
    bool help;
};

struct found {
    struct flag_set *set; /* NULL: no such flag */
    unsigned index;
};

static struct found find_long(const struct flag_set *sets, unsigned set_count, struct bytes name)
{
    for (unsigned s = 0; s < set_count; s++)
        for (unsigned i = 0; i < sets[s].count; i++)
            if (bytes_equal(bytes_str(sets[s].flags[i].name), name))
                return (struct found){(struct flag_set *)(uintptr_t)&sets[s], i};
    return (struct found){NULL, 0};
}

static struct found find_short(const struct flag_set *sets, unsigned set_count, char shorthand)
{
    for (unsigned s = 0; s < set_count; s++)
        for (unsigned i = 0; i < sets[s].count; i++)
            if (sets[s].flags[i].shorthand == shorthand)
                return (struct found){(struct flag_set *)(uintptr_t)&sets[s], i};
    return (struct found){NULL, 0};
}

static const struct flag *flag_of(struct found found)
{
    return &found.set->flags[found.index];
}

/* The secret flag that the value of this other flag has swallowed, or NULL. */
static const char *find_swallowed(const struct parser *self, const struct flag *flag,
                                  const char *text)
{
    for (unsigned s = 0; s < self->set_count && !flag->is_secret; s++)
        for (unsigned i = 0; i < self->sets[s].count; i++) {
            const struct flag *other = &self->sets[s].flags[i];
            if (other->is_secret && secret_is_swallowed(text, other->name))
                return other->name;
        }
    return NULL;
}

static err set_flag(struct parser *self, struct found found, const char *text)
{
    const struct flag *flag = flag_of(found);
    const char *why = NULL, *swallowed = find_swallowed(self, flag, text);
    if (swallowed) {
        self->why =
            arena_printf(self->arena, "the value of --%s " SECRET_SWALLOWS, flag->name, swallowed);
        return ERR_USAGE;
    }
    err e = flag_set_value(found.set, found.index, text, self->arena, &why);
    if (err_ok(e)) {
        found.set->given |= (uint64_t)1 << found.index;
        return OK;
    }
    char shorthand[] = {'-', flag->shorthand, ',', ' ', 0};
    self->why = arena_printf(self->arena, "invalid argument %s for \"%s--%s\" flag: %s",
                             text_quoted(bytes_str(text), self->arena),
                             flag->shorthand ? shorthand : "", flag->name, why);
    return e;
}

static err parse_long(struct parser *self, const char *arg)
{
    const char *name = arg + 2, *equals = strchr(name, '=');
    struct bytes text = equals ? bytes_of(name, (size_t)(equals - name)) : bytes_str(name);
    if (text.len == 0 || name[0] == '-') {
        self->why =
            arena_printf(self->arena, "bad flag syntax: %s", secret_hide_value(self->arena, arg));
        return ERR_SYNTAX;
    }
    struct found found = find_long(self->sets, self->set_count, text);
    if (!found.set && bytes_equal(text, BYTES_LIT("help"))) {
        if (!equals) {
            self->help = true;
            return OK;
        }
        return bool_parse(equals + 1, self->arena, &self->help, &self->why);
    }
    if (!found.set) {
        self->why = arena_printf(self->arena, "unknown flag: --%s",
                                 secret_hide_value(self->arena, arena_copy_str(self->arena, text)));
        return ERR_SYNTAX;
    }
    if (equals)
        return set_flag(self, found, equals + 1);
    if (flag_of(found)->kind == FLAG_BOOL)
        return set_flag(self, found, "true");
    if (self->at >= self->args.count) {
        self->why = arena_printf(self->arena, "flag needs an argument: %s", arg);
        return ERR_SYNTAX;
    }
    return set_flag(self, found, self->args.items[self->at++]);
}

static err parse_short(struct parser *self, const char *arg)
{
    for (const char *at = arg + 1; *at; at++) {
        struct found found = find_short(self->sets, self->set_count, *at);
        if (!found.set && *at == 'h') {
            self->help = true;
            continue;
        }
        if (!found.set) {
            self->why = arena_printf(self->arena, "unknown shorthand flag: '%c' in -%s", *at,
                                     secret_hide_value(self->arena, at));
            return ERR_SYNTAX;
        }
        if (at[1] == '=')
            return set_flag(self, found, at + 2);
        if (flag_of(found)->kind == FLAG_BOOL) {
            TRY(set_flag(self, found, "true"));
            continue;
        }
        if (at[1])
            return set_flag(self, found, at + 1);
        if (self->at >= self->args.count) {
            self->why = arena_printf(self->arena, "flag needs an argument: '%c' in -%s", *at, at);
            return ERR_SYNTAX;
        }
        return set_flag(self, found, self->args.items[self->at++]);
    }
    return OK;
}

err flags_parse(struct flag_set *sets, unsigned set_count, struct strings args, struct arena *arena,
                struct strings *ret_rest, unsigned *ret_dash, bool *ret_help, const char **ret_why)
{
    struct parser self = {.sets = sets, .set_count = set_count, .args = args, .arena = arena};
    const char **rest = ARENA_ARRAY(arena, const char *, args.count + 1);
    unsigned count = 0, dash = UINT_MAX;
    while (self.at < args.count) {
        const char *arg = args.items[self.at++];
        err e = OK;
        if (dash != UINT_MAX || arg[0] != '-' || !arg[1])
            rest[count++] = arg;
        else if (strcmp(arg, "--") == 0)
            dash = count;
        else
            e = arg[1] == '-' ? parse_long(&self, arg) : parse_short(&self, arg);
        if (!err_ok(e)) {
            *ret_why = secret_hide(arena, self.why);
            return ERR_SYNTAX;
        }
        if (self.help)
            break;
    }
    *ret_rest = (struct strings){rest, count};
    *ret_dash = dash;
    *ret_help = self.help;
    return OK;
}

/* Does the flag take the next argument as its value? */
static bool takes_next(const struct flag_set *sets, unsigned set_count, const char *arg)
{
    struct found found;
    if (strcmp(arg, "-h") == 0 || strcmp(arg, "--help") == 0)
        return false;
    if (arg[1] == '-') {
        if (strchr(arg, '='))
            return false;
        found = find_long(sets, set_count, bytes_str(arg + 2));
    } else {
        if (arg[2])
            return false;
        found = find_short(sets, set_count, arg[1]);
    }
    return !found.set || flag_of(found)->kind != FLAG_BOOL;
}

unsigned flags_first_argument(const struct flag_set *sets, unsigned set_count, struct strings args)
{
    unsigned i = 0;
    while (i < args.count) {
        const char *arg = args.items[i];
        if (strcmp(arg, "--") == 0)
            return args.count;
        if (arg[0] != '-' || !arg[1])
            return i;
        i += takes_next(sets, set_count, arg) ? 2 : 1;
    }
    return args.count;
}

/* ---- the syntax of Go's package `flag` -------------------------------------------------- */

static struct found go_find(const struct flag_set *set, struct bytes name)
{
    struct found found = find_long(set, 1, name);
    return found.set || name.len != 1 ? found : find_short(set, 1, (char)name.data[0]);
}

static enum go_flag_kind go_kind_of(void *ctx, struct bytes name)
{
    const struct parser *self = ctx;
    struct found found = go_find(self->sets, name);
    if (!found.set)
        return GO_FLAG_UNKNOWN;
    return flag_of(found)->kind == FLAG_BOOL ? GO_FLAG_BOOL : GO_FLAG_VALUE;
}

static err go_set(void *ctx, struct bytes name, const char *value, const char **ret_why)
{
    struct parser *self = ctx;
    struct found found = go_find(self->sets, name);
    CHECK(found.set);
    err e = set_flag(self, found, value);
    if (err_is(e, ERR_USAGE))
        *ret_why = self->why;
    else if (!err_ok(e))
        *ret_why = strstr(self->why, "out of range") ? "value out of range" : "parse error";
    return e;
}

err flags_parse_go(struct flag_set *set, struct strings args, struct arena *arena,
                   struct strings *ret_rest, bool *ret_help, const char **ret_why)
{
    struct parser self = {.sets = set, .set_count = 1, .arena = arena};
    struct go_flags go = {.args = args.items,
                          .count = args.count,
                          .arena = arena,
                          .kind_of = go_kind_of,
                          .set = go_set,
                          .ctx = &self};
    TRY(go_flags_parse(&go, ret_why));
    *ret_rest = (struct strings){args.items + go.at, args.count - go.at};
    *ret_help = go.help;
    return OK;
}

struct strings flags_move_first(const struct flag_set *set, struct strings args,
                                struct arena *arena)
{
    const char **items = ARENA_ARRAY(arena, const char *, args.count);
    const char **rest = ARENA_ARRAY(arena, const char *, args.count);
    unsigned count = 0, rest_count = 0, i = 0;
    bool value_may_follow = false;
    for (; i < args.count && strcmp(args.items[i], "--") != 0; i++) {
        const char *arg = args.items[i];
        bool flag = arg[0] == '-' &&
                    (go_find(set, go_flag_name(arg)).set || go_flag_is_help(go_flag_name(arg)));
        if (flag || value_may_follow)
            items[count++] = arg;
        else
            rest[rest_count++] = arg;
        value_may_follow = flag && !strchr(arg, '=');
    }
    for (unsigned r = 0; r < rest_count; r++)
        items[count++] = rest[r];
    for (; i < args.count; i++)
        items[count++] = args.items[i];
    return (struct strings){items, count};
}
