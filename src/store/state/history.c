#include "state/history.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/crc.h"
#include "state/ids.h"

#include <inttypes.h>
#include <stdio.h>

#define GROUP_NUMBERS_MIN 5 /* between two commas of the text */
#define REPLACED_AT       11
#define GROUP_NUMBERS     (REPLACED_AT + HISTORY_REPLACED_MAX)

enum {
    FLAG_FORCED = 1,
    FLAG_HAS_LEADER = 2,
    FLAG_ROLLED_BACK = 4,
    FLAG_FENCED = 8,
    FLAG_RESTORED = 16
};
enum { FLAG_DISPUTED = 1, FLAG_LOGGED = 2 };

/* ── Entries ────────────────────────────────────────────────────────────────────────────────── */

struct entry_digest entry_digest_of(uint64_t index, uint64_t term, struct bytes data)
{
    return (struct entry_digest){index, term, crc32c(0, data) | 1};
}

/* Each founder writes the entries of the first term itself, and not always with the same bytes. */
bool entry_digests_conflict(struct entry_digest a, struct entry_digest b)
{
    return a.index == b.index && a.term == b.term && a.term > HISTORY_FIRST_TERM && a.crc &&
           b.crc && a.crc != b.crc;
}

/* The first one stays for histories_are_related. */
static void drop_oldest_start(struct history *self)
{
    unsigned at = 1;
    while (at < HISTORY_TERMS_MAX / 2 && self->starts[at].is_disputed)
        at++;
    self->start_count--;
    memmove(&self->starts[at], &self->starts[at + 1],
            (self->start_count - at) * sizeof(self->starts[0]));
}

static bool note_second(struct term_start *start, uint64_t index, uint64_t term, struct bytes data)
{
    if (start->crc || index != start->index + 1 || term != start->term)
        return false;
    start->crc = crc32c(0, data) | 1;
    return true;
}

bool history_note_entry(struct history *self, uint64_t index, uint64_t term, struct bytes data)
{
    struct term_start *newest = self->start_count ? &self->starts[self->start_count - 1] : NULL;
    uint64_t prior_term = index == self->index + 1 ? self->term : 0;
    self->index = index;
    self->term = term;
    if (!prior_term || prior_term >= term || (newest && newest->index >= index))
        return newest && note_second(newest, index, term, data);
    if (self->start_count == HISTORY_TERMS_MAX)
        drop_oldest_start(self);
    self->starts[self->start_count++] =
        (struct term_start){.index = index, .term = term, .prior_term = prior_term};
    return true;
}

bool history_note_logged(struct history *self, uint64_t index, uint64_t term, uint64_t prior_term,
                         struct bytes data)
{
    for (unsigned i = self->logged_count; i-- > 0;)
        if (self->logged[i].term == term)
            return note_second(&self->logged[i], index, term, data);
    if (!prior_term || prior_term >= term)
        return false;
    if (self->logged_count == HISTORY_LOGGED_MAX) {
        self->logged_count--;
        memmove(self->logged, self->logged + 1, self->logged_count * sizeof(self->logged[0]));
    }
    self->logged[self->logged_count++] =
        (struct term_start){.index = index, .term = term, .prior_term = prior_term};
    return true;
}

void history_truncate(struct history *self, uint64_t last_index)
{
    if (self->disputed.index > last_index)
        self->disputed = (struct entry_digest){0};
    if (self->id_index > last_index)
        self->id = self->id_index = 0;
    while (self->start_count && self->starts[self->start_count - 1].index > last_index)
        self->start_count--;
    if (self->start_count && self->starts[self->start_count - 1].index == last_index)
        self->starts[self->start_count - 1].crc = 0;
}

/* ── Comparing ──────────────────────────────────────────────────────────────────────────────── */

static bool start_excludes(const struct term_start *start, uint64_t index, uint64_t term)
{
    if (index >= start->index)
        return term < start->term || (index == start->index && term != start->term);
    return term > start->prior_term || (index + 1 == start->index && term != start->prior_term);
}

