#include "recover/facts.h"

#include "base/crc.h"
#include "state/history.h"
#include "wire/base64.h"
#include "wire/decode.h"
#include "wire/encode.h"

#include <sys/param.h>

#define SOURCES_MAX 1024
/* People copy the text, and most cuts and typing errors would leave a valid message. */
#define CHECKSUM_BYTES 4

static bool share_a_url(const Recoverpb__Host *a, const Recoverpb__Host *b)
{
    for (size_t i = 0; i < a->n_peer_urls; i++)
        for (size_t j = 0; j < b->n_peer_urls; j++)
            if (strcmp(a->peer_urls[i], b->peer_urls[j]) == 0)
                return true;
    return false;
}

int facts_find(const Recoverpb__Facts *self, const Recoverpb__Host *like)
{
    int named = -1, same_url = -1;
    for (int i = (int)self->n_hosts; i-- > 0;) {
        const Recoverpb__Host *host = self->hosts[i];
        bool has_name = like->name[0] && strcmp(host->name, like->name) == 0;
        if (has_name && share_a_url(host, like))
            return i;
        /* A clone may run under the same name. */
        if (has_name && !(HOST_IS(host, RUNS) && HOST_IS(like, RUNS)))
            named = i;
        else if (share_a_url(host, like))
            same_url = i;
    }
    return named >= 0 ? named : same_url;
}

static Recoverpb__Host *silent_copy(const Recoverpb__Host *host, struct arena *arena)
{
    Recoverpb__Host *copy = RECOVER_NEW(arena, Host, host);
    copy->name = host->name;
    copy->peer_urls = host->peer_urls;
    copy->n_peer_urls = host->n_peer_urls;
    copy->is_gone = host->is_gone;
    copy->is_visited = host->is_visited;
    copy->is_read_replica = host->is_read_replica;
    return copy;
}

static void fill_in(Recoverpb__Host *known, const Recoverpb__Host *other)
{
    if (!known->name[0])
        known->name = other->name;
    if (!known->n_peer_urls) {
        known->peer_urls = other->peer_urls;
        known->n_peer_urls = other->n_peer_urls;
    }
    known->is_visited |= other->is_visited;
    known->is_here |= other->is_here;
    known->is_read_replica |= other->is_here && other->is_read_replica;
    if (!known->settings_file[0])
        known->settings_file = other->settings_file;
    known->is_gone =
        (known->is_gone || other->is_gone) &&
        (HOST_IS(known, SILENT) || HOST_IS(known, STARTING) || HOST_IS(known, UNCLEAR));
}

static void merge(Recoverpb__Facts *self, Recoverpb__Host *host, struct arena *arena)
{
    int at = facts_find(self, host);
    if (at < 0) {
        if (self->n_hosts < FACTS_HOSTS_MAX)
            REPORT_ADD(arena, self, hosts, host);
        return;
    }
    Recoverpb__Host *known = self->hosts[at];
    /* A member that answers speaks for itself, and etcd says less at its peer port. */
    bool is_better =
        HOST_IS(known, RUNS) ? HOST_IS(host, RUNS) && host->revision : !HOST_IS(host, SILENT);
    self->hosts[at] = is_better ? host : known;
    fill_in(self->hosts[at], is_better ? known : host);
}

void facts_add_host(Recoverpb__Facts *self, Recoverpb__Host *host, struct arena *arena)
{
    merge(self, host, arena);
    for (size_t i = 0; i < host->n_members; i++)
        merge(self, silent_copy(host->members[i], arena), arena);
}

static char **texts_of(struct text_list list, struct arena *arena)
{
    char **texts = ARENA_ARRAY(arena, char *, list.count);
    for (size_t i = 0; i < list.count; i++)
        texts[i] = report_text(arena, list.items[i]);
    return texts;
}

Recoverpb__Host *facts_entry_of(const struct member *member, struct arena *arena)
{
    Recoverpb__Host *entry = RECOVER_NEW(arena, Host, host);
    entry->name = report_text(arena, member->name);
    entry->member_id = member->id;
    entry->is_learner = member->learner;
    entry->peer_urls = texts_of(member->peer_urls, arena);
    entry->n_peer_urls = member->peer_urls.count;
    entry->client_urls = texts_of(member->client_urls, arena);
    entry->n_client_urls = member->client_urls.count;
    return entry;
}

