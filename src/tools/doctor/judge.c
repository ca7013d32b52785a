#include "doctor/judge_internal.h"

#include "doctor/adapter.h"

static const struct {
    const char *name;
    const char *(*run)(const struct review *self);
} subjects[] = {{"settings", judge_settings},   {"ports", judge_ports},
                {"agreement", judge_agreement}, {"clocks", judge_clocks},
                {"disk", judge_disk},           {"upkeep", judge_upkeep}};

void doctor_judge(const struct charts *charts, const struct host_facts *host, struct findings *out)
{
    struct charts listed = *charts;
    for (size_t i = 0; i < listed.count; i++)
        listed.items[i] = adapter_list_problems(listed.items[i], out->arena);
    const struct review self = {.charts = &listed, .host = host, .out = out, .arena = out->arena};
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++) {
        size_t before = out->count;
        const char *name = subjects[i].name, *sound = subjects[i].run(&self);
        if (out->count == before)
            review_say(&self, sound ? FINDING_OK : FINDING_UNKNOWN, name, name,
                       sound ? sound : "not checked", NULL);
    }
}

void doctor_judge_preflight(const struct charts *charts, const struct host_facts *host,
                            struct findings *out)
{
    const struct review self = {charts, host, out, out->arena, .is_preflight = true};
    judge_start(&self);
    judge_upgrade_path(&self);
    judge_busy_port(&self);
    judge_owner(&self);
    judge_handshakes(&self);
    if (host->plan && !findings_have_failure(out))
        review_say(&self, FINDING_OK, "start", host->name, host->plan, NULL);
    /* If no member runs that could be harmed, a guess must not block the package. */
    bool is_lenient = host->is_guess && !host->running && !host->is_log_locked;
    for (size_t i = 0; is_lenient && i < out->count; i++)
        if (out->items[i]->level == FINDING_FAIL && strcmp(out->items[i]->rule, "change") != 0)
            out->items[i]->level = FINDING_WARN;
}
