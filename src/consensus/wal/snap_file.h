/* etcd's DATA/member/snap/TERM-INDEX.snap: a raft snapshot whose data is the v2 store.
 *
 *     1 varint   CRC-32C of field 2
 *     2 bytes    raftpb.Snapshot
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/buf.h"
#include "raft/types.h"

/* Appends. Fails: ERR_LIMIT of the buffer. */
err snap_file_encode(const struct raft_snapshot *snapshot, struct buf *out);
/* The snapshot's data lies in the file's bytes. Fails: ERR_CORRUPT, ERR_SYNTAX, ERR_LIMIT. */
err snap_file_decode(struct bytes file, struct raft_snapshot *ret_snapshot);