static Recoverpb__Host *entry_of_listed(const Doctorpb__Member *listed, struct arena *arena)
{
    const struct member member = {
        .id = listed->id,
        .learner = listed->is_learner,
        .name = listed->name,
        .peer_urls = {(const char *const *)listed->peer_urls, listed->n_peer_urls},
        .client_urls = {(const char *const *)listed->client_urls, listed->n_client_urls}};
    return facts_entry_of(&member, arena);
}

/* The first problem that keeps this member, or the whole cluster, from working. */
static char *trouble_of(const Doctorpb__Chart *report, struct arena *arena)
{
    for (size_t i = 0; i < report->n_problems; i++) {
        const Doctorpb__Problem *problem = report->problems[i];
        bool is_own = problem->is_unhealthy && problem->member_id == report->member_id;
        if (is_own || strcmp(problem->rule, "alarm") == 0)
            return arena_printf(arena, "%s %s. %s",
                                problem->name[0] ? problem->name : "The cluster", problem->text,
                                problem->remedy);
    }
    return report_text(arena, "");
}

/* etcd's peer port does not say who answers, so its report is named after the link. */
static bool is_own_entry(const Doctorpb__Chart *report, const Recoverpb__Host *entry)
{
    char *name = report->name;
    const Recoverpb__Host at_url = {.peer_urls = &name, .n_peer_urls = 1};
    return report->member_id ? entry->member_id == report->member_id
                             : strcmp(entry->name, name) == 0 || share_a_url(entry, &at_url);
}

void facts_add_report(Recoverpb__Facts *self, const Doctorpb__Chart *report, struct arena *arena)
{
    if (report->kind != DOCTORPB__KIND__MEMBER && report->kind != DOCTORPB__KIND__OTHER)
        return;
    Recoverpb__Host *host = RECOVER_NEW(arena, Host, host);
    const struct origin origin = origin_parse(bytes_str(report->origin));
    struct history history = {0};
    (void)history_parse(bytes_str(report->history), &history);
    host->name = report->name;
    host->state = RECOVERPB__STATE__RUNS;
    host->member_id = report->member_id;
    host->cluster_id = report->cluster_id;
    host->history = report->history;
    host->history_id = history.id;
    host->origin_revision = origin.revision;
    host->origin_digest = origin.digest;
    host->term = history.newest.term;
    host->index = history.newest.index;
    host->revision = report->revision;
    host->compact_revision = report->compact_revision;
    host->shared_revision = report->shared_revision;
    host->is_etcd = report->kind == DOCTORPB__KIND__OTHER;
    host->has_leader = !report->is_leaderless && (!host->is_etcd || report->revision);
    host->is_read_replica = report->is_read_replica;
    host->trouble = trouble_of(report, arena);
    host->peer_urls = report->peer_urls;
    host->n_peer_urls = report->n_peer_urls;
    for (size_t i = 0; i < report->n_members; i++) {
        Recoverpb__Host *entry = entry_of_listed(report->members[i], arena);
        REPORT_ADD(arena, host, members, entry);
        if (!is_own_entry(report, entry))
            continue;
        host->name = host->is_etcd ? entry->name : host->name;
        host->member_id = entry->member_id;
        host->peer_urls = entry->peer_urls; /* the settings may be older than `member update` */
        host->n_peer_urls = entry->n_peer_urls;
    }
    facts_add_host(self, host, arena);
}

void facts_add_sources(Recoverpb__Facts *self, const Recoverpb__Facts *found, char *machine,
                       struct arena *arena)
{
    Recoverpb__Source **earlier = self->sources;
    size_t count = self->n_sources;
    self->n_sources = 0;
    self->highest_revision = MAX(self->highest_revision, found->highest_revision);
    for (size_t i = 0; i < count; i++) {
        bool is_outdated = false;
        for (size_t j = 0; j < found->n_sources; j++)
            is_outdated |= strcmp(earlier[i]->host, machine) == 0 &&
                           earlier[i]->kind == found->sources[j]->kind;
        if (!is_outdated)
            REPORT_ADD(arena, self, sources, earlier[i]);
    }
    for (size_t i = 0; i < found->n_sources; i++) {
        found->sources[i]->host = machine;
        REPORT_ADD(arena, self, sources, found->sources[i]);
    }
}

