#include "observe/log_outputs.h"

#include "observe/journal.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#define JOURNAL "systemd/journal"

static struct {
    int fds[LOG_FDS_MAX];
    unsigned fd_count;
    bool has_journal;
    struct journal journal;
    struct log_rotation *rotation;
    const char *rotated_path;
    uint64_t lost_lines; /* since the rotated file last took one */
    bool has_stderr;
} self;

static const char cannot_write[] =
    "cannot write the log file; its lines are lost until it can be written again";

/* The last resort must not block, or the process could not stop. */
static void fall_back_to_stderr(struct bytes line)
{
    struct pollfd pollfd = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (!self.has_stderr && poll(&pollfd, 1, 0) == 1)
        (void)!write(STDERR_FILENO, line.data, line.len);
}

static bool says(struct bytes line, const char *msg)
{
    return memmem(line.data, line.len, msg, strlen(msg)) != NULL;
}

/* The two warnings come back here as lines. They are not counted themselves: on a disk with space
 * for only one of them, each would cause the other without end. */
static void write_rotated(struct bytes line)
{
    static const char dropped[] = "dropped log lines";
    err e = log_rotation_write(self.rotation, line);
    if (says(line, cannot_write) || says(line, dropped)) {
        if (e.code)
            fall_back_to_stderr(line);
    } else if (e.code) {
        if (self.lost_lines++ == 0)
            LOGW(cannot_write, LOG_STR("path", self.rotated_path), LOG_ERR(e),
                 LOG_PROBLEM("log-output"));
    } else if (self.lost_lines) {
        LOGW(dropped, LOG_UINT("count", self.lost_lines), LOG_STR("path", self.rotated_path),
             LOG_PROBLEM("log-output"));
        self.lost_lines = 0;
    }
}

static void write_line(struct bytes line)
{
    if (self.rotation)
        write_rotated(line);
    if (self.has_journal && journal_send(&self.journal, line).code)
        fall_back_to_stderr(line);
}

bool log_output_is_file(const char *name)
{
    return strcmp(name, "default") != 0 && strcmp(name, "stderr") != 0 &&
           strcmp(name, "stdout") != 0 && strcmp(name, JOURNAL) != 0;
}

static bool is_among(const char *name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

/* A device, a pipe or a link such as /dev/stdout must never be renamed. */
static bool can_rotate(const char *path)
{
    struct stat status;
    return lstat(path, &status) != 0 || S_ISREG(status.st_mode);
}

static bool is_silent(const struct log_outputs_config *config)
{
    return is_among("/dev/null", config->names, config->count);
}

bool log_outputs_need_file(const struct log_outputs_config *config, const char *name)
{
    return log_output_is_file(name) && !is_silent(config) &&
           !(config->rotation && can_rotate(name));
}

static err open_file(const char *path, struct arena *arena, const char **ret_reason)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) {
        const char *why = strerror(errno);
        *ret_reason = arena_printf(arena, "--log-outputs: open sink \"%s\": open %s: %c%s", path,
                                   path, tolower(why[0]), why + 1);
        return ERR_IO;
    }
    self.fds[self.fd_count++] = fd;
    return OK;
}

static void add_stderr(void)
{
    if (!self.has_stderr)
        self.fds[self.fd_count++] = STDERR_FILENO;
    self.has_stderr = true;
}

static err open_output(const struct log_outputs_config *config, const char *name,
                       struct arena *arena, const char **ret_reason)
{
    if (self.fd_count == LOG_FDS_MAX) {
        *ret_reason = arena_printf(arena, "--log-outputs takes at most %d outputs", LOG_FDS_MAX);
        return ERR_LIMIT;
    }
    if (log_outputs_need_file(config, name))
        return open_file(name, arena, ret_reason);
    if (log_output_is_file(name)) {
        self.rotated_path = name;
        *ret_reason = "out of threads";
        return log_rotation_new(name, config->rotation, &self.rotation);
    }
    if (strcmp(name, "stdout") == 0)
        self.fds[self.fd_count++] = STDOUT_FILENO;
    else if (strcmp(name, JOURNAL) == 0 && err_ok(journal_open(&self.journal)))
        self.has_journal = true;
    else
        add_stderr();
    return OK;
}

err log_outputs_start(const struct log_outputs_config *config, struct arena *arena,
                      const char **ret_reason)
{
    for (size_t i = 0; i < config->count && !is_silent(config); i++) {
        if (is_among(config->names[i], config->names, i))
            continue;
        err e = open_output(config, config->names[i], arena, ret_reason);
        if (e.code) {
            log_outputs_stop();
            return e;
        }
    }
    if (config->count == 0)
        add_stderr();
    log_init(&(struct log_config){.level = config->level,
                                  .format = config->format,
                                  .fds = self.fds,
                                  .fd_count = self.fd_count,
                                  .write_line = write_line});
    if (!self.has_journal && is_among(JOURNAL, config->names, config->count))
        LOGW("can't find journal; logging to stderr instead", LOG_PROBLEM("log-output"));
    if (config->rotation && !self.rotation)
        LOGW("the log is not rotated, because no output is a regular file",
             LOG_PROBLEM("log-output"));
    return OK;
}

void log_outputs_stop(void)
{
    log_done();
    log_rotation_free(self.rotation);
    if (self.has_journal)
        journal_close(&self.journal);
    for (unsigned i = 0; i < self.fd_count; i++)
        if (self.fds[i] > STDERR_FILENO)
            (void)close(self.fds[i]);
    memset(&self, 0, sizeof(self));
}
