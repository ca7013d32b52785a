/* What the rules share. Each file judges one subject. */
#pragma once

#include "doctor/judge.h"

struct judge {
    const struct charts *charts;
    const struct host_facts *host; /* may be NULL */
    struct findings *out;
    struct arena *arena;
    bool is_preflight;
};

/* Each returns what it can vouch for if it has added no finding, or NULL if that is nothing. */
const char *judge_settings(const struct judge *self);
const char *judge_ports(const struct judge *self);
const char *judge_agreement(const struct judge *self);
const char *judge_clocks(const struct judge *self);
const char *judge_disk(const struct judge *self);
const char *judge_upkeep(const struct judge *self);

/* A part of judge_settings. */
void judge_access(const struct judge *self);
/* Whether a restart would open a guarded port. Needs host->planned. */
void judge_opening(const struct judge *self);
/* The parts of those that make up the preflight. They need a host. */
void judge_start(const struct judge *self);
void judge_busy_port(const struct judge *self);
void judge_owner(const struct judge *self);
/* The preflight's only look at links. judge_ports says more. */
void judge_handshakes(const struct judge *self);

#define TEXT(judge, ...) arena_printf((judge)->arena, __VA_ARGS__)

static inline void judge_say(const struct judge *self, enum finding_level level, const char *rule,
                             const char *subject, const char *text, const char *remedy)
{
    findings_add(self->out, (struct finding){level, rule, subject, text, remedy});
}

/* Appends to a list such as "etcd1, etcd2", which begins as NULL. */
static inline const char *judge_list(const struct judge *self, const char *list, const char *item)
{
    return list ? TEXT(self, "%.1000s, %.200s", list, item) : item;
}

/* "1 member", "3 members" */
static inline const char *judge_count(const struct judge *self, size_t count, const char *noun)
{
    return TEXT(self, "%zu %s%s", count, noun, count == 1 ? "" : "s");
}
