/* What feed.c offers to feed_share.c. */
#pragma once

#include "proxy/feed.h"

/* A closed feed without readers, whose backlog begins at the revision. */
struct feed *feed_new(struct topic *topic, int64_t next);
/* It must have no readers. The topic goes with its last feed. */
void feed_free(struct feed *self);
/* Asks a member for the events from backlog.next on. */
void feed_open(struct feed *self, uint64_t delay_ms);
void feed_close(struct feed *self);
/* The feed is no longer known to be up to date, so no reader joins it. */
void feed_demote(struct feed *self);
/* Gives the feed a turn. */
void feed_touch(struct feed *self);
/* Nothing more is taken from the member until the backlog has shrunk. */
bool feed_is_full(const struct feed *self);
/* Sends the progress request that is wanted, and plans the next one. */
void feed_ask_progress(struct feed *self);

/* Ends the hold, if there is one. */
void feed_release(struct feed *self);
void feed_reader_move(struct feed_reader *self, struct feed *to);
