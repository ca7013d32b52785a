#include "archive/claim.h"

#include "base/clock.h"
#include "base/number.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>

#define FOLDER     "claims"
#define PATTERN    "+([0-9])-+([0-9a-f])-+([0-9])"
#define RENEWAL_MS 3000

static err note_claim(void *claim, const struct objects_entry *entry)
{
    struct archive_claim *self = claim;
    uint64_t number;
    if (bytes_has_prefix(bytes_str(entry->name), bytes_str(self->prefix)) &&
        err_ok(number_read_unsigned(entry->name + strlen(self->prefix), 10, &number)) &&
        number > self->number && number < UINT32_MAX) {
        self->number = number;
        self->since_ms = clock_mono_ms();
        self->is_own = false;
    }
    return OK;
}

static void write_next(struct archive_claim *self, struct archive *archive)
{
    char name[OBJECTS_NAME_BYTES_MAX];
    (void)snprintf(name, sizeof(name), FOLDER "/%s%010" PRIu64, self->prefix, ++self->number);
    err e = archive_confirm(archive);
    if (err_ok(e))
        e = objects_put(archive->objects, name, BYTES_NONE);
    self->is_own = !err_is(e, ERR_EXISTS);
    self->since_ms = clock_mono_ms();
}

bool archive_claim_take(struct archive_claim *self, struct archive *archive, uint32_t timeline,
                        uint64_t predecessor, uint64_t patience_ms)
{
    struct archive_claim fresh = {0};
    (void)snprintf(fresh.prefix, sizeof(fresh.prefix), "%04" PRIu32 "-%016" PRIx64 "-", timeline,
                   predecessor);
    if (strcmp(self->prefix, fresh.prefix) != 0)
        *self = fresh;
    if (objects_list(archive->objects, FOLDER, self->prefix, note_claim, self).code)
        return true;
    if (self->number == 0 || self->is_own || clock_mono_ms() - self->since_ms >= patience_ms)
        write_next(self, archive);
    return self->is_own;
}

void archive_claim_renew(struct archive_claim *self, struct archive *archive)
{
    if (self->is_own && clock_mono_ms() - self->since_ms >= RENEWAL_MS)
        write_next(self, archive);
}

static err delete_claim(void *objects, const struct objects_entry *entry)
{
    char name[sizeof(FOLDER "/") + OBJECTS_NAME_BYTES_MAX];
    if (entry->is_folder || fnmatch(PATTERN, entry->name, FNM_EXTMATCH) != 0)
        return OK;
    (void)snprintf(name, sizeof(name), FOLDER "/%s", entry->name);
    return objects_delete(objects, name);
}

err archive_claims_delete(struct archive *archive)
{
    TRY(archive_confirm(archive));
    return archive_from_objects(
        archive, objects_list(archive->objects, FOLDER, "", delete_claim, archive->objects));
}
