/* How far a member has come with its own replacement (replacement.h). The mark is the file
 * DATA/member/replacing, so an operator who moves `member` away starts afresh. It is replaced in
 * one step, and has seven lines. On a full disk, an empty file stands for the step `doubted`.
 *
 *     step doubted|lost|cleared|joined
 *     cluster HEX        0: not known yet
 *     old HEX            0: not known yet
 *     new HEX            0 before the step `cleared`
 *     votes 0|1          the successor is to become a voter
 *     urls URL,URL       the old member's peer URLs; may be empty before the step `cleared`
 *     peers URL,URL      where to ask, besides the settings; may be empty
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "io/file.h"
#include "state/members.h"

#define REPLACEMENT_MARK_NAME "replacing"

enum replacement_step {
    /* The member was rolled back. It catches up if its log is intact, and then removes the mark.
     * Releases up to 0.3.0 have also written it in place of the next. */
    REPLACEMENT_DOUBTED,
    REPLACEMENT_LOST,    /* the old ID must not run again; its files may still be in place */
    REPLACEMENT_CLEARED, /* they are gone; the cluster may have removed the old ID */
    REPLACEMENT_JOINED,  /* the new ID has its log, and may have used it */
    REPLACEMENT_STEPS
};

struct replacement_mark {
    enum replacement_step step;
    uint64_t cluster_id, old_id, new_id;
    bool votes;
    struct text_list urls, peers;
};

/* The text lies in the arena. */
const char *replacement_mark_format(const struct replacement_mark *self, struct arena *arena);
/* The URLs lie in the arena. Fails: ERR_CORRUPT. */
err replacement_mark_parse(struct bytes text, struct arena *arena,
                           struct replacement_mark *ret_mark);

/* Fails: ERR_NOT_FOUND if there is none; ERR_CORRUPT; errors of files. */
err replacement_mark_read(const struct io_fs *fs, const char *data_dir, struct arena *arena,
                          struct replacement_mark *ret_mark);
/* Durable on return. Fails: errors of files. */
err replacement_mark_write(const struct io_fs *fs, const char *data_dir,
                           const struct replacement_mark *mark);
/* Durable on return. Fails: errors of files. */
err replacement_mark_remove(const struct io_fs *fs, const char *data_dir);
