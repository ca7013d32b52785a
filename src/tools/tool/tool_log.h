/* The log lines of etcdctl and etcdutl, on stderr. Scripts wait for some of them.
 * Thread: the program's. */
#pragma once

#include "base/log.h"

#include <unistd.h>

/* Until log_done, which must come before anything else is written to stderr. */
static inline void tool_log_begin(enum log_format format)
{
    static const int fds[] = {STDERR_FILENO};
    log_init(&(struct log_config){.level = LOG_INFO, .format = format, .fds = fds, .fd_count = 1});
}

/* One line, written before the program goes on. */
#define TOOL_LOG(format, level, ...)      \
    do {                                  \
        tool_log_begin(format);           \
        LOG_AT(level, NULL, __VA_ARGS__); \
        log_done();                       \
    } while (0)
