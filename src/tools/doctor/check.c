#include "doctor/check_internal.h"

#include "base/array.h"
#include "base/size.h"
#include "doctor/adapter.h"
#include "wire/json_writer.h"

#include <inttypes.h>

static const struct {
    const char *name;
    const char *(*run)(const struct review *self);
} subjects[] = {{"settings", check_settings},   {"ports", check_ports},
                {"agreement", check_agreement}, {"clocks", check_clocks},
                {"disk", check_disk},           {"upkeep", check_upkeep}};

const char *doctor_age_text(int64_t age_s, struct arena *arena)
{
    static const struct {
        const char *name;
        int64_t seconds;
    } units[] = {{"day", 86400}, {"hour", 3600}, {"minute", 60}, {"second", 1}};
    size_t at = 0;
    while (units[at].seconds > 1 && age_s < 2 * units[at].seconds)
        at++;
    const int64_t count = age_s > 0 ? age_s / units[at].seconds : 0;
    return arena_printf(arena, "%" PRId64 " %s%s ago", count, units[at].name,
                        count == 1 ? "" : "s");
}

const char *host_folder_text(const struct host_folder *self, struct arena *arena)
{
    char size[SIZE_TEXT_MAX];
    size_text(self->bytes, size);
    return arena_printf(arena, "%s holds %s, set aside %s", self->path, size,
                        doctor_age_text(self->age_s, arena));
}

void doctor_check(const struct reports *reports, const struct host_facts *host,
                  struct findings *out)
{
    struct reports listed = *reports;
    for (size_t i = 0; i < listed.count; i++)
        listed.items[i] = adapter_list_problems(listed.items[i], out->arena);
    const struct review self = {.reports = &listed, .host = host, .out = out, .arena = out->arena};
    for (size_t i = 0; i < COUNT(subjects); i++) {
        size_t before = out->count;
        const char *name = subjects[i].name, *sound = subjects[i].run(&self);
        if (out->count == before)
            review_say(&self, sound ? FINDING_OK : FINDING_UNKNOWN, name, name,
                       sound ? sound : "not checked", NULL);
    }
    for (size_t i = 0; host && i < host->kept_count; i++) {
        const struct host_folder *folder = &host->kept[i];
        AUTO(buf_done) struct buf values = {0};
        struct json_writer json = json_writer_of(&values);
        json_begin_object(&json, NULL);
        json_put_uint(&json, "bytes", folder->bytes);
        json_put_int(&json, "age_seconds", folder->age_s);
        json_end_object(&json);
        findings_add(out,
                     (struct finding){FINDING_OK, "set-aside", host->name,
                                      host_folder_text(folder, out->arena),
                                      .values = arena_copy_str(out->arena, buf_bytes(&values))});
    }
}

void doctor_check_preflight(const struct reports *reports, const struct host_facts *host,
                            struct findings *out)
{
    const struct review self = {reports, host, out, out->arena, .is_preflight = true};
    check_start(&self);
    check_upgrade_path(&self);
    check_busy_port(&self);
    check_owner(&self);
    check_handshakes(&self);
    if (host->plan && !findings_have_failure(out))
        review_say(&self, FINDING_OK, "start", host->name, host->plan, NULL);
    /* If no member runs that could be harmed, a guess must not block the package. */
    bool is_lenient = host->is_guess && !host->running && !host->is_log_locked;
    for (size_t i = 0; is_lenient && i < out->count; i++)
        if (out->items[i]->level == FINDING_FAIL && strcmp(out->items[i]->rule, "change") != 0)
            out->items[i]->level = FINDING_WARN;
}
