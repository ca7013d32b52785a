/* Reports: what one member knows of itself and of its links, for the doctor (proto/doctorpb.proto).
 * Thread: any.  Owns: nothing; a report lies in an arena. */
#pragma once

#include "doctorpb.pb-c.h"
#include "state/members.h"

/* The pages of the peer port. The first answers at once, the second dials all members first. */
#define REPORT_PATH       "/doctor"
#define REPORT_LINKS_PATH "/doctor/links"
/* Names the stand-in or member that asks. */
#define REPORT_VISITOR_HEADER "X-Coracle-Visitor"

#define REPORT_BYTES_MAX ((size_t)512 << 10)
/* So many peer URLs of a member are dialled, and so many client URLs. */
#define REPORT_DIALS_MAX 4u

/* An empty message: REPORT_NEW(arena, Link, link). */
#define REPORT_NEW(arena, Type, type) \
    ((Doctorpb__##Type *)report_message_new((arena), &doctorpb__##type##__descriptor))
void *report_message_new(struct arena *arena, const ProtobufCMessageDescriptor *descriptor);

/* Appends to a repeated field of pointers: REPORT_ADD(arena, report, links, link). */
#define REPORT_ADD(arena, message, field, item)                                             \
    ((message)->field = report_list_grown((arena), (message)->field, (message)->n_##field), \
     (message)->field[(message)->n_##field++] = (item))
void *report_list_grown(struct arena *arena, const void *items, size_t count);

/* A copy for a string field. Bytes that are not UTF-8 become '?', or nobody could decode it. */
char *report_text(struct arena *arena, const char *text);
void report_add_members(Doctorpb__Chart *self, struct arena *arena, const struct member *members,
                        size_t count);
/* The name; the ID of a member that has never started; or the URL, if nothing else is known. */
char *report_member_name(const Doctorpb__Member *member, struct arena *arena);
/* NULL if the report has no such setting. */
const char *report_setting(const Doctorpb__Chart *self, const char *flag);

/* Whether no list is longer than a member could make it. Checking takes quadratic time, so every
 * report from a socket must pass this. */
bool report_is_bounded(const Doctorpb__Chart *self);
/* Reads a page. Fails: ERR_SYNTAX, ERR_LIMIT. */
err report_parse(struct bytes json, struct arena *arena, Doctorpb__Chart **ret_report);

enum report_scope {
    REPORT_SCOPE_NETWORK,
    REPORT_SCOPE_OWN_HOST, /* loopback, or a unix socket */
    REPORT_SCOPE_WILDCARD, /* to dial it is to dial one's own host */
};
/* From where a URL means the same host. A name other than localhost counts as the network's. */
enum report_scope report_url_scope(const char *url);
/* Whether one of the URLs has REPORT_SCOPE_NETWORK. */
bool report_urls_leave_host(char *const *urls, size_t count);
