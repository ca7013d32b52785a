/* The doctor reads the clock's state itself, and members do not. The service's sandbox forbids
 * `adjtimex`. */
#include "doctor/host.h"

#include "base/number.h"
#include "config/cluster_list.h"
#include "config/service_checks.h"
#include "config/service_settings.h"
#include "datadir/discover.h"
#include "datadir/kept_folders.h"
#include "doctor/backups.h"
#include "doctor/host_disk.h"
#include "io/lookup.h"
#include "io/path.h"
#include "offline/files.h"
#include "server/life_settings.h"
#include "server/member_report.h"
#include "tls/files.h"
#include "tls/providers.h"

#include <errno.h>
#include <ftw.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#define BACKUP_SETTINGS "/etc/etcd/backup.conf"
#define BACKUP_SECRETS  "/etc/etcd/backup.secrets"
#define KEPT_DEPTH      8

#define TEXT(self, ...) arena_printf(&(self)->arena, __VA_ARGS__)

void host_say(struct host *self, enum finding_level level, const char *rule, const char *text,
              const char *remedy)
{
    if (!remedy && level != FINDING_UNKNOWN)
        remedy = TEXT(self, "Correct %s.", self->facts.source);
    findings_add(&self->facts.start, (struct finding){level, rule, self->facts.name, text, remedy});
}

void host_refuse(struct host *self, const char *reason)
{
    const char *permit = TEXT(self, "Give the user %s access.", self->facts.user);
    host_say(self, FINDING_FAIL, "start", TEXT(self, "would not start: %s", reason),
             strcasestr(reason, "permission denied") ? permit : NULL);
}

static void say_unchecked(struct host *self, const char *why)
{
    host_say(self, FINDING_UNKNOWN, "start", why, NULL);
}

/* ── Whose settings, and as whom ────────────────────────────────────────────────────────────── */

/* A shell may hold variables such as ETCD_VER, which are no settings. */
static bool sets_something(char *const *environment)
{
    struct config trial;
    const char *unused;
    bool sets = config_load(&trial, 0, NULL, environment, &unused) != CONFIG_GO || trial.from_file;
    for (enum config_setting i = 0; i < CONFIG_COUNT; i++)
        sets |= trial.is_set[i];
    config_done(&trial);
    return sets;
}

/* A unit may give users and groups by their numbers. */
static const struct passwd *find_user(const char *name)
{
    uint64_t id;
    return err_ok(number_read_unsigned(name, 10, &id)) ? getpwuid((uid_t)id) : getpwnam(name);
}

static gid_t find_group(const char *name, gid_t otherwise)
{
    uint64_t id;
    if (err_ok(number_read_unsigned(name, 10, &id)))
        return (gid_t)id;
    const struct group *group = getgrnam(name);
    return group ? group->gr_gid : otherwise;
}

static bool take_groups(struct host *self, const char *user, gid_t gid)
{
    const struct service_unit *unit = self->unit;
    gid_t *groups = ARENA_ARRAY(&self->arena, gid_t, NGROUPS_MAX + SERVICE_WORDS_MAX);
    int count = NGROUPS_MAX;
    if (unit && unit->group)
        gid = find_group(unit->group, gid);
    if (getgrouplist(user, gid, groups, &count) < 0)
        return false;
    for (unsigned i = 0; unit && i < unit->more_groups.count; i++)
        groups[count++] = find_group(unit->more_groups.items[i], gid);
    return setgroups((size_t)count, groups) == 0 && setgid(gid) == 0;
}

/* Files are then opened exactly as the member would open them, and root does not listen. */
static err become(struct host *self, const char *name, const char **ret_reason)
{
    const struct passwd *user = find_user(name);
    if (!user) {
        *ret_reason = TEXT(self, "there is no user %s", name);
        return ERR_USAGE;
    }
    uid_t uid = user->pw_uid;
    gid_t gid = user->pw_gid;
    if (uid == geteuid() ||
        (take_groups(self, TEXT(self, "%s", user->pw_name), gid) && setuid(uid) == 0))
        return OK;
    *ret_reason = TEXT(self, "cannot check as the user %s (%s); run the doctor as root", name,
                       strerror(errno));
    return ERR_USAGE;
}

