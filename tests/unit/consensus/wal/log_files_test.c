/* The log storage's files beside the newest segment: what earlier lives left behind, spares, and
 * workers that make and remove them while the log goes on. */
#include "log_fixture.h"

#include "base/pages.h"

#include <dirent.h>
#include <semaphore.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

static void junk_write(const char *path, size_t len)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    for (size_t i = 0; i < len; i++)
        assert_int_equal(fputc((int)(i * 37 % 251) + 1, file), (int)(i * 37 % 251) + 1);
    assert_int_equal(fclose(file), 0);
}

/* A crash while a log is made leaves none, and the next try makes a whole one. */
static void an_unfinished_creation_leaves_no_log(void **state)
{
    struct fixture *f = *state;
    char tmp[160], path[256];
    directory_clear(f->dir);
    (void)snprintf(tmp, sizeof(tmp), "%s.tmp", f->dir);
    assert_int_equal(mkdir(tmp, 0700), 0);
    (void)snprintf(path, sizeof(path), "%s/0000000000000000-0000000000000000.wal", tmp);
    junk_write(path, 5000);
    bool exists = true;
    assert_ok(wal_log_exists(&f->fs, f->dir, &exists));
    assert_false(exists);
    assert_err(wal_log_open(&f->config, &f->log, &f->recovery, &f->fault), ERR_NOT_FOUND);
    struct raft_entry first = {
        .type = RAFT_ENTRY_CONF_CHANGE, .term = 1, .index = 1, .data = BYTES_LIT("x")};
    struct wal_log_bootstrap bootstrap = {.metadata = bytes_of(metadata_bytes, METADATA_BYTES),
                                          .entries = &first,
                                          .entry_count = 1,
                                          .state = {.term = 1, .commit = 1}};
    assert_ok(wal_log_create(&f->config, &bootstrap));
    assert_int_equal(access(path, F_OK), 0); /* it may be an old log that was moved there */
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(tmp), 0);
    log_open(f);
    assert_int_equal(f->recovery.last_index, 1);
    assert_int_equal(f->recovery.state.commit, 1);
}

/* A disk of its own for the log: its root cannot be replaced, and has a folder already. */
static void a_log_is_made_in_a_directory_that_is_there(void **state)
{
    struct fixture *f = *state;
    char found[160];
    directory_clear(f->dir);
    (void)snprintf(found, sizeof(found), "%s/lost+found", f->dir);
    assert_int_equal(mkdir(f->dir, 0755), 0);
    assert_int_equal(mkdir(found, 0700), 0);
    struct wal_log_bootstrap bootstrap = {.metadata = bytes_of(metadata_bytes, METADATA_BYTES),
                                          .state = {.term = 1}};
    assert_ok(wal_log_create(&f->config, &bootstrap));
    log_open(f);
    submit_entry(f, 1, 1, 100);
    steps_run(f);
    log_close(f);
    log_open(f);
    assert_int_equal(f->recovery.last_index, 1);
    assert_int_equal(rmdir(found), 0);
}

static void assert_zeros_behind(const char *path, uint64_t from)
{
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_int_equal(fseek(file, (long)from, SEEK_SET), 0);
    for (int c; (c = fgetc(file)) != EOF;)
        assert_int_equal(c, 0);
    assert_int_equal(fclose(file), 0);
}

/* Old bytes behind a tail make etcd refuse the whole log. */
static void an_old_spare_is_zeroed_before_it_is_used(void **state)
{
    struct fixture *f = *state;
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/spare.tmp", f->dir);
    junk_write(path, 90000);
    (void)snprintf(path, sizeof(path), "%s/next.tmp", f->dir);
    junk_write(path, 90000);
    log_open(f);
    for (uint64_t i = 1; i <= 70; i++)
        submit_entry(f, i, 1, 1000);
    steps_run(f);
    assert_int_equal(segments_on_disk(f), 2);
    assert_entry_reads(f, 70, 1, 1000);
    DIR *dir = opendir(f->dir);
    assert_non_null(dir);
    for (struct dirent *file; (file = readdir(dir));) {
        struct wal_name found;
        if (!wal_name_parse(file->d_name, &found) || found.sequence != 1)
            continue;
        (void)snprintf(path, sizeof(path), "%s/%.40s", f->dir, file->d_name);
        struct stat st;
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_size, 69632); /* space for a segment and its last batch */
        assert_zeros_behind(path, 64 * 1024);
    }
    closedir(dir);
    log_close(f);
    log_open(f);
    assert_int_equal(f->recovery.last_index, 70);
    assert_int_equal(f->recovery.cut_bytes, 0);
}

