/* The disks under the data and the log. */
#include "doctor/check_internal.h"

#include "base/array.h"
#include "base/size.h"
#include "storage/disk_need.h"

#include <inttypes.h>
#include <linux/magic.h>

/* Fewer slow syncs than this are chance, however few syncs there were. */
#define SLOW_SYNCS_MIN 3

#define IN_MEMORY "so a restart of the host loses it"
#define REMOTE    "where syncs are slow and locks unreliable"

static const struct {
    uint32_t type;
    const char *name, *harm;
} unfit[] = {
    {TMPFS_MAGIC, "tmpfs", IN_MEMORY},
    {RAMFS_MAGIC, "ramfs", IN_MEMORY},
    {NFS_SUPER_MAGIC, "NFS", REMOTE},
    {0xff534d42, "CIFS", REMOTE}, /* older kernel headers lack the names of these two */
    {0xfe534d42, "SMB", REMOTE},
};

static const char *size_of(const struct review *self, uint64_t bytes)
{
    char text[SIZE_TEXT_MAX];
    size_text(bytes, text);
    return TEXT(self, "%s", text);
}

static void check_file_system(const struct review *self, const Doctorpb__Chart *report,
                              const Doctorpb__Disk *disk)
{
    for (size_t i = 0; i < COUNT(unfit); i++)
        if (disk->type == unfit[i].type)
            review_say(self, FINDING_WARN, "file-system", report->name,
                       TEXT(self, "--%s is on %s, %s", disk->flag, unfit[i].name, unfit[i].harm),
                       "Move it to a local disk.");
    bool has_store = strcmp(disk->flag, "data-dir") == 0 && report->used_bytes >= 0;
    bool may_grow = has_store && report->quota_bytes > report->used_bytes;
    uint64_t growth = may_grow ? (uint64_t)(report->quota_bytes - report->used_bytes) : 0;
    const char *has =
        TEXT(self, "the disk of --%s has %s free", disk->flag, size_of(self, disk->free_bytes));
    if (disk->free_bytes < storage_disk_reserve(0) / 2) /* the reserve is there to be used */
        review_say(self, FINDING_FAIL, "disk-room", report->name, has, "Free some space.");
    else if (disk->free_bytes < growth)
        review_say(self, FINDING_WARN, "disk-room", report->name,
                   TEXT(self, "%s, and the quota allows %s more", has, size_of(self, growth)),
                   "Enlarge the disk, or lower --quota-backend-bytes.");
    else if (has_store && disk->free_bytes < report->repair_bytes)
        review_say(self, FINDING_WARN, "disk-room", report->name,
                   TEXT(self, "%s, and a repair or a snapshot from the leader needs %s", has,
                        size_of(self, report->repair_bytes)),
                   "Free some space, or enlarge the disk.");
}

static void check_inodes(const struct review *self, const Doctorpb__Chart *report,
                         const Doctorpb__Disk *disk)
{
    bool is_short = disk->inodes && disk->free_inodes < STORAGE_RESERVE_INODES;
    if (is_short || disk->free_inodes < disk->inodes / 20)
        review_say(self, is_short ? FINDING_FAIL : FINDING_WARN, "disk-room", report->name,
                   TEXT(self, "the disk of --%s has %" PRIu64 " of %" PRIu64 " inodes free",
                        disk->flag, disk->free_inodes, disk->inodes),
                   "Find the many files with `du --inodes -x`, and move them to another disk.");
}

static void check_syncs(const struct review *self, const Doctorpb__Chart *report)
{
    const Doctorpb__Syncs *syncs = report->syncs;
    if (syncs->slow_count >= SLOW_SYNCS_MIN && syncs->slow_count > syncs->count / 100)
        review_say(self, FINDING_WARN, "slow-disk", report->name,
                   TEXT(self, "%" PRIu64 " of %" PRIu64 " syncs took over %" PRIu32 " ms%s",
                        syncs->slow_count, syncs->count, syncs->slow_ms,
                        report_runs(report) ? " since it started" : ""),
                   "Move other work off the disk, or give the WAL its own SSD.");
}

static void say_unreported(const struct review *self, const char *names)
{
    review_say(self, FINDING_UNKNOWN, "disk-room", names, "no report on the disk",
               review_next_step(self, names));
}

const char *check_disk(const struct review *self)
{
    const struct host_facts *host = self->host;
    const char *names = NULL, *unknown = NULL;
    if (host)
        check_owner(self);
    if (host && !host->blocked_path && host->untried_disk)
        review_say(self, FINDING_UNKNOWN, "slow-disk", host->name,
                   TEXT(self, "syncs are not timed: %s", host->untried_disk), NULL);
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        for (size_t d = 0; d < report->n_disks; d++) {
            check_file_system(self, report, report->disks[d]);
            check_inodes(self, report, report->disks[d]);
        }
        if (report->syncs)
            check_syncs(self, report);
        if (report->n_disks && report->syncs)
            names = check_list(self, names, report->name);
        else if (report->kind == DOCTORPB__KIND__MEMBER && review_is_own_host(self, report->name))
            say_unreported(self, report->name);
        else if (report->kind == DOCTORPB__KIND__MEMBER)
            unknown = check_list(self, unknown, report->name);
    }
    if (unknown)
        say_unreported(self, unknown);
    return names ? TEXT(self, "fast, and with room for the quota, on %s", names) : NULL;
}
