#include "base/err.h"

#include "base/array.h"
#include "base/err_system.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* An errno without a row has this code plus its number. */
#define SYSTEM_BASE 0x10000
#define ERRNO_MAX   4095

static const struct {
    const char *name;
    const char *text;
    int grpc;
} rows[ERR_COUNT_] = {
    [0] = {"OK", "", 0},
#define X(err_name_, grpc_, text_) [err_name_##_] = {#err_name_, text_, grpc_},
#include "base/err_table.h"
#undef X
};

/* An err that was never made by this program reads as an unknown error, not as foreign memory. */
static bool is_known(err e)
{
    return e.code >= 0 && e.code < ERR_COUNT_;
}

bool err_is_system(err e)
{
    return e.code > SYSTEM_BASE && e.code <= SYSTEM_BASE + ERRNO_MAX;
}

const char *err_text(err e)
{
    if (err_is_system(e))
        return strerror(e.code - SYSTEM_BASE);
    return is_known(e) ? rows[e.code].text : "unknown error";
}

const char *err_name(err e)
{
    return is_known(e) ? rows[e.code].name : err_is_system(e) ? "ERR_SYSTEM" : "ERR_?";
}

int err_grpc_code(err e)
{
    return is_known(e) ? rows[e.code].grpc : err_is_system(e) ? rows[ERR_IO_].grpc : 2;
}

err err_from_errno(int number)
{
    switch (number) {
    case ENOSPC:
    case EDQUOT:
        return ERR_DISK_FULL;
    case EACCES:
    case EPERM:
        return ERR_ACCESS;
    case EROFS:
        return ERR_READ_ONLY;
    case ENOENT:
        return ERR_NOT_FOUND;
    case EIO:
    case ENODATA: /* the block layer's error for a bad medium */
    case EILSEQ:  /* and for a failed check of integrity */
    case EBADMSG: /* ext4's and XFS's for a bad checksum */
    case EUCLEAN: /* and for bad metadata */
        return ERR_IO;
    default:
        return number > 0 && number <= ERRNO_MAX ? (err){SYSTEM_BASE + number} : ERR_IO;
    }
}

bool err_may_pass(err e)
{
    static const int of_path[] = {ENOTDIR, EISDIR, ELOOP, ENAMETOOLONG};
    for (size_t i = 0; i < COUNT(of_path); i++)
        if (err_is(e, err_from_errno(of_path[i])))
            return false;
    return err_is_system(e) || err_is(e, ERR_DISK_FULL) || err_is(e, ERR_ACCESS) ||
           err_is(e, ERR_READ_ONLY);
}

bool err_lacks_descriptor(err e)
{
    return err_is(e, err_from_errno(EMFILE)) || err_is(e, err_from_errno(ENFILE));
}

void err_exit_if(int number, const char *what)
{
    if (!number)
        return;
    (void)fprintf(stderr, "cannot %s: %s\n", what, strerror(number));
    _exit(1);
}
