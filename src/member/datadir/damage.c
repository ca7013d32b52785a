#include "datadir/damage.h"

#include "base/chronicle.h"
#include "base/clock.h"
#include "base/err_system.h"

#include <pthread.h>
#include <string.h>

/* Remembers logged damage, so that a client that keeps retrying does not fill the log. */
#define DAMAGES_REPORTED 64
#define DAMAGE_MS        UINT64_C(1000)

struct damages {
    pthread_mutex_t lock;
    uint64_t reported_ms; /* the last time */
    unsigned next;
    struct revlog_fault places[DAMAGES_REPORTED];
};

static bool damage_is_new(struct damages *self, const struct revlog_fault *fault, uint64_t now_ms)
{
    if (self->reported_ms && now_ms - self->reported_ms < DAMAGE_MS)
        return false;
    for (unsigned i = 0; i < DAMAGES_REPORTED && i < self->next; i++)
        if (self->places[i].seq == fault->seq && self->places[i].offset == fault->offset &&
            strcmp(self->places[i].file, fault->file) == 0)
            return false;
    self->places[self->next++ % DAMAGES_REPORTED] = *fault;
    self->reported_ms = now_ms;
    return true;
}

const char *damage_way_out(const char *file, err e)
{
    const char *suffix = file ? strrchr(file, '.') : NULL;
    if (err_is(e, ERR_DISK_FULL))
        return "free disk space, and start this member";
    if (err_may_pass(e))
        return "check the mount, its permissions, the memory and dmesg, and start this member";
    if (!err_is(e, ERR_CORRUPT))
        return "repair the disk and start this member; if it refuses to start, replace it";
    if (suffix && strcmp(suffix, ".row") == 0)
        return "check the disk; unless a repair follows, restart this member, which rebuilds the "
               "file";
    return "check the disk; unless a repair follows, replace this member; if it is the only one, "
           "restore a backup";
}

void damage_log(const struct revlog_fault *fault)
{
    static struct damages damages = {.lock = PTHREAD_MUTEX_INITIALIZER};
    pthread_mutex_lock(&damages.lock);
    bool is_new = damage_is_new(&damages, fault, clock_mono_ms());
    pthread_mutex_unlock(&damages.lock);
    if (is_new)
        CHRONICLE(CHRONICLE_REPAIR, LOG_ERROR,
                  "bad bytes in the store: a file is corrupt; this member is not ready until it is "
                  "repaired",
                  LOG_STR("file", fault->file), LOG_UINT("offset", fault->offset),
                  LOG_UINT("change", fault->seq),
                  LOG_STR("way-out", damage_way_out(fault->file, ERR_CORRUPT)),
                  LOG_PROBLEM("damaged"));
}