static bool spare_is_there(const struct fixture *f)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/spare.tmp", f->dir);
    return access(path, F_OK) == 0;
}

struct marker {
    struct io_job job;
    sem_t reached;
};

static void marker_work(struct io_job *job)
{
    struct marker *self = LIST_ENTRY(job, struct marker, job);
    assert_int_equal(sem_post(&self->reached), 0);
}

/* The spare is ready: the only worker has begun with it, and then done something else. */
static void wait_spare(struct fixture *f)
{
    for (unsigned i = 0; !spare_is_there(f) && i < 10000; i++)
        (void)usleep(1000);
    struct marker marker = {.job.work = marker_work};
    assert_int_equal(sem_init(&marker.reached, 0, 0), 0);
    io_workers_post(f->config.workers, &marker.job);
    while (sem_wait(&marker.reached) != 0)
        ;
    assert_int_equal(sem_destroy(&marker.reached), 0);
}

/* Once a segment that ended took the name of the spare that was about to become the next one. */
static void a_segment_that_ends_does_not_take_the_place_of_one_that_begins(void **state)
{
    struct fixture *f = *state;
    assert_ok(io_workers_new(1, &f->config.workers));
    log_open(f);
    assert_ok(wal_log_start(f->log));
    uint64_t index = 0;
    while (segments_on_disk(f) < 4) {
        submit_entry(f, ++index, 1, 10000);
        wait_done(f, index);
    }
    for (unsigned i = 0; i < 3; i++) /* more than a quarter of it */
        submit_entry(f, ++index, 1, 10000);
    wait_done(f, index);
    wait_spare(f);
    uint64_t last_kept = index;
    faults_set(&faults.interleave, true);
    wal_log_release(f->log, index);
    for (unsigned i = 0; i < 10; i++)
        submit_entry(f, ++index, 1, 10000);
    wait_done(f, index);
    assert_true(faults.cuts && faults.removals >= 2);
    for (uint64_t i = last_kept + 1; i <= index; i++)
        assert_entry_reads(f, i, 1, 10000);
    log_close(f);
    log_open(f);
    assert_int_equal(f->recovery.last_index, index);
    log_close(f);
    io_workers_free(f->config.workers);
    f->config.workers = NULL;
}

/* The log's thread, a worker and the core at once, over many segments. */
static void a_long_life_with_workers(void **state)
{
    struct fixture *f = *state;
    assert_ok(io_workers_new(2, &f->config.workers));
    log_open(f);
    assert_ok(wal_log_start(f->log));
    uint64_t index = 0;
    for (unsigned round = 0; round < 40; round++) {
        for (unsigned i = 0; i < 50; i++)
            submit_entry(f, ++index, 1, 700);
        wait_done(f, index);
        uint64_t first = wal_log_first_index(f->log);
        for (uint64_t i = first; i <= index; i += 17)
            assert_entry_reads(f, i, 1, 700);
        if (index > 200)
            wal_log_release(f->log, index - 200);
    }
    for (unsigned i = 0; segments_on_disk(f) >= 10 && i < 10000; i++)
        (void)usleep(1000); /* workers remove them */
    unsigned left = segments_on_disk(f);
    log_close(f);
    assert_true(left < 10);
    log_open(f);
    assert_int_equal(f->recovery.last_index, index);
    assert_true(f->recovery.first_index <= index - 199);
    log_close(f);
    io_workers_free(f->config.workers);
    f->config.workers = NULL;
}

static uint64_t zeros_written;

static err write_counted(void *ctx, int file, struct iovec *iov, size_t count, uint64_t offset)
{
    if (iov->iov_len >= 8 && bytes_get_le64(iov->iov_base) == 0)
        zeros_written += iov->iov_len;
    return io_fs_real.write(ctx, file, iov, count, offset);
}

