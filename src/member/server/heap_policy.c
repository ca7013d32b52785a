#include "server/heap_policy.h"

#include <malloc.h>
#include <pthread.h>

/* glibc looks at the end of a heap only when a block of this size is freed. */
#define TRIMMING_BLOCK_BYTES (64 << 10)

/* Of the memory limit, for each front. A member that chooses its threads itself is never cramped in
 * 128 MiB. */
#define SCARCE_BYTES  (UINT64_C(64) << 20)
#define CRAMPED_BYTES (UINT64_C(16) << 20)

struct thresholds {
    int mapped_from_bytes, trimmed_from_bytes, kept_bytes;
};

/* Setting a threshold ends glibc's adaptation for good. The usual ones are above most requests. */
static const struct thresholds usual = {8 << 20, 4 << 20, 128 << 10};
static const struct thresholds scarce = {512 << 10, 1 << 20, 128 << 10};
static const struct thresholds cramped = {32 << 10, 256 << 10, 128 << 10};
static const struct thresholds frugal = {128 << 10, 256 << 10, 128 << 10};
static const struct thresholds trimming = {128 << 10, 0, 0};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static const struct thresholds *current = &usual, *lasting = &usual;

static void apply(const struct thresholds *thresholds)
{
    (void)mallopt(M_MMAP_THRESHOLD, thresholds->mapped_from_bytes);
    (void)mallopt(M_TRIM_THRESHOLD, thresholds->trimmed_from_bytes);
    (void)mallopt(M_TOP_PAD, thresholds->kept_bytes);
}

static void change_to(const struct thresholds *thresholds)
{
    pthread_mutex_lock(&lock);
    if (current != thresholds)
        apply(thresholds);
    current = thresholds;
    pthread_mutex_unlock(&lock);
}

void heap_policy_fit(uint64_t memory_bytes, unsigned front_count)
{
    uint64_t each_bytes = memory_bytes / front_count;
    if (front_count == 1 || each_bytes >= SCARCE_BYTES)
        return;
    (void)mallopt(M_ARENA_MAX, 1);
    lasting = each_bytes < CRAMPED_BYTES ? &cramped : &scarce;
    change_to(lasting);
}

void heap_policy_reuse(void)
{
    apply(&usual);
}

void heap_policy_frugal(void)
{
    change_to(&frugal);
}

void heap_policy_usual(void)
{
    change_to(lasting);
}

void heap_policy_trim_own(void)
{
    pthread_mutex_lock(&lock);
    apply(&trimming);
    void *volatile block = malloc(TRIMMING_BLOCK_BYTES);
    free(block);
    apply(current);
    pthread_mutex_unlock(&lock);
}
