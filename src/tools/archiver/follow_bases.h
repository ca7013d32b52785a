/* Takes one base. Thread: the keeper's. */
#pragma once

#include "archive/claim.h"
#include "archiver/follow.h"

struct follow_base {
    struct follow *follow;
    struct archive *archive;
    struct follow_complaints *complaints;
    struct archive_claim *claim; /* is renewed while the snapshot arrives */
    struct follow_mark mark;     /* the base is given up if this run ends */
    /* A base that restores must no longer take; may be zero. Of two bases of one revision they take
     * the later, so the new one is dated after it, whatever the clock says. */
    struct archive_name replaced;
    /* Called often while the base is being taken. It may use the archive. */
    void (*meanwhile)(void *ctx);
    void *ctx;
};

/* Has logged the outcome. */
err follow_base_take(const struct follow_base *job);