/* For tmpfs, which can only punch holes. */
static err zero_or_punch(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    err e = io_fs_real.allocate(ctx, file, flags, offset, len);
    return e.code && flags == IO_ALLOCATE_ZERO
               ? io_fs_real.allocate(ctx, file, IO_ALLOCATE_PUNCH, offset, len)
               : e;
}

static void only_small_writes_get_written_zeros(void **state)
{
    struct fixture *f = *state;
    f->fs.write = write_counted;
    f->fs.allocate = zero_or_punch;
    log_open(f);
    uint64_t index = 0;
    while (index < 50) {
        submit_entry(f, ++index, 1, 6000);
        steps_run(f);
        wal_log_release(f->log, index - 1);
    }
    assert_int_equal(zeros_written, 0);
    while (index < 150) {
        submit_entry(f, ++index, 1, 20);
        steps_run(f);
    }
    assert_true(zeros_written > 0);
    log_close(f);
    log_open(f);
    assert_int_equal(f->recovery.last_index, index);
    assert_int_equal(f->recovery.cut_bytes, 0);
}

/* A sync waits for all that the disk was given before. */
static void the_zeros_of_a_spare_come_in_small_pieces(void **state)
{
    struct fixture *f = *state;
    const uint64_t segment_bytes = f->config.segment_bytes;
    f->fs.write = write_counted;
    f->fs.allocate = zero_or_punch;
    log_open(f);
    zeros_written = 0;
    for (uint64_t index = 1; index * 40 < 3 * segment_bytes; index++) {
        uint64_t before = zeros_written;
        submit_entry(f, index, 1, 20);
        steps_run(f);
        wal_log_release(f->log, index - 1);
        assert_in_range(zeros_written - before, 0, segment_bytes / 32);
    }
    assert_true(zeros_written > 3 * segment_bytes);
}

/* As GlusterFS. */
static err zero_nothing(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    return flags == IO_ALLOCATE_ZERO ? OK : io_fs_real.allocate(ctx, file, flags, offset, len);
}

/* Hides the old bytes from the log, which then does what 0.7.0 did. */
static err read_zeros(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    memset(to, 0, len);
    *ret_len = len;
    return OK;
}

/* Returns the last index, with the log closed. Its last two entries begin a recycled segment. */
static uint64_t recycle(struct fixture *f, size_t len)
{
    uint64_t index = 0;
    for (unsigned cuts = 0; cuts < 4;) {
        unsigned before = segments_on_disk(f);
        submit_entry(f, ++index, 1, len);
        steps_run(f);
        if (segments_on_disk(f) > before && ++cuts < 4)
            wal_log_release(f->log, index);
    }
    for (unsigned i = 0; i < 2; i++) {
        submit_entry(f, ++index, 1, len);
        steps_run(f);
    }
    log_close(f);
    f->fs.read_device = io_fs_real.read_device;
    return index;
}

static void a_filesystem_that_keeps_marked_bytes_leaves_no_old_records(void **state)
{
    struct fixture *f = *state;
    f->fs.allocate = zero_nothing;
    log_open(f);
    uint64_t last = recycle(f, 3000);
    log_open(f);
    assert_int_equal(f->recovery.last_index, last);
    assert_int_equal(f->recovery.cut_bytes, 0);
}

static uint64_t leave_old_records(struct fixture *f, size_t len)
{
    f->fs.allocate = zero_nothing;
    log_open(f);
    f->fs.read_device = read_zeros;
    return recycle(f, len);
}

static void old_records_in_a_recycled_segment_are_cut(void **state)
{
    struct fixture *f = *state;
    uint64_t last = leave_old_records(f, 3000);
    log_open(f);
    assert_int_equal(f->recovery.last_index, last);
    assert_true(f->recovery.cut_bytes > 3000);
    assert_entry_reads(f, last, 1, 3000);
    log_close(f);
    log_open(f);
    assert_int_equal(f->recovery.cut_bytes, 0);
}

