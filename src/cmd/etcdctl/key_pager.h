/* Reads a range of keys in pages of bounded size.
 * Functions that return int return an exit code, and have said their error.
 * Thread: that of the ctl's loop.  Owns: its page. */
#pragma once

#include "etcdctl/key_action.h"
#include "etcdserverpb.pb-c.h"
#include "tool/ctl.h"

struct key_pager {
    struct ctl *ctl;
    Etcdserverpb__RangeRequest request;
    struct arena arena; /* of the page */
    const Etcdserverpb__RangeResponse *page;
    size_t at; /* in the page, for key_pager_peek */
};

/* Revision 0 reads each page at the present. */
void key_pager_init(struct key_pager *self, struct ctl *ctl, ProtobufCBinaryData key,
                    ProtobufCBinaryData range_end, int64_t revision);
void key_pager_done(struct key_pager *self);
/* The key at `at`, from the next page if need be; NULL at the end. */
int key_pager_peek(struct key_pager *self, const Mvccpb__KeyValue **ret_kv);
/* Passes the keys before this one, and takes it if it exists. *ret_state lives as the page does. */
int key_pager_take(struct key_pager *self, struct bytes key, struct key_state *ret_state);

struct key_state key_state_of(const Mvccpb__KeyValue *kv);
/* Reads a key at a revision. *ret_present is the cluster's revision, or 0 if that one is compacted.
 */
int key_probe(struct ctl *ctl, ProtobufCBinaryData key, int64_t revision, int64_t *ret_present);
