/* Which bases survive pruning, also if the follower's clock was wrong. */
#include "../../lib/base/t.h"

#include "archive/prune.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#define BASES 4

static int remove_entry(const char *path, const struct stat *stat, int kind, struct FTW *walk)
{
    return remove(path);
}

static void put_base(struct archive *archive, int64_t revision, uint64_t day)
{
    const struct archive_name name = {.timeline = 1,
                                      .kind = ARCHIVE_BASE,
                                      .after = revision,
                                      .last = revision,
                                      .time_ms = day * ARCHIVE_DAY_MS,
                                      .id = (uint64_t)revision};
    const struct archive_head head = {.position = {.cluster_id = 1, .revision = revision}};
    AUTO(buf_done) struct buf object = {0};
    archive_object_encode(&name, &head, BYTES_LIT("base"), &object);
    assert_ok(archive_put(archive, &name, buf_bytes(&object)));
}

/* The bases have the revisions from 1 on. Returns the oldest one that is left. */
static int64_t oldest_after_pruning(const uint64_t days[BASES], uint64_t cutoff_day)
{
    char folder[] = "/tmp/coracle-prune-XXXXXX";
    assert_non_null(mkdtemp(folder));
    AUTO(archive_done) struct archive archive;
    archive_init(&archive, folder, &(struct objects_settings){.for_writing = true});
    assert_ok(archive_open(&archive));
    for (int i = 0; i < BASES; i++)
        put_base(&archive, i + 1, days[i]);
    atomic_bool stop = false;
    uint64_t deleted = 0;
    assert_ok(
        archive_prune(&archive, 1, cutoff_day * ARCHIVE_DAY_MS, &stop, &(uint64_t){0}, &deleted));
    AUTO(archive_names_done) struct archive_names left = {0};
    assert_ok(archive_list(&archive, 1, ARCHIVE_BASE, &left));
    assert_int_equal(nftw(folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    return left.count ? left.items[0].last : 0;
}

static void the_newest_base_before_the_cutoff_stays(void **state)
{
    assert_int_equal(oldest_after_pruning((uint64_t[]){100, 110, 120, 130}, 125), 3);
}

static void a_backdated_base_displaces_no_older_one(void **state)
{
    assert_int_equal(oldest_after_pruning((uint64_t[]){100, 110, 50, 130}, 115), 2);
}

static void put_unread(struct archive *archive, enum archive_kind kind, int64_t after, int64_t last,
                       uint64_t id)
{
    const struct archive_name name = {1, kind, after, last, ARCHIVE_DAY_MS, id};
    assert_ok(archive_put(archive, &name, BYTES_LIT("unread")));
}

static void a_part_stays_with_an_owner_long_after_the_keeper(void **state)
{
    enum { PRUNED = 100, ORPHAN, NEAR, FAR };
    char folder[] = "/tmp/coracle-prune-XXXXXX";
    assert_non_null(mkdtemp(folder));
    AUTO(archive_done) struct archive archive;
    archive_init(&archive, folder, &(struct objects_settings){.for_writing = true});
    assert_ok(archive_open(&archive));
    put_base(&archive, 1, 1);
    put_base(&archive, 10, 10);
    put_unread(&archive, ARCHIVE_CHANGES, 1, 2, PRUNED);
    put_unread(&archive, ARCHIVE_CHANGES, 10, 11, NEAR);
    put_unread(&archive, ARCHIVE_CHANGES, 9, 50, FAR);
    put_unread(&archive, ARCHIVE_PART, 1, 1, PRUNED);
    put_unread(&archive, ARCHIVE_PART, 9, 9, FAR);
    put_unread(&archive, ARCHIVE_PART, 9, 9, ORPHAN);
    atomic_bool stop = false;
    assert_ok(
        archive_prune(&archive, 1, 11 * ARCHIVE_DAY_MS, &stop, &(uint64_t){0}, &(uint64_t){0}));
    AUTO(archive_names_done) struct archive_names left = {0};
    assert_ok(archive_list(&archive, 1, ARCHIVE_PART, &left));
    assert_int_equal(nftw(folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    assert_int_equal(left.count, 1);
    assert_int_equal(left.items[0].id, FAR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newest_base_before_the_cutoff_stays),
        cmocka_unit_test(a_backdated_base_displaces_no_older_one),
        cmocka_unit_test(a_part_stays_with_an_owner_long_after_the_keeper),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