static void damage_before_old_records_is_reported(void **state)
{
    struct fixture *f = *state;
    char name[WAL_NAME_BYTES], path[256];
    struct wal_log *reader;
    int file;
    uint64_t last = leave_old_records(f, 3000);
    assert_ok(wal_log_open(&f->config, &reader, &f->recovery, &f->fault));
    wal_name_format(f->recovery.cut.segment, name);
    uint64_t offset = f->recovery.cut.offset - 4500; /* in the last entry but one */
    wal_log_free(reader);
    (void)snprintf(path, sizeof(path), "%s/%s", f->dir, name);
    assert_ok(io_open(&io_fs_real, IO_CWD, path, IO_WRITE, 0, &file));
    assert_ok(io_write_bytes(&io_fs_real, file, BYTES_LIT("rot"), offset));
    io_close(&io_fs_real, file);
    assert_err(wal_log_open(&f->config, &reader, &f->recovery, &f->fault), ERR_CORRUPT);
    assert_int_equal(f->fault.index, last - 2);
}

static void evicted_entries_come_back(void **state)
{
    struct fixture *f = *state;
    char path[256];
    int file;
    pages_probe();
    assert_ok(io_workers_new(1, &f->config.workers));
    log_open(f);
    for (uint64_t i = 1; i <= 100; i++)
        submit_entry(f, i, 1, 1000);
    steps_run(f);
    (void)snprintf(path, sizeof(path), "%s/0000000000000000-0000000000000000.wal", f->dir);
    assert_ok(io_open(&f->fs, IO_CWD, path, IO_READ, 0, &file));
    assert_ok(io_range(&f->fs, file, IO_RANGE_DROP, 0, 0));
    io_close(&f->fs, file);
    for (unsigned i = 0; !wal_log_prefetch(f->log, 1, 1 << 20); i++)
        assert_true(i < 60000 && usleep(1000) == 0);
    assert_entry_reads(f, 1, 1, 1000);
    log_close(f);
    io_workers_free(TAKE(f->config.workers));
}

static void segments_add(struct fixture *f, unsigned count)
{
    while (count--) {
        submit_entry(f, wal_log_last_index(f->log) + 1, 1, f->config.segment_bytes);
        steps_run(f);
    }
}

static void a_log_has_more_segments_than_descriptors(void **state)
{
    struct fixture *f = *state;
    struct rlimit usual;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){80, usual.rlim_max}), 0);
    log_open(f);
    segments_add(f, 100);
    assert_int_equal(f->full_replies, 0);
    assert_true(segments_on_disk(f) >= 100);
    log_close(f);
    log_open(f);
    assert_entry_reads(f, 1, 1, f->config.segment_bytes);
    wal_log_release(f->log, 100);
    steps_run(f);
    assert_true(segments_on_disk(f) <= 2);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
}

static struct fixture *writes_meanwhile;

static err lock_late(void *ctx, int file)
{
    if (writes_meanwhile)
        segments_add(TAKE(writes_meanwhile), 50);
    return io_fs_real.lock(ctx, file);
}

static void a_second_process_that_pauses_is_kept_out(void **state)
{
    struct fixture *f = *state;
    struct wal_log *other;
    struct bytes metadata;
    log_open(f);
    f->fs.lock = lock_late;
    writes_meanwhile = f;
    assert_err(wal_log_lock(&f->config, &other, &metadata), ERR_LOCKED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(an_unfinished_creation_leaves_no_log),
        T(a_log_is_made_in_a_directory_that_is_there),
        T(an_old_spare_is_zeroed_before_it_is_used),
        T(a_segment_that_ends_does_not_take_the_place_of_one_that_begins),
        T(a_long_life_with_workers),
        T(only_small_writes_get_written_zeros),
        T(the_zeros_of_a_spare_come_in_small_pieces),
        T(a_filesystem_that_keeps_marked_bytes_leaves_no_old_records),
        T(old_records_in_a_recycled_segment_are_cut),
        T(damage_before_old_records_is_reported),
        T(evicted_entries_come_back),
        T(a_log_has_more_segments_than_descriptors),
        T(a_second_process_that_pauses_is_kept_out),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
