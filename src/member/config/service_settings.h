/* The flags and variables that systemd gives to this host's member, for tools that must agree with
 * the member: `etcdctl restore` and `etcd doctor`.
 *
 * etcd.service counts if it is our package's, or if SERVICE_SETTINGS_FILE exists. Otherwise it
 * belongs to an etcd that has nothing to do with these tools. Without a unit that shows any
 * settings, that file counts as the packaged unit would read it.
 *
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "systemd/service_process.h"

#define SERVICE_SETTINGS_FILE "/etc/etcd/etcd.conf"

struct service_settings {
    const char *source; /* where an operator changes them */
    struct service_words flags, variables;
    const struct service_unit *unit; /* NULL: these are not the service's settings */
    const char *program;             /* the etcd that the unit runs; NULL: not known */
    const char *home;                /* the working directory; NULL without a unit */
    const char *user;                /* NULL: not known */
    const char *fault; /* the first line of a file that cannot mean what it says; NULL: none */
    const char *doubt; /* why the member may get other settings than these; NULL: it will not */
    /* The unit's files do not tell all that the member gets or can reach. */
    bool is_opaque;
    const struct service_process *process; /* of an opaque unit; NULL: none runs */
};

/* Zeros mean this host's service as it is. */
struct service_choice {
    /* A file of variables. With `unit` it stands in for SERVICE_SETTINGS_FILE. Without, it is read
     * alone, except if it is the service's own. */
    const char *settings;
    const char *unit; /* stands in for the unit of a package */
    bool any_unit;    /* also that of another etcd counts */
};

/* Fails: ERR_NOT_FOUND if there is no such file or service, and self is then empty; ERR_LIMIT;
 * errors of files. *ret_reason is for people. */
err service_settings_read(struct service_settings *self, struct service_choice choice,
                          struct arena *arena, const char **ret_reason);
/* NULL if the variable is not set. */
const char *service_settings_variable(const struct service_settings *self, const char *name);

/* Who the member is and where its files lie. A setting that is not given is "". */
struct service_member {
    const char *name, *data_dir, *wal_dir;
    const char *initial_cluster, *token, *peer_urls;
};

/* From the flags, the variables, or the configuration file that they name. Other variables may be
 * wrong. Fails: ERR_USAGE if the flags or that file cannot be read. */
err service_settings_member(const struct service_settings *self, struct arena *arena,
                            struct service_member *ret_member, const char **ret_reason);
