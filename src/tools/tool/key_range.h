/* The range of keys that a command's arguments name. */
#pragma once

#include "tool/ctl.h"

/* The first key behind all that begin with prefix; "\0": there is none. */
ProtobufCBinaryData key_prefix_end(struct ctl *ctl, struct bytes prefix);
/* Key and range end of --prefix and --from-key, or of a second argument. Returns an exit code. */
int key_range(struct ctl *ctl, struct strings args, bool prefix, bool from_key,
              ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_end);
bool key_range_has(struct bytes first, struct bytes range_end, struct bytes key);
