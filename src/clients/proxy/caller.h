/* Who makes a call: the metadata that a member checks the call by. The proxy passes it on and
 * checks nothing itself.
 *
 * Whatever the proxy shares between calls (answers, watches, renewals) lies in a caller_map. An
 * entry there cannot be found without the same metadata, so no caller gets another's answer.
 *
 * Thread: the loop's.  Owns: a copy of the metadata; counted. */
#pragma once

#include "client/relay.h"
#include "rpc/call.h"

#define CALLER_METADATA_MAX 4
#define CALLER_BYTES_MAX    (16U << 10)

struct caller {
    unsigned refs;
    bool needs_leader;
    size_t count;
    struct http_header metadata[CALLER_METADATA_MAX];
    uint8_t values[];
};

/* Returns a reference: to `previous` (may be NULL) if that is the same caller. Returns NULL if the
 * metadata is longer than CALLER_BYTES_MAX. */
struct caller *caller_of(const struct rpc_call *call, struct caller *previous);
struct caller *caller_ref(struct caller *self);
/* NULL is legal. */
void caller_unref(struct caller *self);
/* A request in the caller's name, without a deadline. */
struct relay_request caller_request(const struct caller *self, struct bytes path,
                                    struct bytes message);

/* Ordered, so that no choice of keys makes it slow. Zeroed, it is empty. */
struct caller_map {
    void *root;
};

/* The first member of what a map holds. */
struct caller_entry {
    struct caller *caller;
    struct bytes key;
};

/* NULL if there is none. */
void *caller_map_find(const struct caller_map *self, struct caller *caller, struct bytes key);
/* Adds a zeroed object of entry_bytes that begins with a caller_entry. The key is copied, and must
 * not be there yet. */
void *caller_map_add(struct caller_map *self, struct caller *caller, struct bytes key,
                     size_t entry_bytes);
/* Frees the object. */
void caller_map_remove(struct caller_map *self, struct caller_entry *entry);
