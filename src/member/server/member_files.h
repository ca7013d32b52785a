/* The file calls of a member: they obey --unsafe-no-fsync and --memory-mlock. */
#pragma once

#include "config/config.h"
#include "io/file.h"

struct io_fs member_files(const struct config *config);

/* A start decides by what it finds, in dozens of places, and each could take a file that it cannot
 * look at for a missing or a damaged one. So while the calling thread is starting, a look that
 * fails with an error that may pass (base/err_system.h) never returns that error. It is repeated a
 * few times, and then the process exits with the system's reason. That is as safe as a kill. A lack
 * of permission or space is returned, because the start has a remedy for it. */
void member_files_set_starting(bool starting);
