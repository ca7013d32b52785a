/* The configuration file: YAML, of which JSON is a part, matched by key path
 * (client-transport-security.cert-file) against the one table of settings. Read as etcd reads it:
 *
 *  1. Words without quotes have types: null, yes, 8_000, 0x10, 1e3. Null is the default.
 *  2. Aliases and merge keys (<<) are followed. What may be looked at is bounded: aliases make
 * small files large.
 *  3. Keys are found in any case. Unknown keys are noticed, not refused. Those that seem to
 * be meant as guards are reported as idle (config_guards.c).
 *
 * Settings are read with libyaml, not libcyaml. The keys come from the table of flags. A cyaml
 * schema would list them a second time. */
#include "config/config_internal.h"

#include "base/number.h"
#include "io/address.h"
#include "io/text_file.h"
#include "tls/protocol.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#define DEPTH_MAX 8
/* Limits the bytes of keys and values visited. An alias counts each time it is followed. */
#define SEEN_BYTES_MAX  (4 * IO_TEXT_BYTES_MAX)
#define SEEN_BYTES_EACH 100

/* A key that is not in the table. It is looked at last, when the table's keys are known. */
struct other_pair {
    struct other_pair *next;
    struct config_key key;
    const char *path;
    const yaml_node_t *value;
};

struct reader {
    struct config *config;
    const char *file;
    struct bytes text;
    yaml_document_t document;
    const char *path[DEPTH_MAX]; /* keys from the top */
    unsigned depth, merges;
    size_t seen_bytes;
    struct other_pair *others, **others_end;
    bool *is_taken; /* for each node: it is a setting's value */
    const char **ret_reason;
    enum config_outcome outcome;
};

static const char *join_path(struct reader *self)
{
    const char *text = "";
    for (unsigned i = 0; i < self->depth; i++)
        text = arena_printf(&self->config->arena, "%s%s%s", text, i ? "." : "", self->path[i]);
    return text;
}

static err refuse(struct reader *self, size_t line, const char *what, const char *setting,
                  const char *why)
{
    *self->ret_reason = arena_printf(&self->config->arena, "%s%s: %s (%s, line %zu)", what, setting,
                                     why, self->file, line + 1);
    return ERR_SYNTAX;
}

static err see(struct reader *self, const yaml_node_t *node)
{
    if (strcmp((const char *)node->tag, "tag:yaml.org,2002:binary") == 0)
        return refuse(self, node->start_mark.line, "error converting YAML to JSON: ", "yaml",
                      "!!binary is not read; write the text itself");
    self->seen_bytes +=
        SEEN_BYTES_EACH + (node->type == YAML_SCALAR_NODE ? node->data.scalar.length : 0);
    return self->seen_bytes <= SEEN_BYTES_MAX
               ? OK
               : refuse(self, node->start_mark.line, "error converting YAML to JSON: ", "yaml",
                        "document contains excessive aliasing");
}

static bool find_key(const char *path, enum config_setting *ret_which)
{
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const char *key = settings[i].yaml ? settings[i].yaml : settings[i].flag;
        if (strcmp(key, "-") != 0 && strcasecmp(key, path) == 0) {
            *ret_which = (enum config_setting)i;
            return true;
        }
    }
    return false;
}

/* ── Scalars ────────────────────────────────────────────────────────────────────────────────── */

static bool is_one_of(const char *text, const char *const *words)
{
    while (*words && strcmp(*words, text) != 0)
        words++;
    return *words != NULL;
}

/* Whether the scalar is unquoted, or has an explicit tag other than "string". */
static bool is_plain(const yaml_node_t *node)
{
    return node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE ||
           strcmp((const char *)node->tag, YAML_STR_TAG) != 0;
}

static bool is_null(const yaml_node_t *node)
{
    static const char *const words[] = {"", "~", "null", "Null", "NULL", NULL};
    return node->type == YAML_SCALAR_NODE && is_plain(node) &&
           is_one_of((const char *)node->data.scalar.value, words);
}