/* True if one of the others begins the same term in another way. */
static bool has_twin(const struct term_start *start, const struct term_start *others,
                     unsigned count)
{
    for (const struct term_start *other = others; other < others + count; other++)
        if (other->term == start->term &&
            (other->index != start->index || other->prior_term != start->prior_term ||
             (other->crc && start->crc && other->crc != start->crc)))
            return true;
    return false;
}

static bool start_contradicts(const struct term_start *ours, const struct history *other)
{
    for (unsigned i = 0; i < other->start_count; i++) {
        const struct term_start *theirs = &other->starts[i];
        if (start_excludes(ours, theirs->index, theirs->term) ||
            start_excludes(ours, theirs->index - 1, theirs->prior_term))
            return true;
    }
    return has_twin(ours, other->starts, other->start_count) ||
           has_twin(ours, other->logged, other->logged_count) ||
           (other->term && start_excludes(ours, other->index, other->term));
}

/* start_count if there is none. */
static unsigned first_contradicted(const struct history *self, const struct history *other)
{
    unsigned at = 0;
    while (at < self->start_count && !start_contradicts(&self->starts[at], other))
        at++;
    return at;
}

/* Model: restore.pml. */
static bool has_replaced(const struct history *self, uint64_t id)
{
    for (unsigned i = 0; id && i < HISTORY_REPLACED_MAX; i++)
        if (self->replaced_ids[i] == id)
            return true;
    return false;
}

bool histories_differ(const struct history *a, const struct history *b)
{
    if (BUG(histories_not_compared))
        return false;
    if (entry_digests_conflict(a->disputed, b->disputed) || has_replaced(a, b->id) ||
        has_replaced(b, a->id))
        return true;
    for (unsigned i = 0; i < a->logged_count; i++)
        if (has_twin(&a->logged[i], b->logged, b->logged_count))
            return true;
    return (a->id && b->id && a->id != b->id) || first_contradicted(a, b) < a->start_count ||
           first_contradicted(b, a) < b->start_count;
}

/* A term's second entry has a request's ID, which no other history repeats. */
bool histories_are_related(const struct history *a, const struct history *b)
{
    for (const struct term_start *x = a->starts; x < a->starts + a->start_count; x++)
        for (const struct term_start *y = b->starts; y < b->starts + b->start_count; y++)
            if (x->crc > 1 && x->crc == y->crc && x->index == y->index && x->term == y->term)
                return true;
    return a->id && a->id == b->id;
}

bool history_removal_binds(const struct history *ours, const struct history *theirs)
{
    bool is_forced_since = ours->is_forced && (!ours->id || ours->id != theirs->id);
    return !histories_differ(ours, theirs) || ours->has_leader || is_forced_since;
}

bool history_dispute(struct history *self, const struct history *other)
{
    unsigned at = first_contradicted(self, other);
    if (at == self->start_count || self->starts[at].is_disputed)
        return false;
    self->starts[at].is_disputed = true;
    return true;
}

/* ── Texts ──────────────────────────────────────────────────────────────────────────────────── */

const char *history_format(const struct history *self, char text[HISTORY_TEXT_BYTES])
{
    int flags = (self->is_forced ? FLAG_FORCED : 0) | (self->has_leader ? FLAG_HAS_LEADER : 0) |
                (self->is_rolled_back ? FLAG_ROLLED_BACK : 0) |
                (self->is_fenced ? FLAG_FENCED : 0) | (self->is_restored ? FLAG_RESTORED : 0);
    int len = snprintf(text, HISTORY_TEXT_BYTES, "%" PRIx64 "-%" PRIx64 "-%x-%" PRIx64 "-%" PRIx64,
                       self->id, self->id_index, (unsigned)flags, self->index, self->term);
    const struct entry_digest digests[] = {self->newest, self->disputed};
    bool is_long = self->newest.index || self->disputed.index || self->replaced_ids[0];
    for (unsigned i = 0; i < 2 && is_long; i++)
        len += snprintf(text + len, (size_t)(HISTORY_TEXT_BYTES - len),
                        "-%" PRIx64 "-%" PRIx64 "-%" PRIx32, digests[i].index, digests[i].term,
                        digests[i].crc);
    for (unsigned i = 0; i < HISTORY_REPLACED_MAX && self->replaced_ids[i]; i++)
        len += snprintf(text + len, (size_t)(HISTORY_TEXT_BYTES - len), "-%" PRIx64,
                        self->replaced_ids[i]);
    for (unsigned i = 0; i < self->start_count + self->logged_count; i++) {
        bool is_logged = i >= self->start_count;
        const struct term_start *start =
            is_logged ? &self->logged[i - self->start_count] : &self->starts[i];
        flags = (start->is_disputed ? FLAG_DISPUTED : 0) | (is_logged ? FLAG_LOGGED : 0);
        len += snprintf(text + len, (size_t)(HISTORY_TEXT_BYTES - len),
                        ",%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx32 "-%d", start->index,
                        start->term, start->prior_term, start->crc, flags);
        CHECK(len < HISTORY_TEXT_BYTES);
    }
    return text;
}

