#include "base/child.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/err_system.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define WAIT_PAUSE_MS 2

int child_spawn(const struct child_program *program, pid_t *ret_child)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    CHECK(posix_spawn_file_actions_init(&files) == 0 && posix_spawnattr_init(&attributes) == 0);
    if (program->output)
        CHECK(posix_spawn_file_actions_adddup2(&files, program->output, STDOUT_FILENO) == 0);
    if (program->errors)
        CHECK(posix_spawn_file_actions_adddup2(&files, program->errors, STDERR_FILENO) == 0);
    CHECK(posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0);
    if (program->is_isolated) {
        sigset_t none, all;
        sigemptyset(&none);
        sigfillset(&all);
        CHECK(posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1) == 0);
        posix_spawnattr_setsigmask(&attributes, &none);
        posix_spawnattr_setsigdefault(&attributes, &all);
        posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                                  POSIX_SPAWN_SETSIGDEF);
    }
    int failure = posix_spawnp(ret_child, program->argv[0], &files, &attributes, program->argv,
                               program->environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return failure;
}

pid_t child_fork(int (*run)(void *ctx), void *ctx)
{
    pid_t child = fork();
    if (child == 0)
        _exit(run(ctx));
    return child;
}

void *child_share(size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    err_exit_if(memory == MAP_FAILED ? errno : 0, "map memory");
    return memory;
}

/* It polls, because old kernels lack pidfd_open, and their units' filters kill its caller. */
bool child_wait(pid_t child, int timeout_ms, int *ret_status)
{
    const int flags = timeout_ms == CHILD_NO_TIMEOUT ? 0 : WNOHANG;
    const uint64_t since_ms = clock_mono_ms();
    int status = 0;
    while (TEMP_FAILURE_RETRY(waitpid(child, &status, flags)) == 0) {
        if (clock_mono_ms() - since_ms >= (uint64_t)timeout_ms)
            return false;
        (void)poll(NULL, 0, WAIT_PAUSE_MS);
    }
    if (ret_status)
        *ret_status = status;
    return true;
}
