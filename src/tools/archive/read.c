/* Fetcher k of n gets the objects k, k + n, k + 2n, …, and holds each until it was visited. */
#include "archive/read.h"

#include "base/check.h"
#include "base/err_system.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

struct fetcher {
    struct fetch *fetch;
    size_t first;
    struct archive archive;
    pthread_t thread;
    sem_t may_fetch, has_fetched;
    err result;
    struct archive_head head;
    struct buf content;
};

struct fetch {
    struct archive *archive;
    const struct archive_name *names;
    size_t count;
    err (*take)(struct archive *archive, const struct archive_name *name,
                const struct archive_head *head, struct bytes content,
                const struct archive_visitor *visitor);
    const struct archive_visitor *visitor;
    size_t fetcher_count;
    atomic_bool stop;
};

static void await(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) { /* a signal has interrupted it */
    }
}

static void *fetcher_main(void *ctx)
{
    struct fetcher *self = ctx;
    struct fetch *fetch = self->fetch;
    for (size_t i = self->first; i < fetch->count; i += fetch->fetcher_count) {
        await(&self->may_fetch);
        if (atomic_load(&fetch->stop))
            break;
        self->result = archive_open(&self->archive);
        if (err_ok(self->result))
            self->result =
                archive_get(&self->archive, &fetch->names[i], &self->content, &self->head);
        CHECK(sem_post(&self->has_fetched) == 0);
    }
    return NULL;
}

static void fetcher_start(struct fetcher *self, struct fetch *fetch, size_t first)
{
    *self = (struct fetcher){.fetch = fetch, .first = first};
    archive_init(&self->archive, objects_place(fetch->archive->objects),
                 &(struct objects_settings){.stop = &fetch->stop});
    CHECK(sem_init(&self->may_fetch, 0, 1) == 0 && sem_init(&self->has_fetched, 0, 0) == 0);
    err_exit_if(pthread_create(&self->thread, NULL, fetcher_main, self), "start a thread");
}

static void fetcher_done(struct fetcher *self)
{
    CHECK(sem_post(&self->may_fetch) == 0 && pthread_join(self->thread, NULL) == 0);
    CHECK(sem_destroy(&self->may_fetch) == 0 && sem_destroy(&self->has_fetched) == 0);
    archive_done(&self->archive);
    buf_done(&self->content);
}

static err fetch_ahead(struct fetch *self)
{
    struct fetcher *fetchers = calloc(self->fetcher_count, sizeof(*fetchers));
    CHECK(fetchers);
    for (size_t i = 0; i < self->fetcher_count; i++)
        fetcher_start(&fetchers[i], self, i);
    err e = OK;
    for (size_t i = 0; i < self->count && err_ok(e); i++) {
        struct fetcher *next = &fetchers[i % self->fetcher_count];
        await(&next->has_fetched);
        e = next->result.code
                ? archive_fail(self->archive, next->result, "%s", next->archive.failure)
                : self->take(self->archive, &self->names[i], &next->head, buf_bytes(&next->content),
                             self->visitor);
        CHECK(sem_post(&next->may_fetch) == 0);
    }
    atomic_store(&self->stop, true);
    for (size_t i = 0; i < self->fetcher_count; i++)
        fetcher_done(&fetchers[i]);
    free(fetchers);
    return e;
}

static err fetch_run(struct fetch *self)
{
    self->fetcher_count =
        self->count < self->archive->readers ? self->count : self->archive->readers;
    if (self->fetcher_count > 1)
        return fetch_ahead(self);
    AUTO(buf_done) struct buf content = {0};
    for (size_t i = 0; i < self->count; i++) {
        struct archive_head head;
        TRY(archive_get(self->archive, &self->names[i], &content, &head));
        TRY(self->take(self->archive, &self->names[i], &head, buf_bytes(&content), self->visitor));
    }
    return OK;
}

static err take_content(struct archive *archive, const struct archive_name *name,
                        const struct archive_head *head, struct bytes content,
                        const struct archive_visitor *visitor)
{
    return visitor->content ? visitor->content(visitor->ctx, name, content) : OK;
}

static err take_object(struct archive *archive, const struct archive_name *name,
                       const struct archive_head *head, struct bytes content,
                       const struct archive_visitor *visitor)
{
    AUTO(archive_names_done) struct archive_names parts = {0};
    for (uint32_t i = 0; i < head->parts; i++) {
        struct archive_name part = archive_part_name(name, head->begun_ms, i);
        archive_names_add(&parts, &part);
    }
    if (visitor->begin)
        TRY(visitor->begin(visitor->ctx, name, head));
    TRY(fetch_run(&(struct fetch){archive, parts.items, parts.count, take_content, visitor}));
    TRY(take_content(archive, name, head, content, visitor));
    return visitor->end ? visitor->end(visitor->ctx, name, head) : OK;
}

err archive_read(struct archive *archive, const struct archive_name *names, size_t count,
                 const struct archive_visitor *visitor)
{
    return fetch_run(&(struct fetch){archive, names, count, take_object, visitor});
}
