/* Logs the largest prefixes when the alarm NOSPACE is raised, so that the log itself says what has
 * filled the store. Thread: the core's. */
#pragma once

#include "api/usage_job.h"

struct largest_prefixes {
    struct usage_job *job; /* NULL: none runs */
};

/* Does nothing while an earlier walk runs. Sets `done` and `ctx` of the configuration itself. */
void largest_prefixes_log(struct largest_prefixes *self, struct usage_job_config config);
/* Before the store's life ends. Harmless on a zeroed struct. */
void largest_prefixes_stop(struct largest_prefixes *self);