static const char *bool_text(const char *text)
{
    static const char *const yes[] = {"y", "Y", "yes", "Yes", "YES", "on", "On", "ON", NULL};
    static const char *const no[] = {"n", "N", "no", "No", "NO", "off", "Off", "OFF", NULL};
    return is_one_of(text, yes) ? "true" : is_one_of(text, no) ? "false" : text;
}

/* Rewrites whole numbers such as 8_000, 0x10, +5, 1e3 or 5.0 in decimal. NULL: it is none. */
static const char *number_text(struct arena *arena, const char *text)
{
    char *digits = arena_copy_str(arena, bytes_str(text)), *end;
    size_t n = 0;
    for (const char *at = text; *at; at++)
        if (*at != '_')
            digits[n++] = *at;
    digits[n] = '\0';
    int64_t number;
    uint64_t large;
    if (err_ok(number_read_signed(digits, 0, &number)))
        return arena_printf(arena, "%" PRId64, number);
    if (err_ok(number_read_unsigned(digits, 0, &large)))
        return arena_printf(arena, "%" PRIu64, large);
    if (n == 0 || strspn(digits, "+-.0123456789eE") != n)
        return NULL;
    double value = strtod(digits, &end);
    if (*end || !(value > -0x1p63 && value < 0x1p63) || value != (double)(int64_t)value)
        return NULL;
    return arena_printf(arena, "%" PRId64, (int64_t)value);
}

/* The text that the flag would have. */
static const char *flag_text(struct reader *self, enum setting_kind kind, const yaml_node_t *node)
{
    struct arena *arena = &self->config->arena;
    const char *text =
        arena_copy_str(arena, bytes_of(node->data.scalar.value, node->data.scalar.length));
    if (!is_plain(node))
        return text;
    if (kind == KIND_BOOL)
        return bool_text(text);
    if (kind != KIND_UINT && kind != KIND_INT && kind != KIND_DURATION)
        return text;
    const char *number = number_text(arena, text);
    if (!number)
        return text;
    /* A bare integer means nanoseconds. Durations such as "5s" are accepted too. */
    return kind == KIND_DURATION ? arena_printf(arena, "%sns", number) : number;
}

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

static err refuse_value(struct reader *self, const char *path, const yaml_node_t *node,
                        const char *why)
{
    return refuse(self, node->start_mark.line, "error unmarshaling JSON: ", path, why);
}

/* --strict-guards may stand further down in the file, so config_load decides on the start. */
static err report_guard(struct reader *self, const char *path, const yaml_node_t *node,
                        const char *why)
{
    idle_guards_add(&self->config->idle_guards,
                    arena_printf(&self->config->arena, "%s: %s (%s, line %zu)", path, why,
                                 self->file, node->start_mark.line + 1));
    return OK;
}

static err set(struct reader *self, enum config_setting which, const char *path, const char *text,
               size_t line)
{
    const char *why = "";
    if (config_set(self->config, which, bytes_str(text), &why).code == 0)
        return OK;
    bool is_url = settings[which].kind == KIND_URLS;
    self->outcome = is_url ? CONFIG_PLAIN : self->outcome;
    return refuse(self, line,
                  is_url ? "unexpected error setting up " : "error unmarshaling JSON: ", path, why);
}

/* A null becomes the empty text if `keeps_null`, and is left out otherwise. */
static err read_list(struct reader *self, const char *path, const yaml_node_t *node,
                     enum setting_kind kind, bool keeps_null, struct str_list *ret_list)
{
    if (node->type != YAML_SEQUENCE_NODE)
        return refuse_value(self, path, node, "a list is expected");
    const yaml_node_item_t *begin = node->data.sequence.items.start;
    const yaml_node_item_t *end = node->data.sequence.items.top;
    struct str_list list = {ARENA_ARRAY(&self->config->arena, const char *, end - begin + 1), 0};
    for (const yaml_node_item_t *at = begin; at < end; at++) {
        const yaml_node_t *item = yaml_document_get_node(&self->document, *at);
        TRY(see(self, item));
        if (item->type != YAML_SCALAR_NODE)
            return refuse_value(self, path, item, "a list of texts is expected");
        const char *fault = config_text_fault(
            bytes_of(item->data.scalar.value, item->data.scalar.length), &self->config->arena);
        if (fault)
            return refuse_value(self, path, item, fault);
        if (keeps_null || !is_null(item))
            list.items[list.count++] = is_null(item) ? "" : flag_text(self, kind, item);
    }
    *ret_list = list;
    return OK;
}

