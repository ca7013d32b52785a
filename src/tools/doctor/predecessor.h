/* What will differ once this program takes the place of the etcd that has run here so far. The same
 * settings mean different things to different releases. A difference that would lock clients out or
 * let strangers in is a failure, and any other a warning.
 * Thread: the main one.  Owns: nothing. */
#pragma once

#include "doctor/host.h"

/* Adds to host->facts, after preview_start. It runs host->old_program with --version. */
void predecessor_compare(struct host *host);
