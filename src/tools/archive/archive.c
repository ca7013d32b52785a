/* A put in a folder reads the root record before and after. A mount may vanish in between. The
 * object is then written again. */
#include "archive/archive.h"

#include "base/check.h"
#include "base/clock.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define STEMS_REVISION_MAX (INT64_MAX / 100) /* so that no stride overflows */

/* These are never deleted, so if they were encrypted, their key could never be retired. */
static bool is_public(const char *name)
{
    return fnmatch("root/*", name, FNM_PATHNAME) == 0 ||
           fnmatch(ARCHIVE_TIMELINES "/*/start", name, FNM_PATHNAME) == 0;
}

void archive_init(struct archive *self, const char *place, const struct objects_settings *settings)
{
    struct objects_settings own = *settings;
    own.is_public = is_public;
    own.streams_listings = true;
    own.plain_magic = ARCHIVE_MAGIC;
    *self = (struct archive){.objects = objects_new(place, &own), .readers = 1};
}

void archive_done(struct archive *self)
{
    objects_free(TAKE(self->objects));
}

err archive_fail(struct archive *self, err e, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(self->failure, sizeof(self->failure), format, args);
    va_end(args);
    return e;
}

err archive_blame(struct archive *self, err e, const struct archive_name *name, const char *why)
{
    char text[ARCHIVE_NAME_BYTES];
    return archive_fail(self, e, "%s/%s %s", objects_place(self->objects),
                        archive_name_text(name, text), why);
}

bool archive_is_unusable(err e)
{
    return err_is(e, ERR_NOT_FOUND) || err_is(e, ERR_CORRUPT) || err_is(e, ERR_MISMATCH) ||
           err_is(e, ERR_UNSUPPORTED);
}

err archive_from_objects(struct archive *self, err e)
{
    return e.code ? archive_fail(self, e, "%s", objects_failure(self->objects)) : OK;
}

err archive_open(struct archive *self)
{
    return archive_from_objects(self, objects_open(self->objects));
}

/* ── Single objects ─────────────────────────────────────────────────────────────────────────── */

/* A bucket cannot be unmounted, so a root record that it lacks has expired by a lifecycle rule.
 * Binds the handle to a later version, or else writes the ID again. The pruner adds its row. */
static err replace_expired_root(struct archive *self, struct archive_name *name)
{
    uint8_t id[sizeof(uint64_t)];
    char text[ARCHIVE_NAME_BYTES];
    AUTO(archive_names_done) struct archive_names versions = {0};
    AUTO(buf_done) struct buf object = {0};
    TRY(archive_list(self, 0, ARCHIVE_ROOT, &versions));
    if (versions.count) {
        name->number = self->identity.version = versions.items[versions.count - 1].number;
        return OK;
    }
    bytes_put_le64(id, self->identity.id);
    archive_object_encode(name, &(struct archive_head){0}, bytes_of(id, sizeof(id)), &object);
    err e = objects_put(self->objects, archive_name_text(name, text), buf_bytes(&object));
    return err_is(e, ERR_EXISTS) ? OK : archive_from_objects(self, e);
}

err archive_confirm(struct archive *self)
{
    struct archive_name name = {.kind = ARCHIVE_ROOT, .number = self->identity.version};
    struct archive_head head;
    AUTO(buf_done) struct buf content = {0};
    if (!self->identity.id)
        return OK;
    err e = archive_get(self, &name, &content, &head);
    if (err_is(e, ERR_NOT_FOUND) && objects_place_is_url(objects_place(self->objects))) {
        TRY(replace_expired_root(self, &name));
        e = archive_get(self, &name, &content, &head);
    }
    if (err_is(e, ERR_NOT_FOUND))
        return archive_blame(self, ERR_UNREACHABLE, &name,
                             "has vanished: mount the archive again, or restart the archiver to "
                             "use what is there now");
    if (e.code)
        return archive_is_unusable(e) ? ERR_UNREACHABLE : e;
    if (content.len < sizeof(uint64_t) || bytes_get_le64(content.data) != self->identity.id)
        return archive_blame(self, ERR_UNREACHABLE, &name,
                             "belongs to another archive than at the archiver's start: restart the "
                             "archiver to use it");
    return OK;
}

/* True also after a failure, which the caller's next listing reports. */
static bool is_listed(struct archive *self, const struct archive_name *name)
{
    AUTO(archive_names_done) struct archive_names names = {0};
    err e = name->kind == ARCHIVE_START
                ? archive_timelines(self, &names)
                : archive_list_from(self, name->timeline, name->kind, name->last, &names);
    for (size_t i = 0; i < names.count; i++)
        if (names.items[i].timeline == name->timeline && names.items[i].id == name->id &&
            names.items[i].number == name->number)
            return true;
    return !err_ok(e);
}

