#include "io/child_output.h"

#include "base/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

const char *io_child_output(char *const *argv, char *const *environment, int silence_ms,
                            struct arena *arena, bool *ret_has_ended)
{
    char *text = arena_alloc(arena, IO_CHILD_OUTPUT_BYTES_MAX + 1);
    int ends[2];
    pid_t child;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return NULL;
    bool runs =
        child_spawn(&(struct child_program){argv, environment, ends[1], ends[1]}, &child) == 0;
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
        (void)child_wait(child, CHILD_NO_TIMEOUT, NULL);
    if (ret_has_ended)
        *ret_has_ended = got == 0;
    return text;
}
