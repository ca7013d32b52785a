#include "tool/key_range.h"

#include "base/prefix.h"
#include "wire/binary.h"

ProtobufCBinaryData key_prefix_end(struct ctl *ctl, struct bytes prefix)
{
    struct bytes end = prefix_end(prefix, arena_alloc_bytes(&ctl->arena, prefix.len));
    return field_of_bytes(end.len ? end : BYTES_LIT("\0"));
}

int key_range(struct ctl *ctl, struct strings args, bool prefix, bool from_key,
              ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_end)
{
    static const uint8_t zero[1] = {0};
    const ProtobufCBinaryData open = field_of_bytes(bytes_of(zero, 1));
    if (prefix && from_key)
        return ctl_fail(CTL_BAD_ARGS,
                        "`--prefix` and `--from-key` cannot be set at the same time, choose one");
    if (args.count > 1 && (prefix || from_key))
        return ctl_fail(CTL_BAD_ARGS,
                        "too many arguments, only accept one argument when "
                        "`--prefix` or `--from-key` is set");
    if (ctl_refuse_surplus("a range of keys", args, 2))
        return CTL_BAD_ARGS;
    *ret_key = field_of_bytes(bytes_str(args.items[0]));
    *ret_end = (ProtobufCBinaryData){0, NULL};
    if (args.count > 1)
        *ret_end = field_of_bytes(bytes_str(args.items[1]));
    else if (prefix && args.items[0][0])
        *ret_end = key_prefix_end(ctl, bytes_str(args.items[0]));
    else if (prefix || from_key)
        *ret_end = open;
    if ((prefix || from_key) && !args.items[0][0])
        *ret_key = open;
    return CTL_OK;
}

bool key_range_has(struct bytes first, struct bytes range_end, struct bytes key)
{
    if (!range_end.len)
        return bytes_equal(key, first);
    return bytes_compare(key, first) >= 0 &&
           (bytes_equal(range_end, BYTES_LIT("\0")) || bytes_compare(key, range_end) < 0);
}
