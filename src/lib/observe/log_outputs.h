/* Starts the process's log (base/log.h) on the outputs that --log-outputs names: `default` or
 * `stderr`, `stdout`, `systemd/journal`, and paths of files. An output that is named twice gets
 * each line once. `/dev/null` among the names silences all outputs, as in etcd. Thread: the
 * starting one. Owns: the files and sockets, until log_outputs_stop. */
#pragma once

#include "base/log.h"
#include "observe/log_rotation.h"

struct log_outputs_config {
    const char *const *names; /* borrowed until the stop */
    size_t count;             /* 0: stderr */
    enum log_level level;
    enum log_format format;
    const struct log_rotation_policy *rotation; /* of the only file among the names; NULL: none */
};

bool log_output_is_file(const char *name);
/* Whether log_outputs_start fails unless it can append to a file of this name. */
bool log_outputs_need_file(const struct log_outputs_config *config, const char *name);
/* Fails: ERR_IO, ERR_LIMIT, with *ret_reason in the arena. */
err log_outputs_start(const struct log_outputs_config *config, struct arena *arena,
                      const char **ret_reason);
void log_outputs_stop(void);
