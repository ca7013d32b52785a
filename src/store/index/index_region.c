#include "index/index_region.h"

#include "base/check.h"
#include "base/err_system.h"
#include "base/huge_pages.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

#define READY_MAX      4
#define PAGE_BYTES_MIN 4096

struct index_region_supply {
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint8_t *ready[READY_MAX];
    unsigned ready_count;
    bool stopping;
};

uint8_t *index_region_map(bool is_huge)
{
    const size_t bytes = INDEX_REGION_BYTES;
    uint8_t *map =
        mmap(NULL, 2 * bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    err_exit_if(map == MAP_FAILED ? errno : 0, "map memory");
    /* Keep the highest aligned part. It usually adjoins the last region, and the mappings merge. */
    size_t after = (uintptr_t)map % bytes;
    uint8_t *region = map + bytes - after;
    (void)munmap(map, bytes - after);
    if (after) /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): mmap gives no NULL */
        (void)munmap(region + bytes, after);
    (void)madvise(region, bytes, is_huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
    if (is_huge)
        huge_pages_touch(region);
    return region;
}

static void *supply_main(void *ctx)
{
    struct index_region_supply *self = ctx;
    for (bool stopping = false; !stopping;) {
        uint8_t *region = index_region_map(true);
        for (size_t at = 0; at < INDEX_REGION_BYTES; at += PAGE_BYTES_MIN)
            region[at] = 0; /* each small page, in case the kernel has no huge one */
        pthread_mutex_lock(&self->lock);
        self->ready[self->ready_count++] = region;
        pthread_cond_signal(&self->changed);
        while (self->ready_count == READY_MAX && !self->stopping)
            pthread_cond_wait(&self->changed, &self->lock);
        stopping = self->stopping;
        pthread_mutex_unlock(&self->lock);
    }
    return NULL;
}

static void supply_release(struct index_region_supply *self)
{
    while (self->ready_count)
        (void)munmap(self->ready[--self->ready_count], INDEX_REGION_BYTES);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

struct index_region_supply *index_region_supply_new(void)
{
    struct index_region_supply *self = calloc(1, sizeof(*self));
    CHECK(self);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->changed, NULL);
    if (pthread_create(&self->thread, NULL, supply_main, self) == 0)
        return self;
    supply_release(self);
    return NULL;
}

void index_region_supply_free(struct index_region_supply *self)
{
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    pthread_cond_signal(&self->changed);
    pthread_mutex_unlock(&self->lock);
    CHECK(pthread_join(self->thread, NULL) == 0);
    supply_release(self);
}

uint8_t *index_region_supply_take(struct index_region_supply *self)
{
    pthread_mutex_lock(&self->lock);
    while (self->ready_count == 0)
        pthread_cond_wait(&self->changed, &self->lock);
    uint8_t *region = self->ready[--self->ready_count];
    pthread_cond_signal(&self->changed);
    pthread_mutex_unlock(&self->lock);
    return region;
}
