#include "config/service_settings.h"

#include "base/array.h"
#include "config/config_internal.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#define PACKAGED_HOME  "/var/lib/etcd"
#define WORD_BYTES_MAX ((size_t)128 << 10) /* as execve allows */

/* ── Variables ──────────────────────────────────────────────────────────────────────────────── */

/* The count if there is none of this name. */
static unsigned position_of(const struct service_words *variables, const char *name, size_t len)
{
    unsigned at = 0;
    while (at < variables->count &&
           (strncmp(variables->items[at], name, len) != 0 || variables->items[at][len] != '='))
        at++;
    return at;
}

static const char *value_in(const struct service_words *variables, const char *name)
{
    const char *pair = variables->items[position_of(variables, name, strlen(name))];
    return pair ? pair + strlen(name) + 1 : NULL;
}

const char *service_settings_variable(const struct service_settings *self, const char *name)
{
    return value_in(&self->variables, name);
}

static const char *variable_or_empty(const struct service_settings *self, const char *name)
{
    const char *value = service_settings_variable(self, name);
    return value ? value : "";
}

static err set_variable(struct service_words *variables, char *pair)
{
    unsigned at = position_of(variables, pair, strcspn(pair, "="));
    if (at == variables->count)
        return service_words_add(variables, pair);
    variables->items[at] = pair;
    return OK;
}

/* `what` is NAME, or NAME=VALUE for that value only. */
static void unset_variable(struct service_words *variables, const char *what)
{
    unsigned at = position_of(variables, what, strcspn(what, "="));
    if (at == variables->count || (strchr(what, '=') && strcmp(what, variables->items[at]) != 0))
        return;
    variables->items[at] = variables->items[--variables->count];
    variables->items[variables->count] = NULL;
}

/* ── Files of variables ─────────────────────────────────────────────────────────────────────── */

/* What the server would refuse. NULL: nothing. */
static const char *fault_of(const struct environment_line *line, const char *path,
                            struct arena *arena)
{
    const char *name = environment_line_setting(line, arena);
    if (!name || line->is_dropped)
        return NULL;
    const char *why = config_text_fault(bytes_str(line->value), arena);
    if (config_find_remark(line->value))
        why = "nothing may follow a value; put the remark on a line of its own";
    return why ? arena_printf(arena, "%s:%u: %s: %s", path, line->number, name, why) : NULL;
}

static err take_file(struct service_settings *self, const char *path, struct arena *arena)
{
    struct bytes text;
    TRY(io_text_read_raw(path, arena, &text));
    if (!self->source)
        self->source = path;
    if (!self->fault)
        self->fault = environment_file_fault(path, text, arena);
    const struct environment_line *line = environment_file_parse(text, ENVIRONMENT_SYSTEMD, arena);
    for (; line; line = line->next) {
        if (!self->fault)
            self->fault = fault_of(line, path, arena);
        if (line->may_be_comment && !line->is_dropped)
            self->doubt = arena_printf(arena,
                                       "%s:%u: systemd before 254 ignores this line, because the "
                                       "comment above it ends with a backslash",
                                       path, line->number);
        if (!line->is_dropped)
            TRY(set_variable(&self->variables,
                             arena_printf(arena, "%s=%s", line->name, line->value)));
    }
    return OK;
}

static err take_files(struct service_settings *self, const char *pattern, struct arena *arena,
                      const char **ret_path)
{
    bool is_optional = pattern[0] == '-';
    glob_t AUTO(globfree) found = {0};
    if (glob(pattern + is_optional, GLOB_NOCHECK, NULL, &found) != 0)
        return ERR_IO;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        *ret_path = arena_copy_str(arena, bytes_str(found.gl_pathv[i]));
        err e = take_file(self, *ret_path, arena);
        if (!err_is(e, ERR_NOT_FOUND))
            TRY(e);
        else if (!is_optional)
            self->doubt = arena_printf(arena, "etcd.service needs %s, which is missing", *ret_path);
    }
    return OK;
}

/* ── The command line ───────────────────────────────────────────────────────────────────────── */

