#include "tool/progress.h"

#include "base/clock.h"
#include "base/size.h"

#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define QUIET_MS  1000
#define REDRAW_MS 200
#define COLUMNS   60

struct step {
    const char *what;
    const char *things; /* NULL: bytes */
    uint64_t done_bytes, total_bytes;
    uint64_t (*poll_bytes)(void);
};

static pthread_mutex_t step_lock = PTHREAD_MUTEX_INITIALIZER;
static struct step current;
static pthread_t drawer;
static int ended = -1; /* an eventfd, while the drawer runs */

/* The cursor goes back to the line's beginning, so a log line simply overwrites the text. */
static void draw(const char *text)
{
    pid_t foreground = tcgetpgrp(STDERR_FILENO);
    if (foreground <= 0 || foreground == getpgrp())
        (void)dprintf(STDERR_FILENO, "%-*.*s\r", COLUMNS, COLUMNS, text);
}

static void draw_step(uint64_t seconds)
{
    char done[SIZE_TEXT_MAX + 16], total[SIZE_TEXT_MAX + 32], text[160];
    pthread_mutex_lock(&step_lock);
    struct step step = current;
    pthread_mutex_unlock(&step_lock);
    if (step.poll_bytes)
        step.done_bytes = step.poll_bytes();
    if (step.things) {
        (void)snprintf(done, sizeof(done), "%" PRIu64, step.done_bytes);
        (void)snprintf(total, sizeof(total), "%" PRIu64 " %s", step.total_bytes, step.things);
    } else {
        size_text(step.done_bytes, done);
        size_text(step.total_bytes, total);
    }
    if (step.total_bytes)
        (void)snprintf(text, sizeof(text), "%s: %s of %s (%.0f%%), %" PRIu64 " s", step.what, done,
                       total, 100 * (double)step.done_bytes / (double)step.total_bytes, seconds);
    else if (step.done_bytes)
        (void)snprintf(text, sizeof(text), "%s: %s, %" PRIu64 " s", step.what, done, seconds);
    else
        (void)snprintf(text, sizeof(text), "%s: %" PRIu64 " s", step.what, seconds);
    draw(text);
}

static void *draw_until_end(void *unused)
{
    struct pollfd end = {.fd = ended, .events = POLLIN};
    uint64_t begin_ms = clock_mono_ms();
    bool drawn = false;
    while (poll(&end, 1, drawn ? REDRAW_MS : QUIET_MS) <= 0) {
        draw_step((clock_mono_ms() - begin_ms) / 1000);
        drawn = true;
    }
    if (drawn)
        draw("");
    return NULL;
}

/* Without a descriptor or a thread to spare, the work goes on unseen. */
static void begin(struct step step)
{
    pthread_mutex_lock(&step_lock);
    current = step;
    pthread_mutex_unlock(&step_lock);
    if (ended >= 0 || !isatty(STDERR_FILENO))
        return;
    ended = eventfd(0, EFD_CLOEXEC);
    if (ended >= 0 && pthread_create(&drawer, NULL, draw_until_end, NULL) != 0) {
        (void)close(ended);
        ended = -1;
    }
}

void progress_step(const char *what)
{
    begin((struct step){.what = what});
}

void progress_step_polled(const char *what, uint64_t (*done_bytes)(void))
{
    begin((struct step){.what = what, .poll_bytes = done_bytes});
}

void progress_step_counted(const char *what, const char *things)
{
    begin((struct step){.what = what, .things = things});
}

void progress_set(uint64_t done_bytes, uint64_t total_bytes)
{
    pthread_mutex_lock(&step_lock);
    current.done_bytes = done_bytes;
    current.total_bytes = total_bytes;
    pthread_mutex_unlock(&step_lock);
}

void progress_end(void)
{
    if (ended < 0)
        return;
    (void)eventfd_write(ended, 1);
    pthread_join(drawer, NULL);
    (void)close(ended);
    ended = -1;
}
