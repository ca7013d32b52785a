#include "health/trouble.h"

#include "base/array.h"

#define NO_WRITES (CANNOT_STORE | NOT_HEALTHY)
#define ABSENT    (CANNOT_VOTE | NO_WRITES)
#define YIELDS    (SHOULD_NOT_LEAD | HANDS_OVER)
#define SOUND     "sound"

/* The gravest first. A member that stops hands over too, but by rules of its own. */
static const struct row {
    enum trouble trouble;
    unsigned consequences;
    const char *condition; /* NULL: it is not reported */
    const char *text;
} rows[] = {
    {TROUBLE_SPLIT_BRAIN, ABSENT, NULL, "is on the other side of a split brain"},
    {TROUBLE_NO_LEADER, ABSENT, NULL, "knows no leader"},
    {TROUBLE_UNREACHABLE, ABSENT, NULL, "is unreachable"},
    {TROUBLE_SILENT, ABSENT, NULL, "does not answer the leader"},
    {TROUBLE_MAY_LEAVE, ABSENT, NULL, "may stop for a repair"},
    {TROUBLE_ROLLED_BACK, ABSENT | SHOULD_NOT_LEAD, "rolled-back",
     "was rolled back, and catches up"},
    {TROUBLE_FENCED, ABSENT | SHOULD_NOT_LEAD | MUST_NOT_CAMPAIGN, "rolled-back",
     "is an older copy, and does not lead"},
    {TROUBLE_DISK_FULL, NO_WRITES | YIELDS, "disk-full", "has a full disk"},
    {TROUBLE_LOG_STALLED, NO_WRITES | YIELDS | MUST_NOT_CAMPAIGN, "disk-stalled",
     "has a disk that does not answer"},
    {TROUBLE_STORE_HUNG, NOT_HEALTHY | YIELDS, "disk-stalled", "has a store that hangs"},
    {TROUBLE_STORE_STALLED, NOT_HEALTHY | SHOULD_NOT_LEAD, "disk-stalled", "has a stalled store"},
    {TROUBLE_DAMAGED, NOT_HEALTHY, "damaged", "has damaged files"},
    {TROUBLE_HALTED, NOT_HEALTHY | YIELDS | MUST_NOT_CAMPAIGN, "damaged", "waits for a new store"},
    {TROUBLE_AWAITS_REPAIR, NOT_HEALTHY | YIELDS, "damaged", "waits for a repair"},
    {TROUBLE_CORRUPT, NOT_HEALTHY, "corrupt", "is named by the alarm CORRUPT"},
    {TROUBLE_WRITES_DROPPED, NOT_HEALTHY | SHOULD_NOT_LEAD, "users-differ",
     "has a lower auth revision than its peers, and refuses writes"},
    {TROUBLE_LAGS, NOT_HEALTHY, NULL, "is behind by many entries"},
    {TROUBLE_BEHIND, NOT_HEALTHY, "behind", "is behind, or has no leader"},
    {TROUBLE_STOPPING, NO_WRITES | SHOULD_NOT_LEAD | MUST_NOT_CAMPAIGN, "behind", "is stopping"},
    {TROUBLE_UNREPORTED, NOT_HEALTHY, NULL, "has not reported its condition"},
    {TROUBLE_OTHER_CALLER, 0, NULL, "is called by a member of another history"},
    {TROUBLE_OVERLOADED, 0, NULL, "is overloaded, and refuses some writes"},
    {TROUBLE_UNREADABLE, YIELDS, NULL, "cannot read its store"},
    {TROUBLE_LOG_SLOW, 0, NULL, "has a slow disk"},
    {TROUBLE_LACKS_USERS, SHOULD_NOT_LEAD, NULL, "differs from a peer in users or roles"},
};
static_assert(COUNT(rows) == TROUBLE_COUNT, "one row for each trouble");

bool troubles_imply(unsigned troubles, enum consequence consequence)
{
    for (size_t i = 0; troubles && i < TROUBLE_COUNT; i++)
        if ((troubles & rows[i].trouble) && (rows[i].consequences & consequence))
            return true;
    return false;
}

const char *troubles_text(unsigned troubles)
{
    for (size_t i = 0; i < TROUBLE_COUNT; i++)
        if (troubles & rows[i].trouble)
            return rows[i].text;
    return "is healthy";
}

const char *troubles_condition(unsigned troubles)
{
    for (size_t i = 0; i < TROUBLE_COUNT; i++)
        if ((troubles & rows[i].trouble) && rows[i].condition)
            return rows[i].condition;
    return SOUND;
}

unsigned troubles_of_condition(struct bytes word)
{
    if (word.len == 0 || bytes_equal(word, BYTES_LIT(SOUND)))
        return 0;
    for (size_t i = 0; i < TROUBLE_COUNT; i++)
        if (rows[i].condition && bytes_equal(word, bytes_str(rows[i].condition)))
            return rows[i].trouble;
    return TROUBLE_BEHIND;
}
