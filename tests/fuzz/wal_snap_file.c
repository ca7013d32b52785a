/* Any bytes are a .snap file or an error; what was read is written as a file that reads the same.
 */
#include "base/check.h"
#include "wal/snap_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct raft_snapshot snapshot, again;
    if (snap_file_decode(bytes_of(data, size), &snapshot).code)
        return 0;
    AUTO(buf_done) struct buf file = {0};
    CHECK(err_ok(snap_file_encode(&snapshot, &file)));
    CHECK(err_ok(snap_file_decode(buf_bytes(&file), &again)));
    CHECK(again.index == snapshot.index && bytes_equal(again.data, snapshot.data));
    return 0;
}
