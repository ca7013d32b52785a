#include "archive/replay.h"

#include "archive/read.h"

#include <inttypes.h>

/* ── Paths ──────────────────────────────────────────────────────────────────────────────────── */

struct archive_path archive_path_begin(int64_t after, int64_t goal)
{
    return (struct archive_path){.after = after, .reached = after, .goal = goal};
}

/* An object that is passed over because it begins too late is never needed: whichever object closes
 * the hole before it comes later in the order, and so reaches at least as far. */
err archive_path_offer(void *path, const struct archive_name *name)
{
    struct archive_path *self = path;
    bool is_note = name->after == name->last;
    if (self->reached >= self->goal && name->last > self->reached)
        return ARCHIVE_ENOUGH;
    if (name->after > self->reached || name->last < self->reached ||
        (name->last == self->reached && (!is_note || name->id == ARCHIVE_ID_LAST_SIGHT)))
        return OK;
    archive_names_add(&self->names, name);
    self->reached = name->last;
    return OK;
}

err archive_path_check(const struct archive_path *self, struct archive *archive)
{
    if (self->reached < self->goal)
        return archive_fail(archive, ERR_NOT_FOUND, "%s lacks the object with revision %" PRId64,
                            objects_place(archive->objects), self->reached + 1);
    return OK;
}

void archive_path_done(struct archive_path *self)
{
    archive_names_done(&self->names);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

struct replay {
    struct archive *archive;
    const struct archive_hooks *hooks;
    struct archive_parser parser;
    int64_t goal;
    uint64_t until_ms, auth;
    struct archive_position at; /* the newest revision that was read */
    bool diverged;
};

static void meet(struct replay *self, int64_t revision, uint64_t digest)
{
    if (revision != self->at.revision || digest == 0)
        return;
    self->diverged |= self->at.digest && self->at.digest != digest;
    self->at.digest = digest;
}

static bool is_wanted(const struct replay *self, int64_t revision)
{
    return revision > self->at.revision && revision <= self->goal;
}

static void on_change(void *ctx, const struct archive_change *change)
{
    struct replay *self = ctx;
    if (is_wanted(self, change->revision) && self->hooks->change)
        self->hooks->change(self->hooks->ctx, change);
}

static void on_revision(void *ctx, int64_t revision, uint64_t time_ms, uint64_t digest)
{
    struct replay *self = ctx;
    if (is_wanted(self, revision) && self->hooks->revision)
        self->hooks->revision(self->hooks->ctx, revision, time_ms, digest);
    meet(self, revision, digest);
    if (revision > self->at.revision) {
        self->at.revision = revision;
        self->at.digest = digest;
    }
}

static void on_lease(void *ctx, int64_t id, int64_t ttl_s)
{
    struct replay *self = ctx;
    if (self->hooks->lease)
        self->hooks->lease(self->hooks->ctx, id, ttl_s);
}

static err object_begin(void *ctx, const struct archive_name *name, const struct archive_head *head)
{
    struct replay *self = ctx;
    if (self->hooks->object)
        self->hooks->object(self->hooks->ctx, name, head);
    archive_parser_begin(&self->parser, name);
    self->diverged |= self->at.cluster_id && self->at.cluster_id != head->position.cluster_id;
    self->at.cluster_id = head->position.cluster_id;
    meet(self, name->after, head->digest_after);
    bool is_later_note = name->after == name->last && name->time_ms > self->until_ms;
    if (!is_later_note && head->position.auth > self->auth)
        self->auth = head->position.auth;
    return OK;
}

static err object_content(void *ctx, const struct archive_name *name, struct bytes piece)
{
    struct replay *self = ctx;
    err e = archive_parser_take(&self->parser, piece);
    return e.code ? archive_blame(self->archive, e, name, ARCHIVE_MALFORMED) : OK;
}

static err object_end(void *ctx, const struct archive_name *name, const struct archive_head *head)
{
    struct replay *self = ctx;
    if (archive_parser_end(&self->parser, head).code)
        return archive_blame(self->archive, ERR_CORRUPT, name, ARCHIVE_MALFORMED);
    if (self->diverged)
        return archive_blame(self->archive, ERR_MISMATCH, name,
                             "belongs to another history than the changes before it");
    return OK;
}

err archive_replay(struct archive *archive, const struct archive_path *path, uint64_t until_ms,
                   const struct archive_hooks *hooks, uint64_t *ret_auth)
{
    TRY(archive_path_check(path, archive));
    struct replay self = {.archive = archive,
                          .hooks = hooks,
                          .parser.hooks = {on_change, on_revision, on_lease, &self},
                          .goal = path->goal,
                          .until_ms = until_ms,
                          .at.revision = path->after};
    const struct archive_visitor visitor = {object_begin, object_content, object_end, &self};
    err e = archive_read(archive, path->names.items, path->names.count, &visitor);
    archive_parser_done(&self.parser);
    TRY(e);
    *ret_auth = self.auth;
    return OK;
}

err archive_replay_one(struct archive *archive, const struct archive_name *name,
                       const struct archive_hooks *hooks)
{
    uint64_t auth;
    AUTO(archive_path_done) struct archive_path path = archive_path_begin(name->after, name->last);
    TRY(archive_path_offer(&path, name));
    return archive_replay(archive, &path, UINT64_MAX, hooks, &auth);
}
