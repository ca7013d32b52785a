/* A sample of code with wrong unwind tables must not end the process. This test does without
 * cmocka, which installs its own handlers for faults. */
#include "observe/stack_sampler.h"

#include "base/check.h"
#include "base/map_guard.h"

#include <pthread.h>
#include <sys/mman.h>

#ifdef __x86_64__
enum { PAGE_BYTES = 4096 };
static atomic_bool stop;

/* Spins until *until is set. Its table claims that the caller's frame lies at `frame`. */
void spin(const atomic_bool *until, const void *frame);
extern const char spin_end[];
__asm__(
    ".pushsection .text\n"
    ".globl spin, spin_end\n"
    "spin: .cfi_startproc\n"
    "   .cfi_def_cfa %rsi, 8\n"
    "1: cmpb $0, (%rdi)\n"
    "   je 1b\n"
    "   ret\n"
    "spin_end: .cfi_endproc\n"
    ".popsection\n");

static void *run(void *frame)
{
    spin(&stop, frame);
    return NULL;
}

static bool sample_finds_spin(void)
{
    AUTO(profile_done) struct profile profile = {0};
    CHECK(err_ok(stack_sampler_threads(&profile)));
    MAP_FOREACH (slot, &profile.samples) {
        uintptr_t at = ((const struct profile_sample *)slot->value)->stack.frames[0];
        if (at >= (uintptr_t)spin && at < (uintptr_t)spin_end)
            return true;
    }
    return false;
}

static void sample_twice(void *frame)
{
    pthread_t thread;
    atomic_store(&stop, false);
    CHECK(pthread_create(&thread, NULL, run, frame) == 0);
    for (int found = 0; found < 2;)
        found += sample_finds_spin();
    atomic_store(&stop, true);
    CHECK(pthread_join(thread, NULL) == 0);
}

int main(void)
{
    void *past_end = mmap(NULL, PAGE_BYTES, PROT_READ, MAP_SHARED, memfd_create("empty", 0), 0);
    CHECK(past_end != MAP_FAILED);
    sample_twice(NULL);     /* SIGSEGV */
    sample_twice(past_end); /* SIGBUS */
    map_guard_add(past_end, PAGE_BYTES);
    sample_twice(past_end);
    CHECK(map_guard_faults() == 0);
    return 0;
}
#else
int main(void)
{
    return 77;
}
#endif
