/* Makes an ordinary snapshot out of an archive, and says what a restore from it will lack. */
#include "backup/backup.h"
#include "backup/days.h"
#include "backup/moment.h"
#include "base/units.h"
#include "pitr/snapshot_maker.h"
#include "state/default_bump.h"

#include <inttypes.h>

#define O struct snapshot_options
const struct flag snapshot_flags[] = {
    INT_FLAG(O, revision, "rev", "0", "revision to restore; 0 means the newest"),
    STRING_FLAG(O, time, "time", MOMENT_LATEST,
                "point in time to restore, such as 2026-03-01T14:30:00Z or '10m ago'"),
    INT_FLAG(O, timeline, "timeline", "0", "timeline to restore, if several could be meant"),
    STRING_FLAG(O, lease_ttl, "unknown-lease-ttl", "1m", "TTL of leases whose own is not known"),
    BOOL_FLAG(O, old_users, "old-users",
              "take users and roles from the base before that moment, also if they have changed"),
    BOOL_FLAG(O, new_users, "new-users",
              "take users and roles from the next base, if they have changed"),
    {0},
};
#undef O

static void report_lacks(struct snapshot_maker *self)
{
    const struct archive_image *image = &self->image;
    const char *base_time = open_archive_time(&self->source, image->base.name.time_ms);
    uint64_t base_auth = image->base.head.position.auth;
    bool has_old_users = image->auth > base_auth && !image->users.name.timeline;
    uint64_t unknown_leases = archive_image_unknown_leases(image);
    (void)printf("A restore will lack:\n- the history before revision %" PRId64 ", and alarms\n",
                 image->goal);
    (void)printf("- leases without keys, except some from before %s\n", base_time);
    if (unknown_leases)
        (void)printf("- the TTL of %" PRIu64 " leases, which get %" PRId64 " seconds instead\n",
                     unknown_leases, self->unknown_ttl_s);
    if (base_auth == 0)
        (void)printf(
            "- any changes of users and roles after %s; this server does not tell of "
            "them\n",
            base_time);
    else if (has_old_users)
        (void)printf("- the changes of users and roles that were made after %s\n", base_time);
    if (has_old_users && archive_auth_is_on(image->auth) && !archive_auth_is_on(base_auth))
        (void)puts(
            "- authentication, which was turned on after the base: turn it on before clients "
            "connect");
    if (image->misfit_revision)
        (void)printf("- at least one change before revision %" PRId64
                     ", which the server's watch has left out\n",
                     image->misfit_revision);
}

static void announce(struct snapshot_maker *self)
{
    const struct archive_image *image = &self->image;
    int64_t saved = archive_image_last_change(image);
    int64_t highest = archive_catalog_highest(&self->source.catalog);
    (void)printf("Snapshot saved at %s\n", self->output.path);
    (void)printf("Timeline %" PRIu32 ", revision %" PRId64 ": %" PRIu64 " keys and %zu leases\n",
                 self->goal.timeline->number, image->goal, image->key_count, image->leases.count);
    if (image->users.name.timeline)
        (void)printf("Users and roles had changed, so they are those of the next base, of %s\n",
                     open_archive_time(&self->source, image->users.name.time_ms));
    report_lacks(self);
    /* Clients may also have seen revisions that never reached the archive. */
    if (highest - saved >= DEFAULT_BUMP / 2)
        (void)printf(
            "Clients have seen much higher revisions, so restore with a new token and "
            "--bump-revision %" PRIu64 " --mark-compacted\n",
            default_bump_passing(saved, highest));
}

int backup_run_snapshot(struct ctl *ctl, const void *options_ptr, struct strings args)
{
    const struct snapshot_options *options = options_ptr;
    uint64_t ttl_ms;
    if (args.count != 2)
        return ctl_fail(CTL_BAD_ARGS, "snapshot expects two arguments <archive> <filename>");
    if (options->revision && strcmp(options->time, MOMENT_LATEST) != 0)
        return ctl_fail(CTL_BAD_ARGS, "--rev and --time exclude each other");
    if (options->old_users && options->new_users)
        return ctl_fail(CTL_BAD_ARGS, "--old-users and --new-users exclude each other");
    if (days_or_duration("--unknown-lease-ttl", options->lease_ttl, MS_PER_S, &ttl_ms))
        return CTL_BAD_ARGS;
    struct archive_horizon horizon = {options->revision ? options->revision : INT64_MAX,
                                      UINT64_MAX};
    if (strcmp(options->time, MOMENT_LATEST) != 0 &&
        moment_of_flag("--time", options->time, &horizon.time_ms))
        return CTL_BAD_ARGS;
    struct snapshot_maker self = {.goal.until_ms = horizon.time_ms,
                                  .unknown_ttl_s = (int64_t)(ttl_ms / MS_PER_S),
                                  .keeps_old_users = options->old_users,
                                  .takes_new_users = options->new_users};
    int code = open_archive_init(&self.source, ctl, args.items[0], horizon);
    if (!code)
        code =
            snapshot_goal_choose(&self.goal, &self.source,
                                 &(struct snapshot_request){options->revision, options->timeline});
    if (!code)
        code = snapshot_maker_run(&self, args.items[1], announce);
    open_archive_done(&self.source);
    return code;
}