/* The items joined by commas, as a flag would have them. */
static err read_list_text(struct reader *self, const char *path, const yaml_node_t *node,
                          enum setting_kind kind, const char **ret_text)
{
    struct str_list list = {0};
    AUTO(buf_done) struct buf text = {0};
    TRY(read_list(self, path, node, kind, false, &list));
    for (size_t i = 0; i < list.count; i++)
        TRY(buf_printf(&text, "%s%s", text.len ? "," : "", list.items[i]));
    *ret_text = arena_copy_str(&self->config->arena, buf_bytes(&text));
    return OK;
}

static struct str_list *list_field(struct reader *self, enum config_setting which)
{
    return (struct str_list *)(void *)((char *)self->config + settings[which].offset);
}

/* The items of a list of texts stay whole: "Acme, Inc" is one name. Other lists become the comma
 * text that the flag would have. */
static err take_list(struct reader *self, enum config_setting which, const char *path,
                     const yaml_node_t *node)
{
    const enum setting_kind kind = settings[which].kind;
    /* An empty list of allowed names allows all, so a null must not vanish from one. */
    if (kind == KIND_STRS)
        return read_list(self, path, node, kind, config_is_guard(which), list_field(self, which));
    const char *text;
    TRY(read_list_text(self, path, node, kind, &text));
    return set(self, which, path, text, node->start_mark.line);
}

static err take_scalar(struct reader *self, enum config_setting which, const char *path,
                       const yaml_node_t *node)
{
    const char *text = flag_text(self, settings[which].kind, node);
    TRY(set(self, which, path, text, node->start_mark.line));
    if ((which != CONFIG_client_allowed_cn && which != CONFIG_peer_allowed_cn) ||
        !strchr(text, ','))
        return OK;
    if (!strcasestr(path, "TLSInfo.AllowedCN"))
        return report_guard(self, path, node,
                            "one name or several? Write a list, such as [\"Acme, Inc\", other]");
    struct str_list *names = list_field(self, which); /* in etcd this field is one name */
    names->items[0] = text;
    names->items[names->count = 1] = NULL;
    return OK;
}

static bool is_empty(const yaml_node_t *node)
{
    return node->type == YAML_SCALAR_NODE && node->data.scalar.length == 0;
}

/* As in etcd, and only in a file. URLs and feature gates ignore an empty text everywhere. */
static bool empty_is_default(enum config_setting which)
{
    return which == CONFIG_initial_cluster_state || which == CONFIG_cors ||
           which == CONFIG_host_whitelist;
}

static err take_setting(struct reader *self, enum config_setting which, const char *path,
                        const yaml_node_t *node)
{
    if (node->type == YAML_MAPPING_NODE)
        return refuse_value(self, path, node, "a value is expected, not a mapping");
    self->is_taken[node - self->document.nodes.start] = true;
    config_reset(self->config, which);
    if (is_null(node) || (is_empty(node) && empty_is_default(which)))
        return OK;
    self->config->is_set[which] = true;
    return node->type == YAML_SCALAR_NODE ? take_scalar(self, which, path, node)
                                          : take_list(self, which, path, node);
}

/* ── Keys that are not in the table ─────────────────────────────────────────────────────────── */

/* A key that looks like a setting's and is none: a no-break space behind it, for one. */
static err notice_unknown(struct reader *self, const char *path, size_t line)
{
    char *plain = arena_copy_str(&self->config->arena, bytes_str(path));
    enum config_setting which;
    size_t n = 0;
    for (const char *at = path; *at; at++)
        if ((unsigned char)*at < 0x80 && *at > ' ')
            plain[n++] = *at;
    plain[n] = '\0';
    if (find_key(plain, &which))
        return refuse(self, line, "error unmarshaling JSON: ", plain,
                      "characters that do not show are written beside the key");
    config_notice(self->config, "unrecognized key in the configuration file", "key", path);
    return OK;
}

