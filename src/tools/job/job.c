#include "job/job.h"

#include "base/secret.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

int job_say(int result, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fflush(stdout);
    fputs("etcd-backup: ", stderr);
    secret_print(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    return result;
}

const char *job_setting(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value && *value ? value : fallback;
}
