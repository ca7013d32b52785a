/* Checks that the packaged service makes before it starts. Its unit turns them on:
 *
 *     CORACLE_SERVICE_SETTINGS   the file from which systemd took the ETCD_ variables
 *     CORACLE_SERVICE_HOME       the folder in which etcd's data usually lies
 *
 * Thread: the starting one. Texts lie in the configuration's arena. */
#pragma once

#include "config/config.h"

/* Refuses to make a new, empty member if systemd dropped a line of the settings, or if another data
 * directory lies in a usual place. For a member that has its data, a dropped line is a warning.
 * Fails: ERR_USAGE. */
err service_check_start(struct config *config, const char **ret_reason);
/* If the reason names a variable of the settings file, adds the file and the line to it. */
const char *service_locate_reason(struct config *config, const char *reason);
