/* Gives the requests' jobs their turns. */
#include "front/front_internal.h"

#include "base/clock.h"

#define SORT_POLL_MS 5

/* Moves all nodes of `first` to the front of `list`. */
static void put_first(struct list *list, struct list *first)
{
    if (list_empty(first))
        return;
    first->prev->next = list->next;
    list->next->prev = first->prev;
    list->next = first->next;
    first->next->prev = list;
    list_init(first);
}

/* The job would otherwise spin, and take the processor from the sort that it waits for. */
static void await_sort_budget(struct front *self, struct request *request)
{
    if (list_empty(&self->sort_waiters))
        io_loop_timer_after(self->config.loop, &self->sort_timer, SORT_POLL_MS);
    list_remove(&request->node);
    list_push(&self->sort_waiters, &request->node);
}

void jobs_resume_sorts(void *ctx)
{
    struct front *self = ctx;
    while (!list_empty(&self->sort_waiters))
        list_push(&self->jobs, list_pop(&self->sort_waiters));
}

/* Jobs take turns, in a slice of their own, so that neither busy clients nor one long job can
 * starve the others. */
void jobs_run(struct front *self)
{
    struct list round;
    list_init(&round);
    put_first(&round, &self->jobs);
    uint64_t now_ns = self->stage_begin_ns = clock_mono_ns();
    while (!list_empty(&round) && now_ns - self->stage_begin_ns <= FRONT_SLICE_NS) {
        uint64_t job_begin_ns = now_ns;
        struct request *request = LIST_ENTRY(list_pop(&round), struct request, node);
        if (front_is_fetching_for(request))
            continue; /* the end of the fetch adds the job again */
        list_push(&self->jobs, &request->node);
        request->job_is_new = self->lacked_sort_budget = false;
        if (!request->job(request) && request->job && !request->job_is_new) {
            request->job = NULL;
            list_remove(&request->node);
        } else if (request->job && self->lacked_sort_budget) {
            await_sort_budget(self, request);
        }
        now_ns = clock_mono_ns();
        request->tab.counts[TOP_CPU_NS] += now_ns - job_begin_ns;
        top_settle_soon(request);
        if (request->credit == CREDIT_TAKEN &&
            (request->state == REQUEST_ANSWERED || !request_writable(request))) {
            /* Credit must not wait for a client. Without credit its connection is not read, so the
             * window updates that the job waits for would never arrive. */
            request_set_credit(request, CREDIT_UNREAD);
        }
    }
    put_first(&self->jobs, &round);
}
