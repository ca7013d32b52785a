#include "pitr/snapshot_users.h"

#include "tool/progress.h"

#include <sys/param.h>

/* While no key changes, an archiver asks in every tenth interval of a second. It stores the answer
 * in the interval after that. */
constexpr uint64_t NOTICE_MS_MAX = 15'000;

/* For a revision, this is when the last change of its object arrived. */
static uint64_t time_of_goal(const struct snapshot_maker *self)
{
    const struct archive_names *changes = &self->goal.timeline->changes;
    if (self->goal.until_ms != UINT64_MAX)
        return self->goal.until_ms;
    for (const struct archive_name *name = changes->items; name < changes->items + changes->count;
         name++)
        if (name->after < self->goal.revision && name->last >= self->goal.revision)
            return MAX(name->time_ms, self->image.base.name.time_ms);
    return self->image.base.name.time_ms;
}

/* Raises image.auth to the newest answer that may tell of a change before the goal.
 * The restore needs no later object, so it passes one that is unusable, or whose key it lacks.
 * Fails: as archive_get_head. */
static err add_late_answers(struct snapshot_maker *self)
{
    const struct archive_names *changes = &self->goal.timeline->changes;
    uint64_t until_ms = time_of_goal(self) + NOTICE_MS_MAX;
    size_t end = 0;
    while (end < changes->count && (changes->items[end].last < self->goal.revision ||
                                    changes->items[end].time_ms <= until_ms))
        end++;
    while (end > 0 && changes->items[--end].last >= self->goal.revision) {
        struct archive_head head;
        if (changes->items[end].id == ARCHIVE_ID_LAST_SIGHT)
            continue;
        err e = archive_get_head(&self->source.archive, &changes->items[end], &head);
        if (err_ok(e))
            self->image.auth = MAX(self->image.auth, head.position.auth);
        if (!archive_is_unusable(e) && !err_is(e, ERR_ACCESS))
            return e;
    }
    return OK;
}

/* Finds the first later base whose `auth` is at least `recorded`, and above that of the goal's
 * base. Only fetches it if the operator wants its users.
 * Fails: ERR_NOT_FOUND if there is no such base that is intact; as archive_base_fetch. */
static err find_next_users(struct snapshot_maker *self, uint64_t recorded, uint64_t *ret_time_ms)
{
    struct archive *archive = &self->source.archive;
    const struct archive_names *bases = &self->goal.timeline->bases;
    uint64_t base_auth = self->image.base.head.position.auth;
    for (const struct archive_name *base = bases->items; base < bases->items + bases->count;
         base++) {
        struct archive_head head;
        if (base->last < self->image.base.name.last)
            continue;
        err e = archive_get_head(archive, base, &head);
        if (err_ok(e) && (head.position.auth <= base_auth || head.position.auth < recorded))
            continue;
        if (err_ok(e) && archive_auth_is_on(recorded) && !archive_auth_is_on(head.position.auth))
            break; /* the restored cluster would be open to everybody */
        if (err_ok(e) && self->takes_new_users)
            e = archive_base_fetch(&self->image.users, archive, base, self->output.folder);
        *ret_time_ms = base->time_ms;
        if (!archive_is_unusable(e))
            return e;
        archive_base_done(&self->image.users);
    }
    return ERR_NOT_FOUND;
}

int snapshot_users_choose(struct snapshot_maker *self)
{
    struct archive_image *image = &self->image;
    uint64_t base_auth = image->base.head.position.auth, recorded = MAX(image->auth, base_auth);
    if (base_auth == 0) /* etcd 3.4 has no such call */
        return CTL_OK;
    if (add_late_answers(self).code)
        return ctl_fail(CTL_ERROR, "%s", self->source.archive.failure);
    if (image->auth <= base_auth || self->keeps_old_users)
        return CTL_OK;
    uint64_t next_ms = 0;
    progress_step("Reading the users");
    err e = find_next_users(self, recorded, &next_ms);
    progress_end();
    const char *base_time = open_archive_time(&self->source, image->base.name.time_ms);
    if (err_is(e, ERR_NOT_FOUND))
        return ctl_fail(CTL_ERROR,
                        "users or roles have changed since the base of %s, and no later base has "
                        "that moment's. To take those of the earlier base, add --old-users, and "
                        "repeat the changes before clients connect",
                        base_time);
    if (e.code)
        return ctl_fail(CTL_ERROR, "%s", self->source.archive.failure);
    if (self->takes_new_users)
        return CTL_OK;
    return ctl_fail(CTL_ERROR,
                    "users or roles have changed around that moment, and the archive cannot tell "
                    "whether before or after. Add --old-users for those of %s, or --new-users for "
                    "those of %s",
                    base_time, open_archive_time(&self->source, next_ms));
}
