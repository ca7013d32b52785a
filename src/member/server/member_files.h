/* The file calls of a member: they obey --unsafe-no-fsync and --memory-mlock. */
#pragma once

#include "config/config.h"
#include "io/file.h"

struct io_fs member_files(const struct config *config);
