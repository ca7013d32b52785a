#include "io/standard_files.h"

#include <fcntl.h>
#include <unistd.h>

void io_standard_files_ensure(void)
{
    for (int standard = STDIN_FILENO; standard <= STDERR_FILENO; standard++) {
        if (fcntl(standard, F_GETFD) >= 0)
            continue;
        /* open takes the lowest free number. Another thread may have taken ours meanwhile. */
        int opened = open("/dev/null", O_RDWR);
        if (opened > STDERR_FILENO)
            (void)close(opened);
    }
}