static err join_member(struct host *self, const struct service_process *member,
                       const char **ret_reason)
{
    self->unit = NULL; /* the kernel applies its rules from here on */
    err e = service_process_enter(member, &self->arena);
    if (err_ok(e))
        return OK;
    *ret_reason =
        TEXT(self, "cannot check in the sandbox of etcd.service (%s); run the doctor as root",
             err_text(e));
    return ERR_USAGE;
}

/* Puts the settings of a file or of the service in place of the shell's. */
static err take_settings(struct host *self, struct host_options *options, const char **ret_reason)
{
    struct service_settings *service = ARENA_NEW(&self->arena, struct service_settings);
    const struct service_choice choice = {options->settings_path, options->unit_path,
                                          .any_unit = true};
    err e = service_settings_read(service, choice, &self->arena, ret_reason);
    if (service->doubt)
        say_unchecked(self, service->doubt);
    self->facts.is_guess = service->is_opaque && !service->process;
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) && !choice.settings && !choice.unit ? OK : ERR_USAGE;
    self->facts.source = service->source;
    self->has_settings = true;
    self->settings_file = service->source[0] == '/' || !service->unit
                              ? io_path_absolute(service->source, &self->arena)
                              : NULL;
    options->environment = service->variables.items;
    if (options->argc == 0) {
        options->argc = (int)service->flags.count;
        options->argv = service->flags.items;
    }
    if (!service->program || service_settings_variable(service, "CORACLE_SERVICE_SETTINGS"))
        (void)setenv("CORACLE_SERVICE_SETTINGS", service->source, 1);
    else if (service->fault) /* this unit does not have the start look at the file */
        host_say(self, FINDING_WARN, "notice", service->fault, NULL);
    if (!service->unit)
        return OK;
    self->unit = service->unit;
    self->old_program = self->old_program ?: service->program;
    if (self->unit->unknown_key && !service->process)
        say_unchecked(self, TEXT(self,
                                 "%s= of etcd.service is not applied here, so findings on files "
                                 "and ports may be wrong",
                                 self->unit->unknown_key));
    const char *usual_place = service_settings_variable(service, "CORACLE_SERVICE_HOME");
    if (usual_place)
        (void)setenv("CORACLE_SERVICE_HOME", usual_place, 1);
    (void)!chdir(service->home);
    self->facts.backups = backups_look(BACKUP_SETTINGS, BACKUP_SECRETS, &self->arena);
    if (service->process && !options->user)
        return join_member(self, service->process, ret_reason);
    if (!options->user && service->user && find_user(service->user))
        options->user = service->user;
    return OK;
}

static err enter(struct host *self, struct host_options *options, const char **ret_reason)
{
    io_lookup_prepare();
    self->facts.source = "the settings";
    char program[PATH_MAX];
    if (options->replaces && !realpath(options->replaces, program)) {
        *ret_reason = TEXT(self, "cannot find %s", options->replaces);
        return ERR_USAGE;
    }
    self->old_program = options->replaces ? TEXT(self, "%s", program) : NULL;
    self->has_settings = options->argc || sets_something(options->environment);
    if (options->settings_path || options->unit_path || !self->has_settings)
        TRY(take_settings(self, options, ret_reason));
    if (options->user)
        TRY(become(self, options->user, ret_reason));
    const struct passwd *own = getpwuid(geteuid());
    self->facts.user = own ? TEXT(self, "%s", own->pw_name) : TEXT(self, "%u", geteuid());
    return OK;
}

/* ── The checks of a start ──────────────────────────────────────────────────────────────────── */

/* A start logs more notices. These are the ones that mean a mistake. */
static void take_notices(struct host *self)
{
    for (unsigned i = 0; i < self->config.notice_count; i++) {
        const struct config_notice *notice = &self->config.notices[i];
        if (notice->key && strcmp(notice->key, "environment-variable") == 0)
            host_say(self, FINDING_WARN, "notice",
                     TEXT(self, "%s is not a known setting, and has no effect", notice->value),
                     NULL);
        else if (notice->key && strcmp(notice->key, "error") == 0)
            host_say(self, FINDING_WARN, "notice", notice->value, NULL);
        else if (notice->key &&
                 (strcmp(notice->key, "key") == 0 || strstr(notice->msg, "overruled")))
            host_say(self, FINDING_WARN, "notice", TEXT(self, "%s: %s", notice->value, notice->msg),
                     NULL);
    }
}

