#include "etcd/force_traces.h"

#include "datadir/kept_folders.h"
#include "offline/salvage.h"
#include "offline/set_aside.h"
#include "recover/programs.h"

#include <stdio.h>

/* The backups may have been lost with the site, and must not hold the recovery up. */
#define BACKUPS_SILENCE_MS 5000

void force_trace_note(struct force_trace *self, int64_t revision, const char *place)
{
    if (revision > self->revision)
        *self = (struct force_trace){revision, place};
}

void force_trace_backups(struct force_trace *self, struct arena *arena)
{
    const struct program_answer answer = programs_ask_backups(NULL, BACKUPS_SILENCE_MS, arena);
    const Recoverpb__Facts *facts = answer.facts;
    for (size_t i = 0; i < facts->n_sources; i++)
        force_trace_note(self, facts->sources[i]->revision, facts->sources[i]->place);
    force_trace_note(self, facts->highest_revision, "The archive");
    for (size_t i = 0; i < answer.n_remarks; i++)
        if (!bytes_has_prefix(bytes_str(answer.remarks[i]), BYTES_LIT("Warning")))
            (void)fprintf(stderr, "Warning: etcd-backup says: %s\n", answer.remarks[i]);
    if (answer.is_installed && !answer.has_ended)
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