/* $NAME alone gives any number of words. ${NAME} stays within its word, and $$ is a $. */
static err expand_word(const struct service_settings *self, const char *word,
                       struct service_words *to, struct arena *arena)
{
    if (word[0] == '$' && word[1] != '{' && word[1] != '$')
        return service_words_split(to, variable_or_empty(self, word + 1), arena);
    struct buf AUTO(buf_done) out;
    buf_init(&out, WORD_BYTES_MAX);
    for (const char *at = word; *at; at++) {
        const char *end = strncmp(at, "${", 2) == 0 ? strchr(at, '}') : NULL;
        if (end) {
            const char *name = arena_copy_str(arena, bytes_of(at + 2, (size_t)(end - at - 2)));
            TRY(buf_append(&out, bytes_str(variable_or_empty(self, name))));
            at = end;
        } else {
            TRY(buf_append(&out, bytes_of(at, 1)));
            at += strncmp(at, "$$", 2) == 0;
        }
    }
    return service_words_add(to, arena_copy_str(arena, buf_bytes(&out)));
}

static bool is_program(const char *path, const char *name)
{
    return path && strcmp(basename(path), name) == 0;
}

static err expand_command(const struct service_settings *self, const struct service_words *words,
                          struct service_words *to, struct arena *arena)
{
    char *program = words->items[0];
    size_t prefix = strspn(program, "@-:+!");
    TRY(service_words_add(to, program + prefix));
    for (unsigned i = memchr(program, '@', prefix) ? 2 : 1; i < words->count; i++)
        TRY(memchr(program, ':', prefix) ? service_words_add(to, words->items[i])
                                         : expand_word(self, words->items[i], to, arena));
    return OK;
}

/* Whether a shell would do more with the word than expand_word does. */
static bool needs_shell(const char *word)
{
    return strpbrk(word, "`;&|<>()") || (word[0] && strchr(word + 1, '$')) ||
           (word[0] == '$' && strpbrk(word, "/:.,-"));
}

/* CentOS's unit runs `bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --name=..."`. This replaces such a
 * command by the one inside. Any other script stays as it is. */
static err unwrap_shell(const struct service_settings *self, struct service_words *command,
                        struct arena *arena)
{
    if (command->count != 3 || strcmp(command->items[1], "-c") != 0 ||
        !(is_program(command->items[0], "sh") || is_program(command->items[0], "bash")))
        return OK;
    struct service_words script = {0}, inner = {0};
    TRY(service_words_split(&script, command->items[2], arena));
    char *const *word = script.items;
    while (*word && (fnmatch("GO*=*", *word, 0) == 0 || strcmp(*word, "exec") == 0))
        word++;
    for (; *word && !needs_shell(*word); word++)
        TRY(expand_word(self, *word, &inner, arena));
    if (!*word && inner.count)
        *command = inner;
    return OK;
}

/* The position of etcd behind programs that change only its scheduling; else 0. */
static unsigned skip_schedulers(const struct service_words *command)
{
    static const char *const names[] = {"chrt", "ionice", "nice", "numactl", "taskset"};
    for (unsigned at = 0; at < command->count; at++) {
        const char *word = command->items[at];
        if (is_program(word, "etcd"))
            return at;
        bool is_scheduler = at && strspn(word, "-0123456789"); /* one of its arguments */
        for (size_t i = 0; i < COUNT(names); i++)
            is_scheduler |= is_program(word, names[i]);
        if (!is_scheduler)
            break;
    }
    return 0;
}

static bool is_script(const char *path, struct arena *arena)
{
    struct bytes text;
    return err_ok(io_text_read_raw(path, arena, &text)) && bytes_has_prefix(text, BYTES_LIT("#!"));
}

static err take_command(struct service_settings *self, const struct service_unit *unit,
                        struct arena *arena)
{
    struct service_words command = {0};
    if (!unit->exec_start.count)
        return OK;
    TRY(expand_command(self, &unit->exec_start, &command, arena));
    TRY(unwrap_shell(self, &command, arena));
    unsigned at = skip_schedulers(&command);
    if (!is_program(command.items[at], "etcd") || is_script(command.items[at], arena)) {
        self->doubt = arena_printf(arena, "etcd.service runs %s, whose flags for etcd are not read",
                                   command.items[0]);
        return OK;
    }
    self->program = command.items[at];
    for (unsigned i = at + 1; i < command.count; i++)
        TRY(service_words_add(&self->flags, command.items[i]));
    return OK;
}

/* ── The service ────────────────────────────────────────────────────────────────────────────── */

