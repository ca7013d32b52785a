/* Paths as text: no link is followed, and ".." stays.
 * Thread: any. Owns: nothing; a result lies in the arena, or is the path itself. */
#pragma once

#include "base/arena.h"

/* Puts the working directory before a relative path. */
const char *io_path_absolute(const char *path, struct arena *arena);
/* Absolute, without ".", and with one slash before each name and no other. The root is "". */
const char *io_path_plain(const char *path, struct arena *arena);
