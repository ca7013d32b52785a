#include "datadir/start_table.h"

#include "base/array.h"
#include "datadir/remedy.h"

/* The first row that matches decides. A set that is left out matches everything. */
struct row {
    enum start_action action;
    unsigned log, store, marker, peers; /* sets */
    unsigned with, without;             /* all of these flags, and none of those */
    const char *why;
};

#define IS(value) (1u << (value))
#define GOOD_LOG \
    .log = IS(PART_INTACT), .marker = IS(MARKER_NONE) | IS(MARKER_DOUBTED) | IS(MARKER_JOINED)
#define EMPTY   .log = IS(PART_ABSENT), .store = IS(PART_ABSENT), .marker = IS(MARKER_NONE)
#define CLEARED .marker = IS(MARKER_CLEARED)

static const char lately[] =
    "this member has repaired itself less than an hour ago; check its disk, and delete "
    "last-repair in its data directory, or in member/ there, to go on at once";
static const char other_history[] =
    "members began with different data: restore all of them from one snapshot; to keep the data of "
    "the others instead, replace this member, but keep its directories: it may have the newest "
    "data (`etcd doctor` on the hosts shows how far each has come)";

static const struct row table[] = {
    {START_REFUSE, .log = IS(PART_FOREIGN)},
    {START_REFUSE, .store = IS(PART_FOREIGN)},
    {START_WAIT, .with = FACT_ERROR_MAY_PASS, .why = "a file cannot be read; trying again"},
    {START_REFUSE, .log = IS(PART_UNREADABLE)},
    {START_REFUSE, .store = IS(PART_UNREADABLE),
     .why = "if the disk has lost the store, move member/store away to get a new one"},

    /* The log holds the member's votes, so with it the member keeps its ID. */
    {START_REFUSE, GOOD_LOG, .with = FACT_OBJECTION},
    {START_TAKE_OVER, GOOD_LOG, .store = ~IS(PART_DAMAGED), .with = FACT_ETCD_IS_NEWER},
    {START_INSTALL, GOOD_LOG, .with = FACT_RECEIVED},
    {START_JUMP, GOOD_LOG, .store = IS(PART_INTACT), .with = FACT_FORCES | FACT_JUMPS},
    {START_RUN, GOOD_LOG, .store = IS(PART_INTACT)},
    {START_REBUILD, GOOD_LOG, .store = IS(PART_ABSENT), .with = FACT_LOG_SUFFICES},
    {START_REFUSE, GOOD_LOG, .without = FACT_MAY_REPAIR,
     .why = "the log is intact, so first try a start with --auto-repair=store"},
    {START_REBUILD, GOOD_LOG, .with = FACT_LOG_SUFFICES},
    {START_REFUSE, GOOD_LOG, .with = FACT_FORCES, .why = "or force a member that has its store"},
    {START_SURVEY, GOOD_LOG, .peers = IS(PEERS_UNASKED)},
    {START_REFUSE, GOOD_LOG, .peers = IS(PEERS_UNLISTED), .why = REMEDY_UNLISTED},
    {START_REFUSE, GOOD_LOG, .peers = IS(PEERS_OTHER_HISTORY), .why = other_history},
    {START_REFUSE, GOOD_LOG, .without = FACT_PEERS_SUFFICE,
     .why = "no other member that runs Coracle is known to send a store; --join can name one"},
    {START_WAIT, GOOD_LOG, .peers = IS(PEERS_SILENT), .why = REMEDY_SILENT},
    {START_WAIT, GOOD_LOG, .with = FACT_REPAIRED_LATELY, .why = lately},
    {START_RESYNC, GOOD_LOG},

    /* As in etcd, a cluster is bootstrapped while a founder is silent, or beside another cluster. A
     * member that may replace itself expects to lose its disk, and takes neither for granted. */
    {START_DISCOVER, EMPTY, .with = FACT_DISCOVERS},
    {START_REFUSE, EMPTY, .with = FACT_OBJECTION, .without = FACT_MAY_REPLACE},
    {START_SURVEY, EMPTY, .peers = IS(PEERS_UNASKED), .without = FACT_CLAIM_ACCEPTED},
    {START_BOOTSTRAP, EMPTY, .with = FACT_BOOTSTRAPS | FACT_OTHER_CLUSTER,
     .without = FACT_MAY_REPLACE},
    {START_WAIT, EMPTY, .peers = IS(PEERS_SILENT), .with = FACT_MAY_REPLACE,
     .without = FACT_BOOTSTRAPS, .why = REMEDY_SILENT},
    {START_REFUSE, EMPTY, .peers = ~(IS(PEERS_KNOWN) | IS(PEERS_UNASKED)), .with = FACT_OBJECTION},
    {START_WAIT, EMPTY, .peers = IS(PEERS_SILENT), .with = FACT_MAY_REPLACE},
    {START_BOOTSTRAP, EMPTY, .peers = IS(PEERS_NOBODY) | IS(PEERS_SILENT) | IS(PEERS_NEW),
     .with = FACT_BOOTSTRAPS},
    {START_JOIN, EMPTY, .peers = IS(PEERS_ADDED)},

    /* What is left has lost its log, or cannot trust it. Only a new ID helps. */
    {START_REFUSE, .peers = IS(PEERS_OTHER_HISTORY), .why = other_history},
    {START_REFUSE, .marker = ~IS(MARKER_CLEARED), .peers = IS(PEERS_UNLISTED),
     .why = REMEDY_UNLISTED},
    {START_REFUSE, .without = FACT_MAY_REPLACE},
    {START_QUARANTINE, .marker = ~IS(MARKER_CLEARED), .with = FACT_CLAIM_ACCEPTED},
    {START_SURVEY, .peers = IS(PEERS_UNASKED)},
    {START_REFUSE, .peers = IS(PEERS_NOBODY)},
    {START_WAIT, .peers = IS(PEERS_SILENT), .why = REMEDY_SILENT},
    {START_REJOIN, CLEARED},
    {START_WAIT, .with = FACT_REPAIRED_LATELY, .why = lately},
    {START_CLAIM},
};

