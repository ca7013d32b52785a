#include "base/release.h"

static const char *current = "";

void release_set(const char *version)
{
    current = version;
}

const char *release_version(void)
{
    return current;
}
