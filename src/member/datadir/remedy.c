#include "datadir/remedy.h"

const char *remedy_of(err e)
{
    if (err_is(e, ERR_ACCESS))
        return "give the folder and its files to the user that runs this member (chown -R)";
    if (err_is(e, ERR_READ_ONLY))
        return "under systemd, add the folder to ReadWritePaths= with `systemctl edit etcd`; "
               "otherwise check its mount and the disk (dmesg)";
    if (err_is(e, ERR_DISK_FULL))
        return "free space on that disk; `df -i` shows whether it lacks inodes";
    if (err_is(e, ERR_LOCKED))
        return "stop the member or tool that uses it, or give this member directories of its own";
    if (err_is(e, ERR_NOT_FOUND))
        return "check the path, and that its disk is mounted";
    if (err_is(e, ERR_IO))
        return "check the path, the limit on open files and the disk (dmesg)";
    return REMEDY_REPLACE;
}