static bool find_old_key(const char *path, unsigned *ret_index)
{
    for (unsigned i = 0; config_old_name(i); i++) {
        if (strcasecmp(config_old_name(i), path) == 0 && !config_old_is_guard(i)) {
            *ret_index = i;
            return true;
        }
    }
    return false;
}

static err take_old(struct reader *self, unsigned index, const char *path, const yaml_node_t *node)
{
    const enum setting_kind kind = config_old_kind(index);
    const char *text = NULL;
    if (node->type == YAML_SEQUENCE_NODE)
        TRY(read_list_text(self, path, node, kind, &text));
    else if (!is_null(node))
        text = flag_text(self, kind, node);
    if (text && text[0])
        config_old_collect(self->config, index, text, false);
    return OK;
}

/* Null, false, zero, or empty. */
static bool asks_for_nothing(struct reader *self, const yaml_node_t *node)
{
    static const char *const words[] = {"false", "False", "FALSE", "0", NULL};
    if (node->type == YAML_SEQUENCE_NODE)
        return node->data.sequence.items.start == node->data.sequence.items.top;
    if (node->type == YAML_MAPPING_NODE)
        return node->data.mapping.pairs.start == node->data.mapping.pairs.top;
    return is_null(node) || node->data.scalar.length == 0 ||
           (is_plain(node) && is_one_of(flag_text(self, KIND_BOOL, node), words));
}

static err take_other_name(struct reader *self, const struct other_pair *pair)
{
    const enum config_setting which = pair->key.setting;
    bool was_default = config_is_default(self->config, which);
    const char *before = config_value(self->config, which);
    bool is_list = settings[which].kind == KIND_STRS;
    const struct str_list list = is_list ? *list_field(self, which) : (struct str_list){0};
    TRY(take_setting(self, which, pair->path, pair->value));
    if (strcasestr(pair->path, "-transport-security.ca-file"))
        config_old_note_ca_file(self->config, which, config_value(self->config, which));
    if (was_default && config_is_guard(which) && !config_is_default(self->config, which) &&
        !strcasestr(pair->path, "TLSInfo."))
        self->config->other_name[which] = pair->path;
    if (was_default || strcmp(before, config_value(self->config, which)) == 0)
        return OK;
    if (is_list)
        *list_field(self, which) = list;
    else
        TRY(set(self, which, pair->path, before, pair->value->start_mark.line));
    return report_guard(self, pair->path, pair->value,
                        arena_printf(&self->config->arena,
                                     "another key gives --%s a different value; keep one of them",
                                     settings[which].flag));
}

static err take_cipher_suites(struct reader *self, const struct other_pair *pair,
                              struct str_list *ret_names)
{
    struct str_list list = {0};
    TRY(read_list(self, pair->path, pair->value, KIND_UINT, true, &list));
    for (size_t i = 0; i < list.count; i++) {
        char *end;
        list.items[i] = tls_protocol_suite_name(strtoul(list.items[i], &end, 0));
        if (*end || !list.items[i])
            return refuse_value(self, pair->path, pair->value,
                                "IANA's numbers of known cipher suites are expected");
    }
    *ret_names = list;
    return OK;
}

static err take_tls_info(struct reader *self, const struct other_pair *pair)
{
    static const char *const yes[] = {"true", "True", "TRUE", NULL};
    struct config_tls_info *info =
        pair->key.peer ? &self->config->peer_tls_info : &self->config->client_tls_info;
    const enum config_key_kind kind = pair->key.kind;
    if (kind == KEY_CIPHER_SUITES)
        return take_cipher_suites(self, pair, &info->cipher_suites);
    if (pair->value->type != YAML_SCALAR_NODE)
        return refuse_value(self, pair->path, pair->value, "one value is expected");
    const char *text = flag_text(self, KIND_STR, pair->value), *expected = NULL;
    struct io_address address;
    if (kind == KEY_MIN_VERSION) {
        unsigned long version = strtoul(text, NULL, 0); /* as on the wire */
        info->only_tls13 = version == 0x0304;
        expected = version < 0x0301 || version > 0x0304 ? "771 (TLS 1.2) or 772 is expected" : NULL;
    } else if (kind == KEY_SERVER_NAME) {
        info->server_name = text;
    } else if (kind == KEY_LOCAL_ADDRESS) {
        info->local_address = text;
        expected = io_address_parse(text, 0, &address).code ? "an IP address is expected" : NULL;
    } else {
        *(kind == KEY_EMPTY_CN ? &info->empty_common_name : &info->skip_verify) = true;
        expected = is_one_of(bool_text(text), yes) ? NULL : "true or false is expected";
    }
    return expected ? refuse_value(self, pair->path, pair->value, expected) : OK;
}