static void take_home(struct service_settings *self, const struct service_unit *unit)
{
    const char *dir = unit->working_directory ? unit->working_directory : "";
    dir += dir[0] == '-';
    self->home = dir[0] ? dir : "/";
    if (dir[0] == '~') {
        self->home = PACKAGED_HOME;
        self->doubt = "WorkingDirectory=~ in etcd.service is taken as " PACKAGED_HOME;
    }
}

/* Variables that systemd sets by itself, and that a command line may use. */
static err take_folders(struct service_settings *self, const struct service_unit *unit,
                        struct arena *arena)
{
    const char *const rows[][2] = {
        {"STATE_DIRECTORY=/var/lib/", unit->state_folders.items[0]},
        {"LOGS_DIRECTORY=/var/log/", unit->log_folders.items[0]},
        {"RUNTIME_DIRECTORY=/run/", unit->runtime_folders.items[0]},
        {"CONFIGURATION_DIRECTORY=/etc/", unit->settings_folders.items[0]},
        {"CREDENTIALS_DIRECTORY=", SERVICE_CREDENTIALS}};
    for (size_t i = 0; i < COUNT(rows); i++)
        if (rows[i][1])
            TRY(set_variable(&self->variables,
                             arena_printf(arena, "%s%s", rows[i][0], rows[i][1])));
    return OK;
}

static void take_process(struct service_settings *self, struct arena *arena)
{
    bool hides_settings =
        (self->unit->exec_start.count && !self->program) || self->unit->unknown_specifier;
    self->is_opaque |= hides_settings || self->unit->unknown_key;
    if (self->is_opaque && !getenv("SYSTEMD_UNIT_PATH")) /* else another unit runs */
        self->process = service_process_find(arena);
    if (!self->process || !hides_settings)
        return;
    self->program = self->process->program;
    self->flags = self->process->flags;
    self->variables = self->process->variables;
    self->home = self->process->home;
    self->doubt =
        "etcd.service does not show all settings, so those of the running member are "
        "taken; edits since its start are not checked";
}

/* The files override Environment=, wherever that stands in the unit. */
static err take_unit(struct service_settings *self, const struct service_unit *unit,
                     struct arena *arena, const char **ret_path)
{
    TRY(take_folders(self, unit, arena));
    for (char *const *pair = unit->environment.items; *pair; pair++)
        if (strchr(*pair, '='))
            TRY(set_variable(&self->variables, *pair));
    for (char *const *pattern = unit->environment_files.items; *pattern; pattern++)
        TRY(take_files(self, *pattern, arena, ret_path));
    for (char *const *what = unit->unset_environment.items; *what; what++)
        unset_variable(&self->variables, *what);
    if (unit->unknown_specifier)
        self->doubt =
            arena_printf(arena, "%s in etcd.service is not replaced here", unit->unknown_specifier);
    *ret_path = "etcd.service";
    if (!self->source)
        self->source = *ret_path;
    self->user = unit->user && unit->user[0] ? unit->user : NULL;
    self->unit = unit;
    take_home(self, unit);
    TRY(take_command(self, unit, arena));
    take_process(self, arena);
    return OK;
}

/* The entry of EnvironmentFile= that names the file; NULL if there is none. */
static char **find_file(struct service_unit *unit, const char *path)
{
    for (char **pattern = unit->environment_files.items; *pattern; pattern++)
        if (strcmp(*pattern + (**pattern == '-'), path) == 0)
            return pattern;
    return NULL;
}

static err take_planned(struct service_settings *self, struct service_choice choice,
                        struct arena *arena, const char **ret_path)
{
    struct service_unit *unit = ARENA_NEW(arena, struct service_unit);
    TRY(service_unit_load(unit, choice.unit, arena, ret_path));
    char **entry = find_file(unit, SERVICE_SETTINGS_FILE);
    if (entry && choice.settings) {
        *ret_path = *entry = arena_copy_str(arena, bytes_str(choice.settings));
        if (access(*entry, F_OK) != 0)
            return ERR_NOT_FOUND;
    }
    return take_unit(self, unit, arena, ret_path);
}

