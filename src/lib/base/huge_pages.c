#include "base/huge_pages.h"

#include <pthread.h>
#include <sys/prctl.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool is_restricted;

static bool set_disabled(bool is_disabled)
{
    return prctl(PR_SET_THP_DISABLE, (unsigned long)is_disabled, 0UL, 0UL, 0UL) == 0;
}

void huge_pages_restrict(void)
{
    pthread_mutex_lock(&lock);
    if (prctl(PR_GET_THP_DISABLE, 0UL, 0UL, 0UL, 0UL) == 0)
        is_restricted = set_disabled(true);
    pthread_mutex_unlock(&lock);
}

void huge_pages_allow(void)
{
    pthread_mutex_lock(&lock);
    if (is_restricted)
        is_restricted = !set_disabled(false);
    pthread_mutex_unlock(&lock);
}

/* Only Linux 6.18 and later can exempt advised regions by themselves. */
void huge_pages_touch(void *region)
{
    pthread_mutex_lock(&lock);
    if (is_restricted)
        (void)set_disabled(false);
    *(volatile char *)region = 0;
    if (is_restricted)
        (void)set_disabled(true);
    pthread_mutex_unlock(&lock);
}
