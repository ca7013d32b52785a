/* Reads a range of keys in pages of bounded size.
 * Thread: that of the ctl's loop.  Owns: its page. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "tool/ctl.h"

struct key_pager {
    struct ctl *ctl;
    Etcdserverpb__RangeRequest request;
    const char *if_compacted; /* follows the error if the revision has been compacted */
    struct arena arena;       /* of the page */
    const Etcdserverpb__RangeResponse *page;
    size_t at; /* in the page, for key_pager_peek */
};

/* Revision 0 reads each page at the present. */
void key_pager_init(struct key_pager *self, struct ctl *ctl, ProtobufCBinaryData key,
                    ProtobufCBinaryData range_end, int64_t revision);
void key_pager_done(struct key_pager *self);
bool key_pager_has_more(const struct key_pager *self);
/* Replaces the page by the next one. Returns an exit code, and has said its error. */
int key_pager_read(struct key_pager *self);
/* The key at `at`, from the next page if need be; NULL at the end. Returns as key_pager_read. */
int key_pager_peek(struct key_pager *self, const Mvccpb__KeyValue **ret_kv);
/* The first key that sorts after this one, in the ctl's arena. */
ProtobufCBinaryData key_after(struct ctl *ctl, struct bytes key);
