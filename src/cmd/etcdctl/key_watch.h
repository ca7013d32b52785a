/* Reads a cluster's past changes of a range of keys, up to a given revision.
 *
 * Functions that return int return an exit code, and have said their error.
 * Thread: that of the ctl's loop.  Owns: its connection, which it opens when it first needs one. */
#pragma once

#include "client/watch.h"
#include "tool/ctl.h"

struct key_watch {
    /* The caller sets these, and leaves the rest zero. */
    struct ctl *ctl;
    ProtobufCBinaryData key, range_end;
    int64_t reached; /* all changes up to it are visited or unwanted; the caller may raise it */
    bool only_deletions, with_previous;
    void (*visit)(void *ctx, const Mvccpb__Event *event); /* also beyond the given revision */
    void *ctx;

    int64_t missed;   /* changes up to this revision may be missing; 0: none is */
    const char *mute; /* why it cannot tell of any change, for people; NULL: it can */

    struct client *client;
    struct client_watch_stream *stream;
    bool was_compacted;
    uint64_t heard_ms;
    const char *error;
};

/* A compaction is no failure, and neither is a server that does not tell where its history ends. */
int key_watch_reach(struct key_watch *self, int64_t revision);
/* Harmless on a zeroed struct. */
void key_watch_done(struct key_watch *self);
