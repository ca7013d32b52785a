/* What etcd.service and its drop-ins say about the member's settings, by the rules of
 * systemd.unit(5), systemd.syntax(7) and systemd.exec(5).
 *
 * It reads the files and does not ask systemd, because a restore must also work in a rescue system,
 * and because `systemctl show` does not tell where a word of the command line ends. As for systemd,
 * SYSTEMD_UNIT_PATH names other folders to look in.
 *
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#define SERVICE_WORDS_MAX   1024
#define SERVICE_CREDENTIALS "/run/credentials/etcd.service"

/* NULL follows the last item, so `items` serves as `argv` or `environ`. */
struct service_words {
    char *items[SERVICE_WORDS_MAX + 1];
    unsigned count;
};

/* Fails: ERR_LIMIT. */
err service_words_add(struct service_words *self, char *word);
/* Adds the words of a text, without their quotes and escapes. Fails: ERR_LIMIT. */
err service_words_split(struct service_words *self, const char *text, struct arena *arena);

/* Specifiers such as %H are replaced. Variables are not. */
struct service_unit {
    struct service_words environment, environment_files, unset_environment, exec_start;
    const char *working_directory, *user, *group; /* NULL or empty: not set */
    struct service_words more_groups;
    /* For service_sandbox.h. */
    const char *protect_system, *protect_home, *private_tmp;
    struct service_words writable_paths, read_only_paths, inaccessible_paths;
    struct service_words state_folders, log_folders, cache_folders, runtime_folders;
    struct service_words settings_folders;
    const char *unknown_specifier; /* one that was left as it is; NULL: none */
    const char *unknown_key;       /* one that changes what the member can reach; NULL: none */
};

/* Applies one file to a unit that began as zeros. Fails: ERR_LIMIT. */
err service_unit_parse(struct service_unit *self, struct bytes text, struct arena *arena);
/* Applies this host's unit and its drop-ins. If `packaged` is not NULL, that file stands in for the
 * unit in /lib or /usr/lib.
 * Fails: ERR_NOT_FOUND if there is no unit; ERR_LIMIT and errors of files, with *ret_path. */
err service_unit_load(struct service_unit *self, const char *packaged, struct arena *arena,
                      const char **ret_path);