static err take_other(struct reader *self, const struct other_pair *pair)
{
    const enum config_key_kind kind = pair->key.kind;
    /* A value that an alias has brought to its right place is no stray. */
    bool is_idle = asks_for_nothing(self, pair->value) ||
                   self->is_taken[pair->value - self->document.nodes.start];
    if (kind == KEY_UNKNOWN || (kind == KEY_STRAY_GUARD && is_idle))
        return notice_unknown(self, pair->path, pair->value->start_mark.line);
    if (asks_for_nothing(self, pair->value))
        return OK;
    if (kind == KEY_SECTION)
        return refuse_value(self, pair->path, pair->value, "a mapping is expected");
    if (kind == KEY_URL_STRUCTS)
        return refuse_value(
            self, pair->path, pair->value,
            "there is no such setting; write the URLs as a text, under the name of their flag");
    if (kind == KEY_STRAY_GUARD) {
        TRY(notice_unknown(self, pair->path, pair->value->start_mark.line));
        return report_guard(
            self, pair->path, pair->value,
            "there is no such setting, so it would protect nothing; check the key's "
            "spelling and indentation, or remove it");
    }
    return kind == KEY_SETTING ? take_other_name(self, pair) : take_tls_info(self, pair);
}

static err take_others(struct reader *self)
{
    for (int strays = 0; strays <= 1; strays++)
        for (const struct other_pair *pair = self->others; pair; pair = pair->next)
            if ((pair->key.kind == KEY_STRAY_GUARD) == strays)
                TRY(take_other(self, pair));
    return OK;
}

/* ── Mappings ───────────────────────────────────────────────────────────────────────────────── */

static err take_mapping(struct reader *self, const yaml_node_t *mapping);

/* Reads the value of the current key. */
static err take_node(struct reader *self, const yaml_node_t *node)
{
    const char *path = join_path(self);
    enum config_setting which;
    if (find_key(path, &which))
        return take_setting(self, which, path, node);
    unsigned old;
    if (node->type != YAML_MAPPING_NODE && find_old_key(path, &old))
        return take_old(self, old, path, node);
    struct config_key key = config_other_key(self->path, self->depth);
    if (node->type == YAML_MAPPING_NODE && self->depth < DEPTH_MAX &&
        (key.kind == KEY_UNKNOWN || key.kind == KEY_SECTION))
        return take_mapping(self, node);
    struct other_pair *pair = ARENA_NEW(&self->config->arena, struct other_pair);
    *pair = (struct other_pair){.key = key, .path = path, .value = node};
    *self->others_end = pair;
    self->others_end = &pair->next;
    return OK;
}

static bool is_merge(const yaml_node_t *key)
{
    return key->type == YAML_SCALAR_NODE && is_plain(key) &&
           strcmp((const char *)key->data.scalar.value, "<<") == 0;
}

static err merge(struct reader *self, const yaml_node_t *from)
{
    if (from->type != YAML_MAPPING_NODE || self->merges == DEPTH_MAX)
        return refuse(self, from->start_mark.line, "error converting YAML to JSON: ", "yaml",
                      "map merge requires map or sequence of maps as the value");
    self->merges++;
    err e = take_mapping(self, from);
    self->merges--;
    return e;
}

/* Merges a mapping or a list of mappings. Earlier mappings in a list win. */
static err merge_all(struct reader *self, const yaml_node_t *from)
{
    if (from->type != YAML_SEQUENCE_NODE)
        return merge(self, from);
    const yaml_node_item_t *begin = from->data.sequence.items.start;
    for (const yaml_node_item_t *at = from->data.sequence.items.top; at > begin; at--)
        TRY(merge(self, yaml_document_get_node(&self->document, at[-1])));
    return OK;
}