static err take_present(struct service_settings *self, struct service_choice choice,
                        struct arena *arena, const char **ret_path)
{
    const char *path = choice.settings;
    struct service_unit *unit = ARENA_NEW(arena, struct service_unit);
    err e = service_unit_load(unit, NULL, arena, ret_path);
    bool has_file = access(SERVICE_SETTINGS_FILE, F_OK) == 0;
    bool counts =
        choice.any_unit || has_file || value_in(&unit->environment, "CORACLE_SERVICE_SETTINGS");
    if (counts && !path && !err_is(e, ERR_NOT_FOUND))
        TRY(e);
    if (counts && err_ok(e) && (!path || find_file(unit, path))) {
        TRY(take_unit(self, unit, arena, ret_path));
        if (self->program || unit->environment_files.count)
            return OK;
        *self = (struct service_settings){.doubt = self->doubt, .is_opaque = self->is_opaque};
    }
    *ret_path = path ? path : SERVICE_SETTINGS_FILE;
    if (!has_file || strcmp(*ret_path, SERVICE_SETTINGS_FILE) != 0)
        return take_file(self, *ret_path, arena);
    *unit = (struct service_unit){.working_directory = PACKAGED_HOME, .user = "etcd"};
    TRY(service_words_split(&unit->environment_files, SERVICE_SETTINGS_FILE, arena));
    TRY(service_words_split(&unit->environment, "CORACLE_SERVICE_HOME=" PACKAGED_HOME, arena));
    return take_unit(self, unit, arena, ret_path);
}

err service_settings_read(struct service_settings *self, struct service_choice choice,
                          struct arena *arena, const char **ret_reason)
{
    const char *failed;
    memset(self, 0, sizeof(*self));
    err e = (choice.unit ? take_planned : take_present)(self, choice, arena, &failed);
    if (e.code) {
        self->source = failed;
        *ret_reason = arena_printf(arena, "cannot read %s: %s", failed, err_text(e));
    }
    return e;
}

/* ── The member ─────────────────────────────────────────────────────────────────────────────── */

static const char *setting(const struct service_settings *self, struct config *config,
                           enum config_setting which, const char *variable, struct arena *arena)
{
    if (!config->is_set[which])
        return config->from_file ? "" : variable_or_empty(self, variable);
    if (which == CONFIG_advertise_peer_urls)
        return url_list_join(arena, &config->advertise_peer_urls);
    return arena_copy_str(arena, bytes_str(config_value(config, which)));
}

static const char *at_home(const struct service_settings *self, const char *path,
                           struct arena *arena)
{
    if (!self->home || !path[0] || path[0] == '/')
        return path;
    return arena_printf(arena, "%s/%s", strcmp(self->home, "/") == 0 ? "" : self->home, path);
}

err service_settings_member(const struct service_settings *self, struct arena *arena,
                            struct service_member *ret_member, const char **ret_reason)
{
    struct config AUTO(config_done) config;
    const char *reason = "--help is no setting";
    enum config_outcome outcome =
        config_read_flags(&config, (int)self->flags.count, self->flags.items, &reason);
    const char *file = setting(self, &config, CONFIG_config_file, "ETCD_CONFIG_FILE", arena);
    if (outcome == CONFIG_GO && file[0])
        outcome =
            config_load_file(&config, at_home(self, file, arena), self->variables.items, &reason);
    if (outcome != CONFIG_GO) {
        *ret_reason = arena_printf(arena, "the service cannot start with its settings: %s", reason);
        return ERR_USAGE;
    }
#define SETTING(field, variable) setting(self, &config, CONFIG_##field, variable, arena)
    *ret_member = (struct service_member){
        .name = SETTING(name, "ETCD_NAME"),
        .data_dir = at_home(self, SETTING(data_dir, "ETCD_DATA_DIR"), arena),
        .wal_dir = at_home(self, SETTING(wal_dir, "ETCD_WAL_DIR"), arena),
        .initial_cluster = SETTING(initial_cluster, "ETCD_INITIAL_CLUSTER"),
        .token = SETTING(initial_cluster_token, "ETCD_INITIAL_CLUSTER_TOKEN"),
        .peer_urls = SETTING(advertise_peer_urls, "ETCD_INITIAL_ADVERTISE_PEER_URLS")};
#undef SETTING
    const char *name = ret_member->name[0] ? ret_member->name : config.name;
    if (!ret_member->data_dir[0] && self->home && (!self->doubt || self->process))
        ret_member->data_dir = at_home(self, arena_printf(arena, "%s.etcd", name), arena);
    return OK;
}