/* An archiver that missed one of these in its next listing would write another. */
static void await_listed(struct archive *self, const struct archive_name *name)
{
    if (!objects_place_is_url(objects_place(self->objects)) ||
        (name->kind != ARCHIVE_ROOT && name->kind != ARCHIVE_START && name->kind != ARCHIVE_BASE))
        return;
    uint64_t since_ms = clock_mono_ms();
    while (!is_listed(self, name) && objects_await_listing(self->objects, since_ms)) {
    }
}

err archive_put(struct archive *self, const struct archive_name *name, struct bytes object)
{
    char text[ARCHIVE_NAME_BYTES];
    TRY(archive_confirm(self));
    err e = objects_put(self->objects, archive_name_text(name, text), object);
    if (err_ok(e) && name->kind == ARCHIVE_ROOT && name->number == 1)
        objects_probe_conditions(self->objects, text, object);
    if (err_ok(e) || err_is(e, ERR_EXISTS))
        await_listed(self, name);
    if (!err_is(e, ERR_EXISTS) || name->kind == ARCHIVE_START || name->kind == ARCHIVE_ROOT)
        TRY(archive_from_objects(self, e));
    /* A folder may have been unmounted just before the put. */
    return objects_place_is_url(objects_place(self->objects)) ? OK : archive_confirm(self);
}

err archive_get(struct archive *self, const struct archive_name *name, struct buf *content,
                struct archive_head *ret_head)
{
    char text[ARCHIVE_NAME_BYTES];
    const char *why;
    AUTO(buf_done) struct buf object = {.limit = ARCHIVE_OBJECT_BYTES_MAX};
    err e = objects_get_all(self->objects, archive_name_text(name, text), &object);
    if (err_is(e, ERR_LIMIT))
        return archive_blame(self, ERR_MISMATCH, name, "is too large for an object of an archive");
    TRY(archive_from_objects(self, e));
    e = archive_object_decode(name, buf_bytes(&object), content, ret_head, &why);
    return e.code ? archive_blame(self, e, name, why) : OK;
}

err archive_get_head(struct archive *self, const struct archive_name *name,
                     struct archive_head *ret_head)
{
    AUTO(buf_done) struct buf content = {0};
    return archive_get(self, name, &content, ret_head);
}

err archive_delete(struct archive *self, const struct archive_name *names, size_t count)
{
    const char *list[ARCHIVE_DELETIONS_MAX];
    CHECK(count <= ARCHIVE_DELETIONS_MAX);
    if (count == 0)
        return OK;
    TRY(archive_confirm(self));
    char (*texts)[ARCHIVE_NAME_BYTES] = calloc(count, sizeof(*texts));
    CHECK(texts);
    for (size_t i = 0; i < count; i++)
        list[i] = archive_name_text(&names[i], texts[i]);
    err e = objects_delete_many(self->objects, list, count);
    free(texts);
    return archive_from_objects(self, e);
}

/* ── Listings ───────────────────────────────────────────────────────────────────────────────── */

struct walk {
    struct archive *archive;
    const char *folder;
    uint32_t timeline;
    enum archive_kind kind; /* ARCHIVE_START: the walk is over the timelines */
    err (*visit)(void *ctx, const struct archive_name *name);
    void *ctx;
    err visited;     /* the last visit's result */
    int stem_digits; /* of changes: only names that share so many digits with `from` */
};

static err parse_entry(const struct walk *self, const struct objects_entry *entry,
                       struct archive_name *ret_name)
{
    if (entry->is_folder != (self->kind == ARCHIVE_START))
        return ERR_SYNTAX;
    if (self->kind != ARCHIVE_START)
        return archive_name_parse(self->timeline, self->kind, entry->name, ret_name);
    *ret_name = (struct archive_name){.kind = ARCHIVE_START};
    return archive_name_parse_timeline(entry->name, &ret_name->timeline);
}

static err visit_entry(void *ctx, const struct objects_entry *entry)
{
    struct walk *self = ctx;
    struct archive *archive = self->archive;
    struct archive_name name;
    if (err_ok(parse_entry(self, entry, &name))) {
        name.stored_s = entry->modified_s;
        name.stored_bytes = entry->size_bytes;
        self->visited = self->visit(self->ctx, &name);
    } else if (archive->on_foreign) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/%s/%s", objects_place(archive->objects),
                       self->folder, entry->name);
        archive->on_foreign(archive->ctx, path);
    }
    return self->visited;
}