const Recoverpb__Host *facts_here(const Recoverpb__Facts *self)
{
    for (size_t i = 0; i < self->n_hosts; i++)
        if (self->hosts[i]->is_here)
            return self->hosts[i];
    return NULL;
}

char *facts_label(const Recoverpb__Host *host)
{
    return host->name[0] || !host->n_peer_urls ? host->name : host->peer_urls[0];
}

struct log_end facts_log_end(const Recoverpb__Host *host)
{
    return (struct log_end){host->name,       host->cluster_id,
                            host->history_id, {host->origin_revision, host->origin_digest},
                            host->term,       host->index};
}

/* ── Travelling ─────────────────────────────────────────────────────────────────────────────── */

/* A member that runs can be asked again. */
static Recoverpb__Host *host_to_hand_on(const Recoverpb__Host *host, bool is_after_step,
                                        struct arena *arena)
{
    Recoverpb__Host *copy = silent_copy(host, arena);
    copy->is_visited &= !is_after_step;
    if (is_after_step || HOST_IS(host, RUNS) || HOST_IS(host, STARTING) || HOST_IS(host, UNCLEAR))
        return copy;
    copy->state = host->state;
    copy->member_id = host->member_id;
    copy->cluster_id = host->cluster_id;
    copy->history_id = host->history_id;
    copy->origin_revision = host->origin_revision;
    copy->origin_digest = host->origin_digest;
    copy->term = host->term;
    copy->index = host->index;
    copy->revision = host->revision;
    return copy;
}

Recoverpb__Facts *facts_to_hand_on(const Recoverpb__Facts *self, bool is_after_step,
                                   struct arena *arena)
{
    Recoverpb__Facts *copy = RECOVER_NEW(arena, Facts, facts);
    *copy = *self;
    copy->n_hosts = copy->n_sources = copy->n_folders = 0;
    for (size_t i = 0; i < self->n_hosts; i++)
        REPORT_ADD(arena, copy, hosts, host_to_hand_on(self->hosts[i], is_after_step, arena));
    for (size_t i = 0; i < self->n_sources; i++)
        if (!is_after_step || (!self->wish && source_is_backup(self->sources[i])))
            REPORT_ADD(arena, copy, sources, self->sources[i]);
    if (is_after_step) {
        copy->wish = NULL;
        copy->restore_revision = 0;
    }
    return copy;
}

const char *facts_format(const Recoverpb__Facts *self, struct arena *arena)
{
    const struct bytes message = wire_encode_arena(&self->base, arena);
    uint8_t *bytes = arena_alloc_bytes(arena, message.len + CHECKSUM_BYTES);
    if (message.len)
        memcpy(bytes, message.data, message.len);
    bytes_put_le32(bytes + message.len, crc32c(0, message));
    return base64_text(bytes_of(bytes, message.len + CHECKSUM_BYTES), arena);
}

err facts_parse(const char *text, int64_t now_s, struct arena *arena, Recoverpb__Facts **ret_facts)
{
    uint8_t *bytes = arena_alloc_bytes(arena, base64_capacity(strlen(text)));
    size_t len;
    Recoverpb__Facts *self;
    TRY(base64_read(bytes_str(text), bytes, &len));
    if (*text) {
        if (len < CHECKSUM_BYTES)
            return ERR_SYNTAX;
        len -= CHECKSUM_BYTES;
        if (bytes_get_le32(bytes + len) != crc32c(0, bytes_of(bytes, len)))
            return ERR_SYNTAX;
    }
    TRY(wire_decode(&recoverpb__facts__descriptor, bytes_of(bytes, len), arena, NULL,
                    WIRE_OUT(&self), NULL));
    if (self->n_hosts > FACTS_HOSTS_MAX || self->n_sources > SOURCES_MAX)
        return ERR_LIMIT;
    for (size_t i = 0; self->time_s < now_s - FACTS_LIFE_S && i < self->n_hosts; i++)
        self->hosts[i] = silent_copy(self->hosts[i], arena);
    self->time_s = now_s;
    *ret_facts = self;
    return OK;
}
