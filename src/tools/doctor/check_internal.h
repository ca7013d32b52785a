/* What the rules share. Each file checks one subject. */
#pragma once

#include "doctor/check.h"

struct review {
    const struct reports *reports;
    const struct host_facts *host; /* may be NULL */
    struct findings *out;
    struct arena *arena;
    bool is_preflight;
};

/* Each returns what it can vouch for if it has added no finding, or NULL if that is nothing. */
const char *check_settings(const struct review *self);
const char *check_ports(const struct review *self);
const char *check_agreement(const struct review *self);
const char *check_clocks(const struct review *self);
const char *check_disk(const struct review *self);
const char *check_upkeep(const struct review *self);

/* A part of check_settings. */
void check_access(const struct review *self);
/* Whether a restart would open a guarded port. Needs host->planned. */
void check_opening(const struct review *self);
/* The parts of those that make up the preflight. They need a host. */
void check_start(const struct review *self);
void check_upgrade_path(const struct review *self);
void check_busy_port(const struct review *self);
void check_owner(const struct review *self);
/* The preflight's only look at links. check_ports says more. */
void check_handshakes(const struct review *self);

#define TEXT(review, ...) arena_printf((review)->arena, __VA_ARGS__)

static inline void review_say(const struct review *self, enum finding_level level, const char *rule,
                              const char *subject, const char *text, const char *remedy)
{
    findings_add(self->out, (struct finding){level, rule, subject, text, remedy});
}

static inline void review_say_problem(const struct review *self, const Doctorpb__Problem *problem)
{
    bool is_warning = problem->severity == DOCTORPB__PROBLEM__SEVERITY__WARNING;
    findings_add(self->out,
                 (struct finding){.level = is_warning ? FINDING_WARN : FINDING_FAIL,
                                  .rule = problem->rule,
                                  .subject = problem->name[0] ? problem->name : "cluster",
                                  .text = problem->text,
                                  .remedy = problem->remedy,
                                  .problem = problem->kind});
}

static inline bool review_is_own_host(const struct review *self, const char *name)
{
    return self->host && strcmp(self->host->name, name) == 0;
}

/* Where to learn more about these members. `etcd doctor` does not send its user to itself. */
static inline const char *review_next_step(const struct review *self, const char *names)
{
    return review_is_own_host(self, names)
               ? "Read `systemctl status etcd` and the log on this host."
               : TEXT(self, "Run `etcd doctor` on %s.", names);
}

/* Appends to a list such as "etcd1, etcd2", which begins as NULL. */
static inline const char *check_list(const struct review *self, const char *list, const char *item)
{
    return list ? TEXT(self, "%.1000s, %.200s", list, item) : item;
}

/* "1 member", "3 members" */
static inline const char *check_count(const struct review *self, size_t count, const char *noun)
{
    return TEXT(self, "%zu %s%s", count, noun, count == 1 ? "" : "s");
}