static err walk_run(struct walk *self, int64_t from)
{
    struct objects *objects = self->archive->objects;
    char after[24] = "", stem[24];
    if (from > 0)
        (void)snprintf(after, sizeof(after), ARCHIVE_REVISION_FORMAT, from);
    (void)snprintf(stem, sizeof(stem), ARCHIVE_REVISION_FORMAT, from);
    stem[self->stem_digits] = '\0';
    err e = self->kind == ARCHIVE_CHANGES
                ? objects_list_sparse(objects, self->folder, stem, after, visit_entry, self)
                : objects_list(objects, self->folder, after, visit_entry, self);
    if (err_is(self->visited, ARCHIVE_ENOUGH))
        return OK;
    return self->visited.code ? self->visited : archive_from_objects(self->archive, e);
}

err archive_walk(struct archive *self, uint32_t timeline, enum archive_kind kind, int64_t from,
                 err (*visit)(void *ctx, const struct archive_name *name), void *ctx)
{
    char folder[ARCHIVE_NAME_BYTES];
    struct walk walk = {self, archive_name_folder(timeline, kind, folder), timeline, kind, visit,
                        ctx};
    return walk_run(&walk, from);
}

static int64_t next_multiple(int64_t revision, int64_t stride)
{
    return revision - revision % stride + stride;
}

/* S3 ends a listing only at the end of a prefix, so each listing covers a power of ten revisions.
 * Few listings are best, because MinIO reads all names of the folder for each. */
err archive_walk_stretch(struct archive *self, uint32_t timeline, int64_t from, int64_t until,
                         int64_t slack, err (*visit)(void *ctx, const struct archive_name *name),
                         void *ctx)
{
    char folder[ARCHIVE_NAME_BYTES];
    archive_name_folder(timeline, ARCHIVE_CHANGES, folder);
    struct walk walk = {self, folder, timeline, ARCHIVE_CHANGES, visit, ctx};
    bool has_stems = objects_place_is_url(objects_place(self->objects)) &&
                     until < STEMS_REVISION_MAX && slack < STEMS_REVISION_MAX;
    while (has_stems && from - until <= slack) {
        int64_t stride = 10;
        walk.stem_digits = ARCHIVE_REVISION_DIGITS - 1;
        for (; 10 * stride <= slack || next_multiple(from, 10 * stride) - until <= slack / 4;
             stride *= 10)
            walk.stem_digits--;
        TRY(walk_run(&walk, from));
        if (walk.visited.code)
            return OK;
        from = next_multiple(from, stride);
    }
    walk.stem_digits = 0;
    return walk_run(&walk, from);
}

static err add_name(void *names, const struct archive_name *name)
{
    archive_names_add(names, name);
    return OK;
}

/* After pages that were out of order, the second listing sorts them. */
static err collect(struct archive *self, const char *folder, uint32_t timeline,
                   enum archive_kind kind, int64_t from, struct archive_names *names)
{
    struct walk walk = {self, folder, timeline, kind, add_name, names};
    size_t count = names->count;
    err e = walk_run(&walk, from);
    if (!err_is(e, ERR_AGAIN))
        return e;
    names->count = count;
    return walk_run(&walk, from);
}

err archive_list_from(struct archive *self, uint32_t timeline, enum archive_kind kind, int64_t from,
                      struct archive_names *names)
{
    char folder[ARCHIVE_NAME_BYTES];
    return collect(self, archive_name_folder(timeline, kind, folder), timeline, kind, from, names);
}

err archive_list(struct archive *self, uint32_t timeline, enum archive_kind kind,
                 struct archive_names *names)
{
    return archive_list_from(self, timeline, kind, 0, names);
}

static int compare_timelines(const void *a, const void *b)
{
    const struct archive_name *left = a, *right = b;
    return (left->timeline > right->timeline) - (left->timeline < right->timeline);
}

static err note_entry(void *has_entry, const struct objects_entry *entry)
{
    *(bool *)has_entry = true;
    return OK;
}

err archive_timelines(struct archive *self, struct archive_names *starts)
{
    TRY(collect(self, ARCHIVE_TIMELINES, 0, ARCHIVE_START, 0, starts));
    if (starts->count == 0)
        return OK;
    /* 10000 lists before 9999. */
    qsort(starts->items, starts->count, sizeof(*starts->items), compare_timelines);

    /* A follower makes the folder before the start. If it is killed in between, or is just there
     * now, the number must stay free. */
    char folder[ARCHIVE_NAME_BYTES];
    bool has_entry = false;
    archive_name_timeline(starts->items[starts->count - 1].timeline, folder);
    err e = objects_list(self->objects, folder, "", note_entry, &has_entry);
    if (has_entry)
        return OK;
    TRY(archive_from_objects(self, e));
    starts->count--;
    return OK;
}
