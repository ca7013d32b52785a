/* Keys of the bucket meta that etcd does not have. */
#pragma once

/* Keys with this prefix hold etcd's v2 store. They sort after all of etcd's own keys, and are part
 * of no hash. */
#define MVCC_META_V2 "v2"
/* A backup has one entry in their place: the file's consistent index as a big-endian u64, and the
 * JSON of state/members_v2.h. An etcd that is restored from the file keeps the entry without
 * updating it, so it counts only while that index is the file's. */
#define MVCC_META_V2_BACKUP MVCC_META_V2 "store"
