#include "base/bug.h"

#include <stdlib.h>
#include <string.h>

enum bug bug_planted;

#ifdef CORACLE_BUGS
__attribute__((constructor)) static void plant_load_bug(void)
{
    const char *wish = getenv("CORACLE_BUG") ?: "";
#define X(name, text) bug_planted = strcmp(wish, #name) == 0 ? BUG_##name : bug_planted;
#include "base/load_bug_table.h"
#undef X
}
#endif
