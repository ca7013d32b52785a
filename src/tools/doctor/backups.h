/* The snapshots that etcd-backup has made on this host, and the disk space for its next backups. */
#pragma once

#include "doctor/check.h"

/* Looks into the folder that the settings of etcd-backup name. It forks, so call it before the
 * first thread starts. */
struct host_backups backups_look(const char *settings_path, const char *secrets_path,
                                 struct arena *arena);
