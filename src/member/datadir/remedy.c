#include "datadir/remedy.h"

#include "base/err_system.h"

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
        return "check the path and the disk (dmesg)";
    if (err_lacks_descriptor(e))
        return "raise the limit on open files (ulimit -n, LimitNOFILE, fs.file-max)";
    if (err_may_pass(e))
        return "the data may well be intact: check the memory and the mount, and start again";
    if (err_is_system(e))
        return "check the path";
    return REMEDY_REPLACE;
}
