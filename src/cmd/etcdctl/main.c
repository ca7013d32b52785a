/* etcdctl: results on stdout, everything else on stderr. */
#include "base/crash.h"
#include "ctl_v2/v2.h"
#include "io/standard_files.h"
#include "tool/command.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define ARENA_BLOCK_BYTES 16384

/* A result that could not be written whole is no success. */
static int output_close(int code)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return code;
    return code ? code : ctl_fail(CTL_IO, "cannot write to stdout");
}

int main(int argc, char **argv)
{
    io_standard_files_ensure();
    crash_prepare();
    static struct ctl ctl; /* outlives main if a lookup, which cannot be cancelled, still runs */
    const struct strings args = {(const char *const *)argv + (argc > 0),
                                 (unsigned)(argc > 0 ? argc - 1 : 0)};
    const char *api = getenv("ETCDCTL_API");
    (void)signal(SIGPIPE, SIG_DFL);
    arena_init(&ctl.arena, ARENA_BLOCK_BYTES);
    bool is_v2 = (api && strcmp(api, "2") == 0) || v2_is_health_check(&ctl.arena, args);
    int code;
    if (api && *api && strcmp(api, "2") != 0 && strcmp(api, "3") != 0)
        code = ctl_fail(CTL_ERROR, "unsupported API version: ETCDCTL_API must be 2 or 3");
    else
        code = is_v2 ? v2_main(&ctl.arena, args) : command_main(&ctl, &root_command, args);
    code = output_close(code);
    ctl_done(&ctl);
    return code;
}
