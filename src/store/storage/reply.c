/* What the store's thread tells the core: new segments in its next reply, or a fatal error. */
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/storage_internal.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

void store_fatal(struct storage_store *self, const char *what, const char *file, err e)
{
    char path[PATH_MAX];
    if (strcmp(file, self->dir_name) == 0)
        (void)snprintf(path, sizeof(path), "%s", file);
    else
        (void)snprintf(path, sizeof(path), "%s/%s", self->dir_name, file);
    self->config.fatal(self->config.fatal_ctx, what, path, e);
    abort();
}

uint64_t store_now_ns(const struct storage_store *self)
{
    return self->config.now_ns ? self->config.now_ns(self->config.now_ctx) : clock_mono_ns();
}

struct store_reply *store_reply(struct storage_store *self)
{
    if (!self->reply) {
        self->reply = calloc(1, sizeof(*self->reply));
        CHECK(self->reply != NULL);
    }
    return self->reply;
}

static void list_replace(struct storage_store *self, uint64_t first, uint64_t last,
                         struct segment *segment)
{
    unsigned begin = 0, end;
    while (begin < self->segment_count && self->segments[begin]->name.first < first)
        begin++;
    for (end = begin; end < self->segment_count && self->segments[end]->name.last <= last;)
        end++;
    self->segments = array_grow(self->segments, self->segment_count, &self->segment_capacity,
                                sizeof(struct segment *));
    memmove(&self->segments[begin + 1], &self->segments[end],
            (self->segment_count - end) * sizeof(struct segment *));
    self->segments[begin] = segment;
    self->segment_count = self->segment_count - (end - begin) + 1;
}

void store_publish(struct storage_store *self, uint64_t first, uint64_t last,
                   struct segment *segment)
{
    struct store_reply *reply = store_reply(self);
    reply->installs = array_grow(reply->installs, reply->install_count, &reply->install_capacity,
                                 sizeof(*reply->installs));
    reply->installs[reply->install_count++] = (struct store_install){first, last, segment};
    list_replace(self, first, last, segment);
}
