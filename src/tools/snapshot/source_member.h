/* Which member `snapshot save` takes its snapshot from. A member without a leader may be cut off,
 * and its old data must not pass for a backup, or replace one.
 *
 * Thread: the program's. */
#pragma once

#include "tool/ctl.h"

/* Leaves one endpoint in the options. Returns why nothing may be saved at `path`, or NULL. */
const char *source_member_choose(struct ctl *ctl, const char *path);