static bool load_config(struct host *self, const struct host_options *options)
{
    struct config *config = &self->config;
    const char *reason = "--help and --version are no settings";
    enum config_outcome outcome =
        config_load(config, options->argc, options->argv, options->environment, &reason);
    if (outcome != CONFIG_GO) {
        host_refuse(self, service_locate_reason(config, reason));
        return false;
    }
    if (tls_providers_check(&reason).code) {
        host_refuse(self, reason);
        return false;
    }
    struct life_settings AUTO(life_settings_done) life = {0};
    self->facts.name = config->name;
    if (config->from_file)
        self->facts.source = "the configuration file";
    if (service_check_start(config, &reason).code)
        host_refuse(self, reason);
    if (life_settings_init(&life, config, &reason).code)
        host_refuse(self, reason);
    if (auth_settings_open(&self->auth, config, &self->arena, &reason).code)
        host_refuse(self, reason);
    take_notices(self);
    return true;
}

static int remove_entry(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    return remove(path);
}

/* Automatic certificates are written into the data directory. The doctor's own go into a new
 * folder, which is gone again once they are read. */
static void open_tls(struct host *self)
{
    struct config config = self->config;
    char folder[] = "/tmp/etcd-doctor-XXXXXX";
    const char *reason;
    bool is_automatic = config.auto_tls || config.peer_auto_tls;
    if (is_automatic && !mkdtemp(folder)) {
        say_unchecked(self, "TLS and links are not checked: /tmp cannot be written");
        return;
    }
    config.data_dir = folder;
    self->may_dial = err_ok(member_tls_open(&self->tls, &config, &reason));
    if (!self->may_dial)
        host_refuse(self, reason);
    for (unsigned i = 0; i < self->tls.idle_guards.count; i++)
        host_say(self, FINDING_FAIL, "guard", self->tls.idle_guards.reasons[i], NULL);
    if (is_automatic)
        (void)nftw(folder, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

/* Members do not speak TLS to each other's client ports, so no link would show this. */
static void check_certificate_names(struct host *self)
{
    const struct url_list *urls = &self->config.advertise_client_urls;
    struct tls_contents AUTO(tls_contents_done) contents = {0};
    struct tls_reason unused;
    if (!self->tls.sides[TLS_SIDE_CLIENT] || !self->config.cert_file[0] ||
        !err_ok(tls_contents_load(&contents, self->config.cert_file, NULL, &unused)))
        return;
    for (size_t i = 0; i < urls->count; i++)
        if (urls->items[i].scheme == URL_HTTPS &&
            !tls_cert_has_host(sk_X509_value(contents.certs, 0), urls->items[i].host))
            self->facts.uncertified_url = urls->items[i].text;
}

/* ── The members to ask ─────────────────────────────────────────────────────────────────────── */

static void expect(struct host *self, const char *name, const struct url *urls, size_t count)
{
    struct arena *arena = &self->arena;
    Doctorpb__Member *member = REPORT_NEW(arena, Member, member);
    member->name = report_text(arena, name);
    for (size_t i = 0; i < count && i < REPORT_DIALS_MAX; i++)
        REPORT_ADD(arena, member, peer_urls, report_text(arena, urls[i].text));
    if (self->expected->n_members < MEMBERS_MAX)
        REPORT_ADD(arena, self->expected, members, member);
}

/* A member with data ignores these settings, so there they are only a place to begin asking. */
static void find_members(struct host *self)
{
    const struct config *config = &self->config;
    struct cluster_list list;
    const char *reason;
    for (size_t i = 0; i < config->join.count; i++)
        expect(self, "", &config->join.items[i], 1);
    /* To ask a discovery service is to register there. */
    if (config->join.count || config->discovery_endpoints.count ||
        discover_cluster(config, &self->arena, &config, &reason).code ||
        cluster_list_parse(&self->arena, config->initial_cluster, &list, &reason).code)
        return;
    for (size_t i = 0; i < list.count; i++)
        expect(self, list.members[i].name, list.members[i].peer_urls.items,
               list.members[i].peer_urls.count);
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static enum host_clock clock_state(void)
{
    struct timex only_asks = {.modes = 0};
    int state = adjtimex(&only_asks);
    return state < 0             ? HOST_CLOCK_UNKNOWN
           : state == TIME_ERROR ? HOST_CLOCK_ADRIFT
                                 : HOST_CLOCK_SYNCHRONISED;
}

err host_open(struct host *self, const struct host_options *options, const char **ret_reason)
{
    struct host_options member = *options;
    *self = (struct host){.facts = {.name = "this host", .user = "", .clock = clock_state()}};
    arena_init(&self->arena, 8192);
    self->facts.start.arena = &self->arena;
    arena_init(&self->config.arena, 256);
    self->facts.may_skip_release = strcmp(getenv("CORACLE_PREFLIGHT") ?: "", "off") == 0;
    TRY(enter(self, &member, ret_reason));
    config_done(&self->config);
    self->has_config = load_config(self, &member);
    if (!self->has_config) {
        self->facts.backups.folder = NULL;
        return OK;
    }
    struct host_folders folders = host_disk_look(&self->config, &self->arena);
    self->has_data = folders.has_data;
    self->facts.is_log_locked = folders.is_locked;
    self->facts.blocked_path = folders.blocked_path;
    if (!self->has_data)
        self->facts.backups.folder = NULL;
    self->expected = REPORT_NEW(&self->arena, Chart, chart);
    find_members(self);
    open_tls(self);
    check_certificate_names(self);
    return OK;
}

void host_done(struct host *self)
{
    member_tls_done(&self->tls);
    auth_settings_close(&self->auth);
    config_done(&self->config);
    arena_done(&self->arena);
}

void host_check_root_password(struct host *self)
{
    const struct config *config = &self->config;
    const Doctorpb__Chart *running = self->facts.running;
    const char *reason = config->root_password_reason;
    bool is_reported = running && running->kind == DOCTORPB__KIND__MEMBER;
    bool bootstraps =
        !self->has_data && !config->join.count && strcmp(config->initial_cluster_state, "new") == 0;
    bool is_off = is_reported ? !running->has_users : self->is_auth_off || bootstraps;
    if (!reason || (!is_off && (is_reported || self->takes_over)))
        return;
    if (!is_off) /* the files of a stopped member may lack its latest changes */
        host_say(self, FINDING_WARN, "guard", TEXT(self, "unless authentication is on, %s", reason),
                 NULL);
    else if (config->strict_guards)
        host_refuse(self, reason);
    else
        host_say(self, FINDING_FAIL, "guard", reason, NULL);
}

/* Moving a folder changes its status time, and nothing writes to it afterwards. */
void host_find_kept(struct host *self)
{
    const char *data_dir = io_path_absolute(self->config.data_dir, &self->arena);
    const struct kept_folders found = kept_folders_find(data_dir, &self->arena);
    struct host_folder *kept = ARENA_ARRAY(&self->arena, struct host_folder, found.count);
    self->facts.kept = kept;
    self->facts.kept_count = 0;
    for (size_t i = 0; i < found.count; i++) {
        struct stat info;
        if (stat(found.paths[i], &info) == 0)
            kept[self->facts.kept_count++] = (struct host_folder){
                found.paths[i], offline_tree_bytes(found.paths[i], KEPT_DEPTH, &self->arena),
                MAX(time(NULL) - info.st_ctime, 0)};
    }
}

void host_try_disk(struct host *self)
{
    err e = host_disk_try(&self->config, &self->arena, &self->syncs);
    if (e.code)
        self->facts.untried_disk = TEXT(self, "no trial file can be written (%s)", err_text(e));
}

Doctorpb__Chart *host_report(const struct host *self, struct arena *arena)
{
    Doctorpb__Chart *report = member_report_new(&self->config, self->auth.jwt, &self->tls, arena);
    if (!self->may_dial)
        report->client_access = report->peer_access = NULL;
    report->refuses_tls_files = false; /* open_tls has checked the files, and deleted its own */
    report->kind = DOCTORPB__KIND__STAND_IN;
    report->member_id = self->member_id;
    report->cluster_id = self->cluster_id;
    report->has_data = self->has_data;
    report->is_never_compacted &= !self->has_data; /* a client may have done it */
    report->syncs = self->syncs;
    report->members = self->expected->members;
    report->n_members = self->expected->n_members;
    return report;
}
