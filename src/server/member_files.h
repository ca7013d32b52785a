/* The file calls of a member: they obey --unsafe-no-fsync and --memory-mlock. */
#pragma once

#include "io/file.h"
#include "server/config.h"

struct io_fs member_files(const struct config *config);
