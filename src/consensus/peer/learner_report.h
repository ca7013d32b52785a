/* A member's settings for learners (replica/learners.h), as a header of /raft/probing and /members
 * at the peer port: X-Coracle-Learners: ROLE LIMIT, as in "replica 3".
 * Thread: any. */
#pragma once

#include "base/bytes.h"
#include "replica/learners.h"

#define LEARNER_REPORT_HEADER     "X-Coracle-Learners"
#define LEARNER_REPORT_TEXT_BYTES 48

struct bytes learner_report_write(const struct learner_report *report,
                                  char text[LEARNER_REPORT_TEXT_BYTES]);
/* A header that is absent or cannot be read gives zeros. Further words are ignored. */
struct learner_report learner_report_read(struct bytes header);
