/* etcd-backup: results on stdout, everything else on stderr. */
#include "backup/backup.h"
#include "backup/settings.h"
#include "base/crash.h"
#include "io/standard_files.h"

#include <signal.h>

#define ARENA_BLOCK_BYTES 16384

int main(int argc, char **argv)
{
    io_standard_files_ensure();
    crash_prepare();
    static struct ctl ctl; /* outlives main if a lookup, which cannot be cancelled, still runs */
    struct strings args = {(const char *const *)argv + (argc > 0),
                           (unsigned)(argc > 0 ? argc - 1 : 0)};
    (void)signal(SIGPIPE, SIG_IGN);
    arena_init(&ctl.arena, ARENA_BLOCK_BYTES);
    /* HTTPS_PROXY is set for S3, and that proxy must not read passwords and values. */
    ctl.options.tunnels_only_tls = true;
    int code = settings_apply(&backup_root, &args, &ctl.arena);
    if (!code)
        code = command_main(&ctl, &backup_root, args);
    /* A result that could not be written whole is no success. */
    if (!code && (fflush(stdout) != 0 || ferror(stdout)))
        code = ctl_fail(CTL_IO, "cannot write to stdout");
    ctl_done(&ctl);
    return code;
}
