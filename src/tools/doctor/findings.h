/* What the doctor has to say, and how it is printed.
 * Thread: one at a time.  Owns: nothing; all lies in the arena. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

enum finding_level {
    FINDING_OK,
    FINDING_UNKNOWN, /* it could not be checked */
    FINDING_WARN,
    FINDING_FAIL,
};

struct finding {
    enum finding_level level;
    const char *rule; /* for scripts, which rely on it */
    const char *subject;
    const char *text;
    const char *remedy; /* NULL: none */
    /* Its identifier (base/log.h). If NULL, findings_add derives it from the rule. */
    const char *problem;
    const char *values; /* the text's figures as a JSON object, for scripts; NULL: none */
};

struct findings {
    struct arena *arena;
    struct finding **items;
    size_t count;
};

/* Only so many are kept, and the rest raise the level of the last. */
#define FINDINGS_MAX 1000

/* A copy that is cut, and lacks all that a terminal would obey. */
const char *findings_tame(struct arena *arena, const char *text);
/* Its texts may quote a stranger, so they are tamed. A finding that is there already is left out.
 */
void findings_add(struct findings *self, struct finding finding);
bool findings_have_failure(const struct findings *self);

/* One line each. Fails: ERR_LIMIT. */
err findings_put_text(const struct findings *self, struct buf *out);
/* {"failed":false,"findings":[{"level":…,"rule":…,"subject":…,"text":…,"remedy":…,
 * "problem":…,"values":…},…]} and a newline. Only warnings and failures have a problem. Fails:
 * ERR_LIMIT. */
err findings_put_json(const struct findings *self, struct buf *out);
