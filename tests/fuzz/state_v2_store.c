/* Any bytes are a v2 store: what is taken for one is written and read back to the same members,
 * and its tree can be loaded again. */
#include "base/check.h"
#include "mvcc/store.h"
#include "revlog/tail.h"
#include "state/members_v2.h"

#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Loads the tree into an empty store and writes it out again. False: the tree is refused. */
static bool rewrite(struct bytes json, const struct membership *members, struct buf *out)
{
    struct epoch epoch;
    epoch_init(&epoch);
    struct tail *tail = tail_new(&epoch, 0, NULL);
    struct revlog *log = revlog_new(&epoch, tail);
    struct mvcc_store *store = mvcc_store_new(&(struct mvcc_store_config){&epoch, log, tail});
    CHECK(err_ok(mvcc_store_open(store, 0, 1)));
    bool loaded = err_ok(v2_store_load_tree(json, store));
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    CHECK(err_ok(membership_put_v2_store(members, &view, out)));
    mvcc_store_free(store);
    revlog_free(log);
    tail_free(tail);
    epoch_done(&epoch);
    return loaded;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct membership *members, *again;
    if (!err_ok(membership_parse_v2_store(bytes_of(data, size), &members)))
        return 0;
    struct buf json;
    buf_init(&json, V2_STORE_BYTES_MAX);
    AUTO(buf_done) struct buf second = {0};
    (void)rewrite(bytes_of(data, size), members, &json);
    CHECK(rewrite(buf_bytes(&json), members, &second));
    CHECK(err_ok(membership_parse_v2_store(buf_bytes(&json), &again)));
    CHECK(again->count == members->count && again->removed_count == members->removed_count);
    CHECK(cluster_version_compare(again->version, members->version) == 0);
    for (size_t i = 0; i < members->count; i++)
        CHECK(again->members[i].id == members->members[i].id &&
              strcmp(again->members[i].peer_urls.items[0],
                     members->members[i].peer_urls.items[0]) == 0);
    buf_done(&json);
    membership_free(members);
    membership_free(again);
    return 0;
}
