#include "pitr/snapshot_users.h"

#include "tool/progress.h"

#include <sys/param.h>

/* The archiver stores its answer with the next object, one interval of a second later. An object
 * that comes much later says nothing about the goal. */
#define NEXT_OBJECT_MS 3000

/* The object with the goal's revision, and those before and after it. */
struct neighbours {
    struct archive_name previous, own, next;
};

static struct neighbours find_neighbours(const struct archive_names *changes, int64_t goal)
{
    struct neighbours found = {0};
    for (size_t i = 0; i < changes->count && !found.next.timeline; i++) {
        const struct archive_name *name = &changes->items[i];
        if (name->id == ARCHIVE_ID_LAST_SIGHT)
            continue;
        if (name->last < goal)
            found.previous = *name;
        else if (!found.own.timeline && name->after < goal)
            found.own = *name;
        else if (name->after >= MAX(found.own.last, goal))
            found.next = *name;
    }
    return found;
}

/* 0 if there is no such object, or it cannot be read. */
static uint64_t auth_of(struct snapshot_maker *self, const struct archive_name *name)
{
    struct archive_head head;
    return name->timeline && err_ok(archive_get_head(&self->source.archive, name, &head))
               ? head.position.auth
               : 0;
}

/* The cluster's `auth` at the goal lay between these two. */
struct auth_bounds {
    uint64_t least, most;
};

static struct auth_bounds auth_at_goal(struct snapshot_maker *self)
{
    const struct archive_image *image = &self->image;
    struct neighbours found = {0};
    if (self->goal.revision > image->base_revision)
        found = find_neighbours(&self->goal.timeline->changes, self->goal.revision);
    struct auth_bounds bounds = {image->auth, image->auth};
    /* The archiver may have asked after the goal, if that lies inside its object. */
    uint64_t base_auth = image->base.head.position.auth;
    if (image->auth > base_auth &&
        (self->is_goal_a_revision || found.own.time_ms > self->goal.until_ms))
        bounds.least = auth_of(self, &found.previous);
    const struct archive_name *next = &found.next;
    bool is_note = next->after == next->last;
    if (next->time_ms > found.own.time_ms + NEXT_OBJECT_MS ||
        (is_note && next->time_ms > self->goal.until_ms))
        return bounds;
    uint64_t next_auth = auth_of(self, next);
    bounds.most = MAX(bounds.most, next_auth);
    if (is_note && !self->is_goal_a_revision)
        bounds.least = MAX(bounds.least, next_auth);
    return bounds;
}

/* Fails: ERR_NOT_FOUND if there is no such base that is intact; as archive_base_fetch. */
static err fetch_users(struct snapshot_maker *self, uint64_t auth)
{
    struct archive *archive = &self->source.archive;
    const struct archive_names *bases = &self->goal.timeline->bases;
    for (const struct archive_name *base = bases->items; base < bases->items + bases->count;
         base++) {
        struct archive_head head;
        if (base->last < self->image.base.name.last)
            continue;
        err e = archive_get_head(archive, base, &head);
        if (err_ok(e) && head.position.auth < auth)
            continue;
        if (err_ok(e) && archive_auth_is_on(auth) && !archive_auth_is_on(head.position.auth))
            break; /* the restored cluster would be open to everybody */
        if (err_ok(e))
            e = archive_base_fetch(&self->image.users, archive, base, self->output.folder);
        if (!archive_is_unusable(e))
            return e;
        archive_base_done(&self->image.users);
    }
    return ERR_NOT_FOUND;
}

int snapshot_users_choose(struct snapshot_maker *self)
{
    struct archive_image *image = &self->image;
    uint64_t base_auth = image->base.head.position.auth, recorded = image->auth;
    if (base_auth == 0) /* etcd 3.4 has no such call */
        return CTL_OK;
    const struct auth_bounds bounds = auth_at_goal(self);
    image->auth = bounds.most;
    if (image->auth <= base_auth || self->keeps_old_users)
        return CTL_OK;
    if (bounds.least < bounds.most && !self->takes_new_users)
        return ctl_fail(
            CTL_ERROR,
            "users or roles have changed around that moment, and the archive "
            "cannot tell whether before or after. To undo that change, add --old-users, "
            "which takes those of the base of %s. To keep it, add --new-users",
            open_archive_time(&self->source, image->base.name.time_ms));
    progress_step("Reading the users");
    /* Authentication may have been turned off just after the goal. */
    bool was_on = archive_auth_is_on(MAX(recorded, base_auth));
    err e =
        was_on && !archive_auth_is_on(image->auth) ? ERR_NOT_FOUND : fetch_users(self, image->auth);
    progress_end();
    if (!err_is(e, ERR_NOT_FOUND))
        return e.code ? ctl_fail(CTL_ERROR, "%s", self->source.archive.failure) : CTL_OK;
    return ctl_fail(CTL_ERROR,
                    "users or roles have changed between the base of %s and that moment, and no "
                    "later base has that moment's. To take those of the earlier base, add "
                    "--old-users, and repeat the changes before clients connect",
                    open_archive_time(&self->source, image->base.name.time_ms));
}
