/* The file calls of a member, as --unsafe-no-fsync and --memory-mlock change them. */
#pragma once

#include "io/file.h"
#include "server/config.h"

struct io_fs member_files(const struct config *config);
