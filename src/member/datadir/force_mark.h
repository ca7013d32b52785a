/* Tells a --force-new-cluster that was left in place from one that is meant.
 *
 * The file DATA/member/forced exists if the last start had the flag. If the next start has it too,
 * and the cluster has other voters by then, forcing would split the cluster: this member would
 * serve alone, without the writes that the others acknowledged. That start is refused. Thread: the
 * starting one. */
#pragma once

#include "datadir/boot.h"

/* Before forcing a member that has other voters; changes nothing. Fails: ERR_USAGE if the flag was
 * left in place; errors of files. *ret_reason is for people (boot's arena). */
err force_mark_check(struct boot *boot, const struct boot_config *config, const char **ret_reason);
/* Writes or removes the mark. It must follow the forcing, or a start that is killed between the two
 * could not be repeated. */
err force_mark_set(struct boot *boot, const struct boot_config *config, bool forced,
                   const char **ret_reason);
