#include "peer/report.h"

#include "base/array.h"
#include "base/utf8.h"
#include "io/address.h"
#include "peer/peer_url.h"
#include "state/ids.h"
#include "wire/json.h"

#include <netinet/in.h>

#define PROBLEMS_MAX ((size_t)8 * MEMBERS_MAX)
#define LIST_MAX     128u

void *report_message_new(struct arena *arena, const ProtobufCMessageDescriptor *descriptor)
{
    ProtobufCMessage *message = arena_alloc(arena, descriptor->sizeof_message);
    descriptor->message_init(message);
    return message;
}

/* A decoded list has no spare space, and lists are short. So each addition makes a copy. */
void *report_list_grown(struct arena *arena, const void *items, size_t count)
{
    void **grown = ARENA_ARRAY(arena, void *, count + 1);
    if (count)
        memcpy(grown, items, count * sizeof(*grown));
    return grown;
}

char *report_text(struct arena *arena, const char *text)
{
    size_t len = strlen(text);
    char *copy = arena_copy_str(arena, bytes_of(text, len));
    for (size_t at = 0; at < len;) {
        uint32_t rune;
        unsigned step = utf8_next(bytes_of(copy + at, len - at), &rune);
        if (step == 0)
            copy[at++] = '?';
        at += step;
    }
    return copy;
}

void report_add_members(Doctorpb__Chart *self, struct arena *arena, const struct member *members,
                        size_t count)
{
    for (const struct member *from = members; from != members + count; from++) {
        Doctorpb__Member *to = REPORT_NEW(arena, Member, member);
        to->id = from->id;
        to->name = report_text(arena, from->name);
        to->is_learner = from->learner;
        for (size_t i = 0; i < from->peer_urls.count && i < LIST_MAX; i++)
            REPORT_ADD(arena, to, peer_urls, report_text(arena, from->peer_urls.items[i]));
        for (size_t i = 0; i < from->client_urls.count && i < LIST_MAX; i++)
            REPORT_ADD(arena, to, client_urls, report_text(arena, from->client_urls.items[i]));
        REPORT_ADD(arena, self, members, to);
    }
}

char *report_member_name(const Doctorpb__Member *member, struct arena *arena)
{
    char id[ID_TEXT_MAX];
    if (!member->name[0] && !member->id && member->n_peer_urls)
        return member->peer_urls[0];
    return report_text(arena, member->name[0] ? member->name : id_text(member->id, id));
}

const char *report_setting(const Doctorpb__Chart *self, const char *flag)
{
    for (size_t i = 0; i < self->n_settings; i++)
        if (strcmp(self->settings[i]->flag, flag) == 0)
            return self->settings[i]->value;
    return NULL;
}

bool report_is_bounded(const Doctorpb__Chart *self)
{
    const size_t counts[] = {self->n_listen_peer_urls, self->n_listen_client_urls,
                             self->n_peer_urls,        self->n_client_urls,
                             self->n_settings,         self->n_alarms,
                             self->n_certificates,     self->n_disks};
    for (size_t i = 0; i < COUNT(counts); i++)
        if (counts[i] > LIST_MAX)
            return false;
    for (size_t i = 0; i < self->n_members; i++)
        if (self->members[i]->n_peer_urls > LIST_MAX || self->members[i]->n_client_urls > LIST_MAX)
            return false;
    return self->n_members <= MEMBERS_MAX && self->n_problems <= PROBLEMS_MAX &&
           self->n_links <= (size_t)MEMBERS_MAX * 2 * REPORT_DIALS_MAX;
}

err report_parse(struct bytes json, struct arena *arena, Doctorpb__Chart **ret_report)
{
    Doctorpb__Chart *report;
    TRY(wire_json_parse(&doctorpb__chart__descriptor, json, arena, NULL, WIRE_OUT(&report), NULL));
    if (!report->version[0]) /* any other JSON object would pass for an empty report */
        return ERR_SYNTAX;
    if (!report_is_bounded(report))
        return ERR_LIMIT;
    *ret_report = report;
    return OK;
}

static enum report_scope scope_of_host(const char *host)
{
    struct io_address address;
    if (!err_ok(io_address_parse(host, 0, &address)))
        return strcmp(host, "localhost") == 0 ? REPORT_SCOPE_OWN_HOST : REPORT_SCOPE_NETWORK;
    if (io_address_is_wildcard(&address))
        return REPORT_SCOPE_WILDCARD;
    return io_address_is_loopback(&address) ? REPORT_SCOPE_OWN_HOST : REPORT_SCOPE_NETWORK;
}

enum report_scope report_url_scope(const char *url)
{
    struct peer_url AUTO(peer_url_done) parsed = {0};
    if (!err_ok(peer_url_init(&parsed, url)))
        return strstr(url, "://:") ? REPORT_SCOPE_WILDCARD : REPORT_SCOPE_NETWORK;
    return parsed.is_unix ? REPORT_SCOPE_OWN_HOST : scope_of_host(parsed.host);
}

bool report_urls_leave_host(char *const *urls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (report_url_scope(urls[i]) == REPORT_SCOPE_NETWORK)
            return true;
    return false;
}
