/* The configuration file: YAML, of which JSON is a part, matched by key path
 * (client-transport-security.cert-file) against the one table of settings. Read as etcd reads it:
 *
 *  1. Words without quotes have types: null, yes, 8_000, 0x10, 1e3. Null is the default.
 *  2. Aliases and merge keys (<<) are followed. What may be looked at is bounded: aliases make
 * small files large.
 *  3. Keys are found in any case. Unknown keys are noticed, not refused.
 */
#include "server/config_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#define FILE_BYTES_MAX (1 << 20)
#define DEPTH_MAX      8
/* Limits the bytes of keys and values visited. An alias counts each time it is followed. */
#define SEEN_BYTES_MAX  (4 * FILE_BYTES_MAX)
#define SEEN_BYTES_EACH 100
#define NUMBER_MAX      64

struct reader {
    struct config *config;
    const char *file;
    struct bytes text;
    yaml_document_t document;
    const char *path[DEPTH_MAX]; /* keys from the top */
    unsigned depth, merges;
    size_t seen_bytes;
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

/* Removes underscores, and rewrites whole numbers such as 1e3 or 5.0 as plain integers. */
static const char *number_text(struct arena *arena, const char *text)
{
    char digits[NUMBER_MAX];
    size_t n = 0;
    for (const char *at = text; *at; at++) {
        if (n + 1 == sizeof(digits))
            return text;
        if (*at != '_')
            digits[n++] = *at;
    }
    digits[n] = '\0';
    if (n && strspn(digits, "+-.0123456789eE") == n && strpbrk(digits, ".eE")) {
        char *end;
        double value = strtod(digits, &end);
        if (*end == '\0' && value > -0x1p63 && value < 0x1p63 && value == (double)(int64_t)value)
            return arena_printf(arena, "%.0f", value);
    }
    return arena_copy_str(arena, bytes_of(digits, n));
}

/* The text that the flag would have. */
static const char *flag_text(struct reader *self, const struct setting *setting,
                             const yaml_node_t *node)
{
    struct arena *arena = &self->config->arena;
    const char *text =
        arena_copy_str(arena, bytes_of(node->data.scalar.value, node->data.scalar.length));
    if (!is_plain(node))
        return text;
    if (setting->kind == KIND_BOOL)
        return bool_text(text);
    if (setting->kind == KIND_UINT || setting->kind == KIND_INT)
        return number_text(arena, text);
    if (setting->kind != KIND_DURATION)
        return text;
    /* A bare integer means nanoseconds. Durations such as "5s" are accepted too. */
    const char *ns = number_text(arena, text);
    return ns[0] && strspn(ns, "0123456789") == strlen(ns) ? arena_printf(arena, "%sns", ns) : text;
}

/* ── Settings ───────────────────────────────────────────────────────────────────────────────── */

static err set(struct reader *self, enum config_setting which, const char *text, size_t line)
{
    const char *why = "", *path = join_path(self);
    if (config_set(self->config, which, bytes_str(text), &why).code == 0)
        return OK;
    bool is_url = settings[which].kind == KIND_URLS;
    self->outcome = is_url ? CONFIG_PLAIN : self->outcome;
    return refuse(self, line,
                  is_url ? "unexpected error setting up " : "error unmarshaling JSON: ", path, why);
}

/* A list of texts becomes the comma text that the flag would have. */
static err list_text(struct reader *self, const struct setting *setting, const yaml_node_t *node,
                     const char **ret_text)
{
    AUTO(buf_done) struct buf text = {0};
    const yaml_node_item_t *begin = node->data.sequence.items.start;
    for (const yaml_node_item_t *at = begin; at < node->data.sequence.items.top; at++) {
        const yaml_node_t *item = yaml_document_get_node(&self->document, *at);
        TRY(see(self, item));
        if (item->type != YAML_SCALAR_NODE)
            return refuse(self, item->start_mark.line, "error unmarshaling JSON: ", join_path(self),
                          "a list of texts is expected");
        if (is_null(item))
            continue;
        if (text.len)
            TRY(buf_append(&text, BYTES_LIT(",")));
        TRY(buf_append(&text, bytes_str(flag_text(self, setting, item))));
    }
    *ret_text = arena_copy_str(&self->config->arena, buf_bytes(&text));
    return OK;
}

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

static err take_mapping(struct reader *self, const yaml_node_t *mapping);

/* Reads the value of the current key. */
static err take_node(struct reader *self, const yaml_node_t *node)
{
    const char *path = join_path(self), *text = NULL;
    enum config_setting which;
    size_t line = node->start_mark.line;
    bool is_mapping = node->type == YAML_MAPPING_NODE;
    if (!find_key(path, &which))
        return is_mapping ? take_mapping(self, node) : notice_unknown(self, path, line);
    if (is_mapping)
        return refuse(self, line, "error unmarshaling JSON: ", path,
                      "a value is expected, not a mapping");
    if (is_null(node)) {
        TRY(set(self, which, settings[which].default_text, line));
        self->config->is_set[which] = false;
        return OK;
    }
    if (node->type == YAML_SCALAR_NODE)
        text = flag_text(self, &settings[which], node);
    else
        TRY(list_text(self, &settings[which], node, &text));
    TRY(set(self, which, text, line));
    self->config->is_set[which] = true;
    return OK;
}

/* ── Mappings ───────────────────────────────────────────────────────────────────────────────── */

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
    if (key->type != YAML_SCALAR_NODE || self->depth == DEPTH_MAX)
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
        e = take_mapping(self, root);
    else if (root && !is_null(root))
        e = refuse(self, root->start_mark.line, "error unmarshaling JSON: ", "the file",
                   "a mapping is expected");
    yaml_document_delete(&self->document);
    return e;
}

static err read_all(struct config *config, const char *path, struct bytes *ret_text,
                    const char **ret_reason)
{
    FILE *file = fopen(path, "re");
    if (!file) {
        *ret_reason = arena_printf(&config->arena, "open %s: %s", path,
                                   errno == ENOENT ? "no such file or directory" : strerror(errno));
        return ERR_NOT_FOUND;
    }
    uint8_t *text = arena_alloc_bytes(&config->arena, FILE_BYTES_MAX + 1);
    size_t len = fread(text, 1, FILE_BYTES_MAX + 1, file);
    bool bad = ferror(file);
    (void)fclose(file);
    if (bad || len > FILE_BYTES_MAX) {
        *ret_reason = arena_printf(&config->arena, "read %s: %s", path,
                                   bad ? "input/output error" : "longer than 1 MiB");
        return ERR_LIMIT;
    }
    *ret_text = bytes_of(text, len);
    return OK;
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
