#include "etcd/force_traces.h"

#include "base/number.h"
#include "datadir/kept_folders.h"
#include "io/child_output.h"
#include "offline/salvage.h"
#include "offline/set_aside.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* The backups may have been lost with the site, and must not hold the recovery up. */
#define BACKUPS_SILENCE_MS 5000

void force_trace_note(struct force_trace *self, int64_t revision, const char *place)
{
    if (revision > self->revision)
        *self = (struct force_trace){revision, place};
}

/* NULL if etcd-backup is not installed beside this program. */
static char *ask_backups(struct arena *arena, bool *ret_has_ended)
{
    char own[PATH_MAX] = "";
    const char *slash =
        readlink("/proc/self/exe", own, sizeof(own) - 1) > 0 ? strrchr(own, '/') : NULL;
    if (!slash)
        return NULL;
    char *argv[] = {arena_printf(arena, "%.*s/etcd-backup", (int)(slash - own), own),
                    arena_printf(arena, "highest"), NULL};
    const char *text = io_child_output(argv, environ, BACKUPS_SILENCE_MS, arena, ret_has_ended);
    return text ? arena_copy_str(arena, bytes_str(text)) : NULL;
}

void force_trace_backups(struct force_trace *self, struct arena *arena)
{
    bool has_ended = true;
    for (char *rest = ask_backups(arena, &has_ended); rest && *rest;) {
        const char *line = strsep(&rest, "\n");
        struct bytes text = bytes_str(line);
        uint64_t revision;
        if (number_take(&text, 10, INT64_MAX, &revision) && bytes_has_prefix(text, BYTES_LIT("\t")))
            force_trace_note(self, (int64_t)revision, (const char *)text.data + 1);
        else
            (void)fprintf(stderr, "Warning: %s\n", line);
    }
    if (!has_ended)
        (void)fputs("Warning: the backups do not answer, so they may hold higher revisions.\n",
                    stderr);
}

void force_trace_folders(struct force_trace *self, const char *data_dir, struct arena *arena)
{
    const struct kept_folders kept = kept_folders_find(data_dir, arena);
    for (size_t i = 0; i < kept.count; i++) {
        const struct salvage_options folder = {kept.paths[i],
                                               set_aside_log_copy(kept.paths[i], arena)};
        force_trace_note(self, salvage_glance(&folder, arena).revision, kept.paths[i]);
    }
}
