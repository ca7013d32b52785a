#include "backup/backup.h"

#include "cli/version.h"

int backup_run_version(struct ctl *ctl, const void *options, struct strings args)
{
    (void)printf("etcd-backup version: %s\n", coracle_version);
    return CTL_OK;
}
