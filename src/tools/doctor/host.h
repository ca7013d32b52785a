/* The host of `etcd doctor`: its settings, taken through the first steps of a start.
 * It is for a process that does nothing else, because it may change the user and the working
 * directory to the service's.
 * Thread: the main one.  Owns: the configuration, its keys and certificates, and the arena. */
#pragma once

#include "doctor/check.h"
#include "server/auth_settings.h"
#include "server/member_tls.h"
#include "systemd/service_unit.h"

struct host_options {
    int argc;
    char *const *argv; /* the server's flags */
    char *const *environment;
    /* A file of ETCD_ variables. NULL: the service's, unless flags or variables set something. */
    const char *settings_path;
    const char *unit_path; /* as service_choice's */
    const char *replaces;  /* the program that ran so far; NULL: the service's */
    const char *user;      /* to become; NULL: the service's with its settings, else none */
};

/* It must not move. */
struct host {
    struct arena arena;
    struct host_facts facts;
    struct config config;
    const struct service_unit *unit; /* whose rules for paths to apply; may be NULL */
    const char *old_program;         /* NULL: not known */
    bool takes_over;                 /* the data is etcd's */
    bool is_auth_off;                /* etcd's data shows that */
    const char *settings_file;       /* of ETCD_ variables; NULL: none */
    bool has_settings;               /* in a service, a file, flags or variables */
    bool has_config;                 /* the settings could be read */
    bool may_dial;                   /* and TLS could be set up */
    struct auth_settings auth;
    struct member_tls tls;
    bool has_data;
    uint64_t member_id, cluster_id; /* that a first start would give it; else 0 */
    Doctorpb__Chart *expected;      /* only `members` counts: those to ask */
    Doctorpb__Syncs *syncs;         /* of the trial; may be NULL */
};

/* What is wrong with the host goes into self->facts. Call host_done whatever the result.
 * Fails: ERR_USAGE if the doctor itself cannot work, with *ret_reason in self. */
err host_open(struct host *self, const struct host_options *options, const char **ret_reason);
void host_done(struct host *self);

/* Adds to facts.start. Without a remedy it says where the settings are. */
void host_say(struct host *self, enum finding_level level, const char *rule, const char *text,
              const char *remedy);
/* A step of the start has failed. */
void host_refuse(struct host *self, const char *reason);
/* Whether the start would stop at ETCD_ROOT_PASSWORD. Call it after the rehearsal of the start. */
void host_check_root_password(struct host *self);
/* Measures the folders that recoveries have set aside. */
void host_find_kept(struct host *self);
/* Times the disk; only where no member runs. */
void host_try_disk(struct host *self);
/* The report of the member that would run here, without links and disks. Needs has_config. */
Doctorpb__Chart *host_report(const struct host *self, struct arena *arena);