static bool has(unsigned set, unsigned value)
{
    return !set || (set & IS(value));
}

static bool matches(const struct row *row, struct start_facts facts)
{
    return (facts.flags & (row->with | row->without)) == row->with && has(row->log, facts.log) &&
           has(row->store, facts.store) && has(row->marker, facts.marker) &&
           has(row->peers, facts.peers);
}

#define OURS (IS(PART_ABSENT) | IS(PART_INTACT) | IS(PART_DAMAGED))

bool start_action_is_legal(enum start_action action, struct start_facts facts)
{
    static const struct row needs[] = {
        {START_RUN, .log = IS(PART_INTACT), .store = IS(PART_INTACT),
         .marker = ~IS(MARKER_CLEARED)},
        {START_JUMP, .log = IS(PART_INTACT), .store = IS(PART_INTACT), .with = FACT_FORCES},
        {START_RESYNC, GOOD_LOG, .store = IS(PART_ABSENT) | IS(PART_DAMAGED),
         .without = FACT_FORCES},
        {START_REBUILD, .log = IS(PART_INTACT), .store = IS(PART_ABSENT) | IS(PART_DAMAGED),
         .with = FACT_LOG_SUFFICES},
        {START_TAKE_OVER, .log = IS(PART_INTACT), .store = OURS, .with = FACT_ETCD_IS_NEWER},
        {START_INSTALL, .log = IS(PART_INTACT), .store = OURS, .with = FACT_RECEIVED},
        {START_BOOTSTRAP, EMPTY, .with = FACT_BOOTSTRAPS},
        {START_JOIN, EMPTY, .peers = IS(PEERS_ADDED)},
        {START_QUARANTINE, .log = OURS, .store = OURS,
         .with = FACT_MAY_REPLACE | FACT_CLAIM_ACCEPTED, .without = FACT_FORCES},
        {START_REJOIN, CLEARED, .with = FACT_MAY_REPLACE},
    };
    for (unsigned i = 0; i < COUNT(needs); i++)
        if (needs[i].action == action)
            return matches(&needs[i], facts);
    return true;
}

struct start_decision start_decide(struct start_facts facts)
{
    if (facts.flags & FACT_FORCES) { /* the operator has given the others up, and wants this data */
        facts.flags &= ~(unsigned)FACT_MAY_REPLACE;
        if (facts.marker == MARKER_LOST && facts.log == PART_INTACT)
            facts.marker = MARKER_NONE;
    }
    for (const struct row *row = table;; row++)
        if (matches(row, facts))
            return (struct start_decision){row->action, row->why};
}
