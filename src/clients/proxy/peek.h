/* Reads the few fields of a member's response that the proxy needs, without decoding the rest.
 * Thread: any.  Owns: nothing; bytes point into the message. */
#pragma once

#include "wire/numbers.h"
#include "wire/splice.h"

/* The watch_id of a response that concerns the whole stream, or no watch. */
#define WATCH_ID_NONE (-1)

struct watch_reply {
    struct wire_header header;
    int64_t id;
    bool created, canceled, fragment;
    int64_t compact_revision;
    struct bytes cancel_reason;
    struct bytes events;                   /* the encoded fields, tags included */
    int64_t first_revision, last_revision; /* of the events */
};

/* The header of a response; zeroed if it has none. */
struct wire_header peek_header(struct bytes response);
/* Fails: ERR_SYNTAX, also if the events do not lie together in the order of their revisions.
 * All revisions of a good reply are at least 0 and below INT64_MAX. */
err peek_watch_reply(struct bytes response, struct watch_reply *ret_reply);
/* Takes the first event off the (not empty) events of a good reply. Returns its revision. */
int64_t peek_event(struct bytes *events);
/* Such events without those before the revision. */
struct bytes peek_events_from(struct bytes events, int64_t revision);
/* The first whole revisions of such events, up to about so many bytes, and one at least. */
struct bytes peek_events_within(struct bytes events, size_t bytes, int64_t *ret_last_revision);
/* Whether such events begin with this revision, and it changes an existing key without prev_kv. */
bool peek_lacks_previous(struct bytes events, int64_t revision);
