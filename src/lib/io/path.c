#include "io/path.h"

#include <limits.h>
#include <unistd.h>

const char *io_path_absolute(const char *path, struct arena *arena)
{
    char here[PATH_MAX];
    if (path[0] == '/' || !getcwd(here, sizeof(here)))
        return path;
    return arena_printf(arena, "%s/%s", here, path);
}

const char *io_path_plain(const char *path, struct arena *arena)
{
    char *rest = arena_copy_str(arena, bytes_str(io_path_absolute(path, arena)));
    const char *plain = "";
    for (const char *name; (name = strsep(&rest, "/"));)
        if (name[0] && strcmp(name, ".") != 0)
            plain = arena_printf(arena, "%s/%s", plain, name);
    return plain;
}
