/* A stop that overruns its limit must still restart the process, and so must the next one. Each run
 * drops one argument, and the run without any passes. */
#include "server/process_exit.h"

#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc == 1)
        return 0;
    argv[argc - 1] = NULL;
    process_remember(argv);
    ending_after(1, MEMBER_RESTARTS);
    for (;;)
        pause();
}
