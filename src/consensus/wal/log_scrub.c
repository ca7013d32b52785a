/* The scrub of the log: replays the segments from the device, as the next start would.
 *
 * The core chooses a slice and a worker reads it. The core may release the segment meanwhile, and a
 * worker then recycles its file. So damage counts only if the segment is still wanted when the
 * slice comes back. */
#include "wal/log_internal.h"

#include "base/check.h"

static_assert(IO_SCRUB_NAME_BYTES >= WAL_NAME_BYTES, "a segment's name fits a report");

/* ---- the worker ------------------------------------------------------------------------------ */

/* A closed segment keeps its unused zeros if the log was killed before it could truncate them. */
static err check_zeros(struct log_scrub *self, struct bytes rest, size_t *ret_len)
{
    size_t len = 0;
    while (len < rest.len && rest.data[len] == 0)
        len++;
    if (self->is_last || len == 0)
        return ERR_CORRUPT;
    self->in_zeros = true;
    *ret_len = len;
    return OK;
}

static err check_record(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len)
{
    struct log_scrub *self = ctx;
    if (rest.len < (self->in_zeros ? 1 : WAL_FRAME_HEAD_BYTES))
        return ERR_TORN;
    if (self->in_zeros || bytes_get_le64(rest.data) == 0)
        return check_zeros(self, rest, ret_len);
    TRY(wal_replay_record(&self->replay, self->name, self->records, offset, rest, ret_len));
    self->records++;
    return OK;
}

static void read_slice(struct io_job *job)
{
    struct wal_log *log = LIST_ENTRY(job, struct wal_log, scrub.job);
    struct log_scrub *self = &log->scrub;
    char name[WAL_NAME_BYTES];
    wal_name_format(self->name, name);
    const struct io_scrub_file file = {
        log->config.fs, log->dir, name, self->end, check_record, self, &self->failed_reads};
    uint64_t from = self->offset;
    bool done;
    self->outcome = io_scrub_slice(&file, &self->offset, &done);
    self->report = (struct io_scrub_report){.checked_bytes = self->offset - from};
    mailbox_post(log->config.completions, &self->reply.node);
    log_job_end(log);
}

/* ---- the core -------------------------------------------------------------------------------- */

/* The position of the oldest wanted segment from this sequence number on; the count if none. */
static size_t position_from(const struct wal_log *log, uint64_t sequence)
{
    size_t at = 0;
    while (at < log->segment_count && log->segments[at].name.sequence < sequence)
        at++;
    return at;
}

static void enter(struct log_scrub *self, struct wal_name name)
{
    self->name = name;
    self->offset = 0;
    self->failed_reads = 0;
    self->records = 0;
    self->in_zeros = false;
}

/* As a start does with the oldest segment. */
static void replay_from(struct log_scrub *self, struct wal_name name)
{
    log_scrub_done(self);
    wal_replay_init(&self->replay);
    self->runs = true;
    enter(self, name);
}

uint64_t wal_log_scrub_slices(const struct wal_log *log)
{
    const struct log_scrub *self = &log->scrub;
    uint64_t slices = 0;
    for (size_t at = self->runs ? position_from(log, self->name.sequence) : 0;
         at < log->segment_count; at++) {
        const struct log_segment *segment = &log->segments[at];
        if (self->runs && segment->name.sequence > self->last_sequence)
            break;
        uint64_t from =
            self->runs && segment->name.sequence == self->name.sequence ? self->offset : 0;
        slices += io_scrub_slices(log->config.fs, segment->bytes - from);
    }
    return slices;
}

void wal_log_scrub(struct wal_log *log)
{
    struct log_scrub *self = &log->scrub;
    CHECK(log->segment_count > 0);
    if (!self->runs)
        self->last_sequence = log->segments[log->segment_count - 1].name.sequence;
    size_t at = self->runs ? position_from(log, self->name.sequence) : 0;
    const struct log_segment *segment = &log->segments[at];
    if (!self->runs || segment->name.sequence != self->name.sequence)
        replay_from(self, segment->name);
    self->end = segment->bytes;
    self->is_last = at + 1 == log->segment_count;
    self->reply.kind = WAL_LOG_SCRUBBED;
    self->job = (struct io_job){.work = read_slice};
    log_job_begin(log);
    if (log->config.workers)
        io_workers_post(log->config.workers, &self->job);
    else
        read_slice(&self->job);
}

void log_scrub_settle(struct wal_log *log)
{
    struct log_scrub *self = &log->scrub;
    size_t at = position_from(log, self->name.sequence);
    bool is_wanted = log->segments[at].name.sequence == self->name.sequence;
    if (err_is(self->outcome, ERR_CORRUPT) && is_wanted) {
        wal_name_format(self->name, self->report.file);
        self->report.offset = self->offset;
        log_scrub_done(self); /* a start would read no further either */
        return;
    }
    self->report.must_wait = err_is(self->outcome, ERR_AGAIN);
    bool is_read = is_wanted && self->offset == self->end;
    if (is_read && self->name.sequence >= self->last_sequence)
        log_scrub_done(self);
    else if (is_read && self->offset == log->segments[at].bytes)
        enter(self, log->segments[at + 1].name);
    self->report.slices_left = self->runs ? wal_log_scrub_slices(log) : 0;
    if (!self->report.slices_left)
        log_scrub_done(self);
}

const struct io_scrub_report *wal_log_scrub_report(const struct wal_log *log)
{
    return &log->scrub.report;
}

void log_scrub_done(struct log_scrub *self)
{
    if (self->runs)
        wal_replay_done(&self->replay);
    self->runs = false;
}
