/* The paths in the settings: whether the unit lets the member reach them, and whether the member
 * could create the files that the doctor must not create.
 * Thread: the main one.  Owns: nothing. */
#pragma once

#include "doctor/host.h"

/* Adds to host->facts. Needs has_config. */
void host_paths_check(struct host *host);
