/* The members at the end of a member's log, which its store may not have applied yet.
 * Thread: the boot's. */
#pragma once

#include "datadir/boot.h"

/* After boot_load has read the log. The caller frees the list. Fails: ERR_CORRUPT; errors of files.
 */
err logged_members_read(struct boot *boot, struct membership **ret_members);
