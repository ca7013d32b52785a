#include "backup/succession.h"

#include "offline/snapshot_lineage.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/xattr.h>

#define NOTE_HISTORY   "user.coracle.history"
#define NOTE_COPY      "user.coracle.copy"
#define NOTE_BYTES_MAX 1024

void succession_note_history(const char *path, uint64_t history_id)
{
    char text[2 * sizeof history_id + 1];
    (void)snprintf(text, sizeof text, "%016" PRIx64, history_id);
    if (history_id)
        (void)lsetxattr(path, NOTE_HISTORY, text, strlen(text), 0);
}

void succession_note_copy(const char *path, const char *copy)
{
    (void)lsetxattr(path, NOTE_COPY, copy, strlen(copy), 0);
}

static const char *read_note(const char *path, const char *name, struct arena *arena)
{
    char text[NOTE_BYTES_MAX];
    ssize_t len = lgetxattr(path, name, text, sizeof text);
    return len > 0 ? arena_copy_str(arena, bytes_of(text, (size_t)len)) : "";
}

/* Equal IDs prove nothing, because members whose disks were rolled back keep their ID. */
static const char *doubt_of_ids(const char *earlier_path, const char *later_path,
                                struct arena *arena)
{
    const char *from = read_note(earlier_path, NOTE_HISTORY, arena);
    const char *to = read_note(later_path, NOTE_HISTORY, arena);
    return *from && *to && strcmp(from, to) != 0
               ? arena_printf(arena, "the history ID has changed from %s to %s", from, to)
               : NULL;
}

struct succession succession_judge(const char *earlier_path, const char *later_path,
                                   struct arena *arena)
{
    struct succession found = {.has_earlier = true,
                               .doubt = doubt_of_ids(earlier_path, later_path, arena)};
    if (found.doubt)
        return found;
    AUTO(snapshot_file_close) struct snapshot_file earlier = {0};
    AUTO(snapshot_file_close) struct snapshot_file later = {0};
    const char *reason = "the earlier one is damaged";
    if (!err_ok(snapshot_file_open(&earlier, earlier_path, arena, &reason)) ||
        !err_ok(snapshot_file_open(&later, later_path, arena, &reason)) || !earlier.has_digest ||
        !err_ok(snapshot_file_revision(&earlier, &found.revision)))
        found.doubt = arena_printf(arena, "they cannot be compared: %s", reason);
    else
        found.doubt = snapshot_lineage_break(&earlier, &later);
    if (found.doubt)
        return found;
    found.continues = true;
    found.copy = read_note(earlier_path, NOTE_COPY, arena);
    memcpy(found.digest, (const uint8_t *)earlier.map + earlier.bytes, sizeof found.digest);
    return found;
}
