/* What `etcdctl recover` knows (proto/recoverpb.proto), and how that travels between hosts.
 *
 * No program sees the stopped data of all hosts, and the backups may lie on yet another. So each
 * run adds what its host shows, and hands the facts on in the next command that it prints.
 *
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "datadir/newest.h"
#include "peer/report.h"
#include "recoverpb.pb-c.h"

/* A set of hosts has a bit for each. More hosts are left out. */
#define FACTS_HOSTS_MAX 64
/* What was seen of a stopped host counts for so long. */
#define FACTS_LIFE_S 3600

/* An empty message: RECOVER_NEW(arena, Host, host). REPORT_ADD appends to its lists. */
#define RECOVER_NEW(arena, Type, type) \
    ((Recoverpb__##Type *)report_message_new((arena), &recoverpb__##type##__descriptor))
#define HOST_IS(host, what)     ((host)->state == RECOVERPB__STATE__##what)
#define SOURCE_IS(source, what) ((source)->kind == RECOVERPB__SOURCE__KIND__##what)

static inline bool source_is_backup(const Recoverpb__Source *source)
{
    return !SOURCE_IS(source, STORE) && !SOURCE_IS(source, FOLDER);
}

/* The host with that name, or else with one of its peer URLs. -1 if there is none. */
int facts_find(const Recoverpb__Facts *self, const Recoverpb__Host *like);
/* A host that is not silent replaces what was known of it. The entries of its member list are added
 * as silent hosts. */
void facts_add_host(Recoverpb__Facts *self, Recoverpb__Host *host, struct arena *arena);
/* Leaves out a report that is not of a running member. */
void facts_add_report(Recoverpb__Facts *self, const Doctorpb__Chart *report, struct arena *arena);
/* Replaces the sources of the same kinds that this machine has shown in an earlier run. */
void facts_add_sources(Recoverpb__Facts *self, const Recoverpb__Facts *found, char *machine,
                       struct arena *arena);
/* NULL on a machine that is no member's host. */
const Recoverpb__Host *facts_here(const Recoverpb__Facts *self);

Recoverpb__Host *facts_entry_of(const struct member *member, struct arena *arena);
/* The name, or else a peer URL. */
char *facts_label(const Recoverpb__Host *host);
struct log_end facts_log_end(const Recoverpb__Host *host);

/* The part that travels. After a step has been taken, the hosts' states and the wish are outdated.
 */
Recoverpb__Facts *facts_to_hand_on(const Recoverpb__Facts *self, bool is_after_step,
                                   struct arena *arena);
/* As one word for a shell, with a checksum. */
const char *facts_format(const Recoverpb__Facts *self, struct arena *arena);
/* An empty text has no facts. Outdated states are dropped. Fails: ERR_SYNTAX, ERR_LIMIT. */
err facts_parse(const char *text, int64_t now_s, struct arena *arena, Recoverpb__Facts **ret_facts);
