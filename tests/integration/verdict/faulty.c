/* Makes the mistake that its argument names, for a sanitizer to find. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

int main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    if (strcmp(argv[1], "overflow") == 0) {
        volatile int number = INT_MAX;
        return number + argc < 0;
    }
    if (strcmp(argv[1], "use-after-free") == 0) {
        char *volatile bytes = calloc(1, 1);
        free(bytes);
        return bytes[0]; /* NOLINT(clang-analyzer-unix.Malloc) */
    }
    return 0;
}
