#include "nightly/continuity.h"

#include "offline/snapshot_lineage.h"

#include <sys/xattr.h>

#define NOTE_COPY      "user.coracle.copy"
#define NOTE_BYTES_MAX 1024

void continuity_note_copy(const char *path, const char *copy)
{
    (void)lsetxattr(path, NOTE_COPY, copy, strlen(copy), 0);
}

static const char *noted_copy(const char *path, struct arena *arena)
{
    char text[NOTE_BYTES_MAX];
    ssize_t len = lgetxattr(path, NOTE_COPY, text, sizeof text);
    return len > 0 ? arena_copy_str(arena, bytes_of(text, (size_t)len)) : "";
}

struct continuity continuity_check(const char *earlier_path, const char *later_path,
                                   struct arena *arena)
{
    struct continuity found = {.has_earlier = true,
                               .doubt =
                                   snapshot_lineage_other_history(earlier_path, later_path, arena)};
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
    found.copy = noted_copy(earlier_path, arena);
    memcpy(found.digest, (const uint8_t *)earlier.map + earlier.bytes, sizeof found.digest);
    return found;
}