/* Takes the text up to the separator, or else all of it. */
static struct bytes take_until(struct bytes *text, char separator)
{
    const uint8_t *end = text->len ? memchr(text->data, separator, text->len) : NULL;
    struct bytes taken = end ? bytes_of(text->data, (size_t)(end - text->data)) : *text;
    *text = end ? bytes_skip(*text, taken.len + 1) : BYTES_NONE;
    return taken;
}

/* Earlier releases write fewer numbers. Ignores further numbers, which a later release may add. */
static err take_group(struct bytes *text, uint64_t numbers[GROUP_NUMBERS])
{
    struct bytes group = take_until(text, ',');
    memset(numbers, 0, GROUP_NUMBERS * sizeof(numbers[0]));
    for (unsigned i = 0; i < GROUP_NUMBERS && (i < GROUP_NUMBERS_MIN || group.len); i++)
        if (id_parse(take_until(&group, '-'), &numbers[i]).code)
            return ERR_SYNTAX;
    return OK;
}

err history_parse(struct bytes text, struct history *ret_history)
{
    uint64_t n[GROUP_NUMBERS];
    TRY(take_group(&text, n));
    struct history self = {.id = n[0],
                           .id_index = n[1],
                           .is_forced = n[2] & FLAG_FORCED,
                           .is_fenced = n[2] & FLAG_FENCED,
                           .is_restored = n[2] & FLAG_RESTORED,
                           .has_leader = n[2] & FLAG_HAS_LEADER,
                           .index = n[3],
                           .term = n[4],
                           .is_rolled_back = n[2] & FLAG_ROLLED_BACK,
                           .newest = {n[5], n[6], (uint32_t)n[7]},
                           .disputed = {n[8], n[9], (uint32_t)n[10]}};
    memcpy(self.replaced_ids, n + REPLACED_AT, sizeof(self.replaced_ids));
    for (struct term_start before = {0}; text.len;) {
        TRY(take_group(&text, n));
        const struct term_start start = {.index = n[0],
                                         .term = n[1],
                                         .prior_term = n[2],
                                         .crc = (uint32_t)n[3],
                                         .is_disputed = n[4] & FLAG_DISPUTED};
        bool is_logged = n[4] & FLAG_LOGGED;
        bool fits = is_logged ? self.logged_count < HISTORY_LOGGED_MAX
                              : self.start_count < HISTORY_TERMS_MAX && start.index > before.index;
        if (!fits || start.term <= start.prior_term || n[3] > UINT32_MAX)
            return ERR_SYNTAX;
        if (is_logged)
            self.logged[self.logged_count++] = start;
        else
            self.starts[self.start_count++] = before = start;
    }
    *ret_history = self;
    return OK;
}

const char *history_describe(const struct history *self, char text[HISTORY_TEXT_BYTES])
{
    char id[ID_TEXT_MAX];
    (void)snprintf(text, HISTORY_TEXT_BYTES, "history %s up to entry %" PRIu64 " of term %" PRIu64,
                   self->id ? id_text(self->id, id) : "without ID", self->index, self->term);
    return text;
}
