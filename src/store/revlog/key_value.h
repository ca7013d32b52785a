/* The blob of a change: an encoded mvccpb.KeyValue. wire_put_kv writes it. */
#pragma once

#include "wire/splice.h"

/* Key and value are lent out of the blob. Unlike wire_kv_read, it takes any encoding that etcd
 * takes. Fails: ERR_CORRUPT if the bytes are no mvccpb.KeyValue. */
err mvcc_kv_decode(struct bytes blob, struct wire_kv *ret_kv);
