/* A sample for scripts/hardening.sh, which must refuse it if it is built without hardening. */
#include <stdio.h>

int main(int argc, char **argv)
{
    char text[16384];
    (void)snprintf(text, (size_t)argc, "%s", argv[0]);
    return puts(text) < 0;
}
