/* The signal handler may neither allocate nor lock. It leaves its stack in a slot, and the sampling
 * thread empties the slots every few milliseconds:
 *
 *     FREE ──handler──> WRITING ──handler──> FULL ──sampling thread──> FREE
 *
 * A sample that finds its slot taken is lost. Slots and handler stay for the life of the process,
 * because a signal may arrive after its profile has ended. */
#include "observe/stack_sampler.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/fault_trap.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#define SLOTS           256
#define COLLECT_EACH_NS 10000000
#define THREADS_WAIT_MS 1000

enum slot_state { SLOT_FREE, SLOT_WRITING, SLOT_FULL };

struct sampler {
    atomic_bool is_busy;
    atomic_uint next;
    struct slot {
        atomic_int state;
        struct profile_stack stack;
    } slots[SLOTS];
};

static struct sampler cpu, threads;

static const void *interrupted_at(const ucontext_t *context)
{
#if defined(__x86_64__)
    return (const void *)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (const void *)context->uc_mcontext.pc;
#else
    return __builtin_return_address(0); /* the handler's frames then show in profiles */
#endif
}

static void add_callers(void *ctx)
{
    struct profile_stack *stack = ctx;
    profile_stack_capture(stack, (const void *)stack->frames[0]);
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    struct sampler *self = info->si_code == SI_TKILL ? &threads : &cpu;
    struct slot *slot = &self->slots[atomic_fetch_add(&self->next, 1) % SLOTS];
    int expected = SLOT_FREE, saved_errno = errno;
    if (!atomic_compare_exchange_strong(&slot->state, &expected, SLOT_WRITING))
        return;
    /* The unwind tables of assembly code, such as OpenSSL's RSA, are wrong at some instructions.
     * The unwinder then faults, and the sample keeps only its innermost frame. */
    slot->stack =
        (struct profile_stack){.depth = 1, .frames = {(uintptr_t)interrupted_at(context)}};
    fault_trap_run(add_callers, &slot->stack);
    (void)prctl(PR_GET_NAME, slot->stack.thread);
    atomic_store(&slot->state, SLOT_FULL);
    errno = saved_errno;
}

static err begin(struct sampler *self)
{
    if (atomic_exchange(&self->is_busy, true))
        return ERR_LOCKED;
    struct profile_stack first;
    profile_stack_capture(&first, NULL);
    fault_trap_install();
    for (unsigned i = 0; i < SLOTS; i++) /* late samples of the previous profile */
        (void)atomic_compare_exchange_strong(&self->slots[i].state, &(int){SLOT_FULL}, SLOT_FREE);
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    CHECK(sigemptyset(&action.sa_mask) == 0 && sigaction(SIGPROF, &action, NULL) == 0);
    return OK;
}

/* Returns the number of samples. */
static int sleep_and_collect(struct sampler *self, struct profile *profile)
{
    int count = 0;
    (void)nanosleep(&(struct timespec){.tv_nsec = COLLECT_EACH_NS}, NULL);
    for (struct slot *slot = self->slots; slot < self->slots + SLOTS; slot++) {
        if (atomic_load(&slot->state) != SLOT_FULL)
            continue;
        struct profile_sample *sample = profile_sample_of(profile, &slot->stack);
        sample->values[0]++;
        sample->values[1] += STACK_SAMPLER_PERIOD_NS;
        atomic_store(&slot->state, SLOT_FREE);
        count++;
    }
    return count;
}

err stack_sampler_cpu(uint64_t duration_ms, const atomic_bool *cancelled, struct profile *profile)
{
    const struct timeval period = {.tv_usec = STACK_SAMPLER_PERIOD_NS / 1000};
    TRY(begin(&cpu));
    uint64_t begin_ns = clock_mono_ns();
    err e = setitimer(ITIMER_PROF, &(struct itimerval){period, period}, NULL) == 0
                ? OK
                : err_from_errno(errno);
    while (err_ok(e) && profile->duration_ns / 1000000 < duration_ms && !atomic_load(cancelled)) {
        sleep_and_collect(&cpu, profile);
        profile->duration_ns = clock_mono_ns() - begin_ns;
    }
    (void)setitimer(ITIMER_PROF, &(struct itimerval){0}, NULL);
    atomic_store(&cpu.is_busy, false);
    return e;
}

static err signal_other_threads(int *ret_count)
{
    DIR *dir = opendir("/proc/self/task");
    if (!dir)
        return err_from_errno(errno);
    int count = 0;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);
        count += thread > 0 && thread != gettid() && tgkill(getpid(), thread, SIGPROF) == 0;
    }
    (void)closedir(dir);
    *ret_count = count;
    return OK;
}

err stack_sampler_threads(struct profile *profile)
{
    static const struct profile_stack unresponsive = {.thread = "unresponsive"};
    int missing = 0;
    TRY(begin(&threads));
    err e = signal_other_threads(&missing);
    for (uint64_t end_ms = clock_mono_ms() + THREADS_WAIT_MS;
         missing > 0 && clock_mono_ms() < end_ms;)
        missing -= sleep_and_collect(&threads, profile);
    if (missing > 0)
        profile_sample_of(profile, &unresponsive)->values[0] = missing;
    atomic_store(&threads.is_busy, false);
    return e;
}
