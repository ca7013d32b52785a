#include "datadir/kept_folders.h"

#include "base/array.h"
#include "datadir/evidence.h"
#include "datadir/remedy.h"
#include "io/path.h"

#include <glob.h>

struct kept_folders kept_folders_find(const char *data_dir, struct arena *arena)
{
    static const char *const patterns[] = {"/" SET_ASIDE_FOLDER "/*",
                                           "/" FORCE_COPIES_FOLDER "/*",
                                           "/" EVIDENCE_FOLDER "/*",
                                           "/old-*",
                                           "-old-*",
                                           "-lost-*"};
    const char *escaped = "";
    for (const char *at = io_path_plain(data_dir, arena); *at; at++)
        escaped = arena_printf(arena, "%s%s%c", escaped, strchr("*?[\\", *at) ? "\\" : "", *at);
    glob_t found = {0};
    for (size_t i = 0; i < COUNT(patterns); i++)
        (void)glob(arena_printf(arena, "%s%s", escaped, patterns[i]),
                   GLOB_ONLYDIR | (i ? GLOB_APPEND : 0), NULL, &found);
    const struct kept_folders self = {ARENA_ARRAY(arena, const char *, found.gl_pathc),
                                      found.gl_pathc};
    for (size_t i = 0; i < self.count; i++)
        self.paths[i] = arena_copy_str(arena, bytes_str(found.gl_pathv[i]));
    globfree(&found);
    return self;
}
