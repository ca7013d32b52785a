/* The pages below /debug/pprof, at the paths and with the parameters that Go programs have:
 * profile?seconds=N, heap, allocs, goroutine; debug=1 gives text. They need only an exchange, so
 * that a member and a proxy serve the same. Thread: the loop's. */
#pragma once

#include "io/loop.h"
#include "rpc/http.h"

#define PROFILE_PAGE_PATH "/debug/pprof"

struct profile_page;

/* Once, at the start: begins to sample allocations, and logs that profiles are served. */
void profile_page_enable(void);
/* Answers the exchange, now or later. The result is NULL if it has answered already. */
struct profile_page *profile_page_serve(struct io_loop *loop, struct http_exchange *exchange);
/* When the exchange is closed. Cancels a profile that is still being taken. NULL is legal. */
void profile_page_free(struct profile_page *self);
