#include "observe/audit_log.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "io/worker.h"
#include "wire/json_writer.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define WAITING_BYTES_MAX (8U << 20)
#define FILE_RECORD_BYTES (64U << 10)
#define LOG_RECORD_BYTES  (6U << 10) /* a line of the log holds 16 KiB */
#define GATHER_US         5000       /* under load, so that a write carries many records */
#define PATIENCE_MS       1000       /* of a stopping member, with a pipe that takes nothing */

size_t audit_log_record_bytes;

static struct {
    struct io_workers *worker; /* NULL: records go to the log */
    struct io_job job;
    atomic_bool stopping;
    pthread_mutex_t lock;
    /* Under the lock. */
    struct buf waiting;
    uint64_t overflowed;
    bool job_posted;
    /* The worker's. */
    const char *path;
    int fd;
    uint64_t lost;
    bool is_regular;
    bool torn; /* the file ends in the middle of a line */
} self = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool is_open_as(int fd, const struct stat *file)
{
    struct stat opened;
    return fstat(fd, &opened) == 0 && file->st_ino == opened.st_ino &&
           file->st_dev == opened.st_dev;
}

/* After `>FILE 2>&1` the process's log writes at an offset of its own, and so over our records. */
static void share_with_log(const struct stat *file)
{
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
        if (is_open_as(fd, file))
            (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_APPEND);
}

/* Without O_NONBLOCK, a pipe that nobody reads would keep the member from starting or stopping. */
static int open_file(void)
{
    int fd =
        open(self.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY, 0600);
    struct stat file;
    if (fd < 0)
        return fd;
    self.is_regular = fstat(fd, &file) == 0 && S_ISREG(file.st_mode);
    if (self.is_regular)
        share_with_log(&file);
    return fd;
}

static void follow_rotation(void)
{
    struct stat named;
    if (stat(self.path, &named) == 0 && is_open_as(self.fd, &named))
        return;
    int fd = open_file();
    if (fd < 0) /* the old file is better than none */
        return;
    (void)close(self.fd);
    self.fd = fd;
    self.torn = false;
}

/* A pipe keeps a write of up to PIPE_BUF bytes in one piece, also if the process's log shares it.
 */
static size_t next_write_len(struct bytes text)
{
    if (self.is_regular || text.len <= PIPE_BUF)
        return text.len;
    const uint8_t *end = memrchr(text.data, '\n', PIPE_BUF);
    if (!end)
        end = memchr(text.data, '\n', text.len);
    return end ? (size_t)(end - text.data) + 1 : text.len;
}

/* False if the member stops and the reader does not go on. */
static bool wait_for_reader(void)
{
    struct pollfd wish = {.fd = self.fd, .events = POLLOUT};
    return poll(&wish, 1, PATIENCE_MS) > 0 || !self.stopping;
}

/* Returns what could not be written. */
static struct bytes write_out(struct bytes text)
{
    while (text.len > 0) {
        ssize_t count = TEMP_FAILURE_RETRY(write(self.fd, text.data, next_write_len(text)));
        if (count < 0 && errno == EAGAIN && wait_for_reader())
            continue;
        if (count <= 0)
            break;
        self.torn = text.data[count - 1] != '\n';
        text = bytes_skip(text, (size_t)count);
    }
    return text;
}

static void log_losses(void)
{
    LOGW("the audit log has lost records", LOG_STR("path", self.path), LOG_UINT("count", self.lost),
         LOG_PROBLEM("audit-log"));
    self.lost = 0;
}

static bool report_losses(void)
{
    if (self.lost == 0)
        return true;
    AUTO(buf_done) struct buf line = {0};
    struct json_writer json = json_writer_of(&line);
    if (self.torn)
        (void)json_end_line(&json);
    json_begin_object(&json, NULL);
    json_put_uint(&json, "lost", self.lost);
    json_end_object(&json);
    CHECK(err_ok(json_end_line(&json)));
    if (write_out(buf_bytes(&line)).len > 0)
        return false;
    log_losses();
    return true;
}

static void write_lines(struct bytes lines)
{
    follow_rotation();
    if (report_losses()) {
        lines = write_out(lines);
        if (lines.len > 0)
            LOGE("cannot write the audit log", LOG_ERR(err_from_errno(errno)),
                 LOG_STR("path", self.path), LOG_PROBLEM("audit-log"));
    }
    for (size_t i = 0; i < lines.len; i++)
        self.lost += lines.data[i] == '\n';
}

static void write_waiting(struct io_job *job)
{
    for (;;) {
        pthread_mutex_lock(&self.lock);
        struct buf AUTO(buf_done) lines = self.waiting;
        buf_init(&self.waiting, WAITING_BYTES_MAX);
        self.lost += self.overflowed;
        self.overflowed = 0;
        self.job_posted = lines.len > 0;
        pthread_mutex_unlock(&self.lock);
        if (lines.len == 0)
            return;
        write_lines(buf_bytes(&lines));
        (void)usleep(GATHER_US);
    }
}

void audit_log_write(struct bytes json_object)
{
    if (!self.worker) {
        log_record("audit", __FILE__, __LINE__, "audited call", json_object);
        return;
    }
    pthread_mutex_lock(&self.lock);
    if (err_ok(buf_reserve(&self.waiting, json_object.len + 1)))
        CHECK(err_ok(buf_append(&self.waiting, json_object)) &&
              err_ok(buf_append(&self.waiting, BYTES_LIT("\n"))));
    else
        self.overflowed++;
    if (!self.job_posted)
        io_workers_post(self.worker, &self.job);
    self.job_posted = true;
    pthread_mutex_unlock(&self.lock);
}

err audit_log_start(const char *target)
{
    if (!target[0] || strcmp(target, AUDIT_LOG_TO_LOG) == 0) {
        audit_log_record_bytes = target[0] ? LOG_RECORD_BYTES : 0;
        return OK;
    }
    self.path = target;
    self.stopping = false;
    self.fd = open_file();
    if (self.fd < 0)
        return err_from_errno(errno);
    err e = io_workers_new(1, &self.worker);
    if (e.code) {
        (void)close(self.fd);
        return e;
    }
    self.job.work = write_waiting;
    buf_init(&self.waiting, WAITING_BYTES_MAX);
    audit_log_record_bytes = FILE_RECORD_BYTES;
    return OK;
}

void audit_log_stop(void)
{
    audit_log_record_bytes = 0;
    if (!self.worker)
        return;
    self.stopping = true;
    io_workers_free(TAKE(self.worker));
    if (!report_losses())
        log_losses();
    (void)close(self.fd);
}
