#include "archive/undone.h"

#include <sys/param.h>

/* Copied disks keep both IDs, and a restore changes at least one. */
static bool ids_differ(const struct archive_root *root, uint32_t one, uint32_t other)
{
    const struct archive_root_row *a = archive_root_row_of(root, one);
    const struct archive_root_row *b = archive_root_row_of(root, other);
    return a && b && archive_owners_differ(*a, *b);
}

struct first_write {
    uint64_t after_ms, time_ms;
};

static void note_time(void *first_write, int64_t revision, uint64_t time_ms, uint64_t digest)
{
    struct first_write *self = first_write;
    if (time_ms > self->after_ms)
        self->time_ms = MIN(self->time_ms, time_ms);
}

/* 0 if that cannot be read. A merged object's name has only the time of its last revision. */
static uint64_t first_write_ms(const struct archive_timeline *timeline, struct archive *archive,
                               uint64_t after_ms)
{
    const struct archive_names *const all[] = {&timeline->bases, &timeline->changes,
                                               &timeline->gaps};
    struct first_write first = {after_ms, UINT64_MAX};
    const struct archive_hooks hooks = {.revision = note_time, .ctx = &first};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        for (size_t j = 0; j < all[i]->count; j++)
            note_time(&first, 0, all[i]->items[j].time_ms, 0);
    for (size_t i = 0; i < timeline->merged.count; i++) {
        const struct archive_name *name = &timeline->merged.items[i];
        if (name->time_ms > after_ms)
            return archive_replay_one(archive, name, &hooks).code ? 0 : first.time_ms;
    }
    return first.time_ms;
}

static uint64_t undone_ms(const struct archive_catalog *catalog, struct archive *archive,
                          const struct archive_root *root, const struct archive_timeline *later)
{
    uint64_t found_ms = 0;
    for (const struct archive_timeline *old = catalog->timelines; old < later; old++) {
        if (!later->span_count || old->last_ms <= later->first_ms)
            continue;
        bool was_restored = archive_root_descends(root, later->number, old->number) &&
                            ids_differ(root, later->number, old->number);
        uint64_t resumed_ms = was_restored ? first_write_ms(old, archive, later->first_ms) : 0;
        if (resumed_ms <= later->last_ms)
            return 0;
        found_ms = found_ms ? MIN(found_ms, resumed_ms) : resumed_ms;
    }
    return found_ms;
}

static bool mark_undone(struct archive_catalog *catalog, struct archive *archive,
                        const struct archive_root *root)
{
    bool has_any = false;
    for (size_t i = 0; i < catalog->count; i++) {
        struct archive_timeline *timeline = &catalog->timelines[i];
        timeline->undone_ms = undone_ms(catalog, archive, root, timeline);
        has_any |= timeline->undone_ms != 0;
    }
    return has_any;
}

err archive_undone_find(struct archive_catalog *catalog, struct archive *archive,
                        const struct archive_root *root, struct archive_horizon horizon)
{
    if (!mark_undone(catalog, archive, root) || !horizon.revision)
        return OK;
    /* The names beyond the horizon may show that both timelines were written at once. */
    archive_catalog_done(catalog);
    TRY(archive_catalog_load(catalog, archive, (struct archive_horizon){0}));
    (void)mark_undone(catalog, archive, root);
    return OK;
}
