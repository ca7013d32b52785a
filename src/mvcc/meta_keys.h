/* Keys of the bucket meta that etcd does not have. */
#pragma once

/* Keys with this prefix hold etcd's v2 store. They sort after all of etcd's own keys, and are part
 * of no hash and no snapshot file. */
#define MVCC_META_V2 "v2"
