#include "io/child_output.h"

#include "base/check.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

const char *io_child_output(char *const *argv, char *const *environment, int silence_ms,
                            struct arena *arena, bool *ret_has_ended)
{
    char *text = arena_alloc(arena, IO_CHILD_OUTPUT_BYTES_MAX + 1);
    posix_spawn_file_actions_t actions;
    int ends[2];
    pid_t child;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return NULL;
    CHECK(posix_spawn_file_actions_init(&actions) == 0 &&
          posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO) == 0 &&
          posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO) == 0);
    bool runs = posix_spawnp(&child, argv[0], &actions, NULL, argv, environment) == 0;
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(ends[1]);
    struct pollfd output = {.fd = ends[0], .events = POLLIN};
    ssize_t got = 1;
    for (size_t len = 0;
         runs && got > 0 && len < IO_CHILD_OUTPUT_BYTES_MAX && poll(&output, 1, silence_ms) == 1;
         len += (size_t)got)
        got = read(ends[0], text + len, IO_CHILD_OUTPUT_BYTES_MAX - len);
    (void)close(ends[0]);
    if (!runs)
        return NULL;
    if (kill(child, SIGKILL) == 0)
        (void)waitpid(child, NULL, 0);
    if (ret_has_ended)
        *ret_has_ended = got == 0;
    return text;
}
