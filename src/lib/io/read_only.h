/* The system's files, for a look at the directories of another process: nothing can be changed
 * through this table. A file that is opened for reading and writing is opened for reading,
 * and `lock` succeeds without a lock. Calls that would change a name fail with ERR_READ_ONLY.
 * A file of the store stays readable while it is open or mapped, even if its owner removes it. */
#pragma once

#include "io/file.h"

struct io_fs io_fs_read_only(void);