static err take_pair(struct reader *self, const yaml_node_t *key, const yaml_node_t *value)
{
    if (key->type != YAML_SCALAR_NODE)
        return refuse(self, key->start_mark.line, "error converting YAML to JSON: ", "yaml",
                      "a key is expected");
    self->path[self->depth++] = arena_copy_str(
        &self->config->arena, bytes_of(key->data.scalar.value, key->data.scalar.length));
    err e = take_node(self, value);
    self->depth--;
    return e;
}

/* What is merged comes first, so that the mapping's own keys overrule it. */
static err take_mapping(struct reader *self, const yaml_node_t *mapping)
{
    const yaml_node_pair_t *begin = mapping->data.mapping.pairs.start;
    for (int merges = 1; merges >= 0; merges--) {
        for (const yaml_node_pair_t *at = begin; at < mapping->data.mapping.pairs.top; at++) {
            const yaml_node_t *key = yaml_document_get_node(&self->document, at->key);
            const yaml_node_t *value = yaml_document_get_node(&self->document, at->value);
            if (is_merge(key) != (merges == 1))
                continue;
            TRY(see(self, key));
            TRY(see(self, value));
            TRY(merges ? merge_all(self, value) : take_pair(self, key, value));
        }
    }
    return OK;
}

static err take_root(struct reader *self, const yaml_node_t *root)
{
    self->others_end = &self->others;
    self->is_taken = ARENA_ARRAY(&self->config->arena, bool,
                                 self->document.nodes.top - self->document.nodes.start);
    TRY(take_mapping(self, root));
    return take_others(self);
}

/* Returns the number of the line, from 0, on which the parser gave up. */
static size_t problem_line(const struct reader *self, const yaml_parser_t *parser)
{
    if (parser->context && strstr(parser->context, "simple key"))
        return parser->context_mark.line; /* a missing colon is noticed on a later line */
    if (parser->error != YAML_READER_ERROR)
        return parser->problem_mark.line;
    size_t line = 0;
    for (size_t i = 0; i < parser->problem_offset && i < self->text.len; i++)
        line += self->text.data[i] == '\n';
    return line;
}

/* The first document; others are not looked at. */
static err read_document(struct reader *self, yaml_parser_t *parser)
{
    if (!yaml_parser_load(parser, &self->document))
        return refuse(self, problem_line(self, parser), "error converting YAML to JSON: ", "yaml",
                      parser->problem ? parser->problem : "cannot be read");
    const yaml_node_t *root = yaml_document_get_root_node(&self->document);
    err e = OK; /* an empty file has no root */
    if (root && root->type == YAML_MAPPING_NODE)
        e = take_root(self, root);
    else if (root && !is_null(root))
        e = refuse(self, root->start_mark.line, "error unmarshaling JSON: ", "the file",
                   "a mapping is expected");
    yaml_document_delete(&self->document);
    return e;
}

static err read_all(struct config *config, const char *path, struct bytes *ret_text,
                    const char **ret_reason)
{
    err e = io_text_read(path, &config->arena, ret_text);
    if (err_is(e, ERR_IO) || err_is(e, ERR_LIMIT))
        *ret_reason = arena_printf(&config->arena, "read %s: %s", path,
                                   err_is(e, ERR_IO) ? "input/output error" : "longer than 1 MiB");
    else if (e.code)
        *ret_reason = arena_printf(&config->arena, "open %s: %s", path,
                                   errno == ENOENT ? "no such file or directory" : strerror(errno));
    return e;
}

err config_read_file(struct config *self, const char *path, enum config_outcome *ret_outcome,
                     const char **ret_reason)
{
    struct bytes text;
    TRY(read_all(self, path, &text, ret_reason));
    struct reader reader = {.config = self,
                            .file = path,
                            .text = text,
                            .ret_reason = ret_reason,
                            .outcome = CONFIG_REFUSED};
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser))
        abort();
    yaml_parser_set_input_string(&parser, text.data, text.len);
    err e = read_document(&reader, &parser);
    yaml_parser_delete(&parser);
    if (e.code)
        *ret_outcome = reader.outcome;
    return e;
}
