#include "offline/snapshot_lineage.h"

#include "revlog/revision_key.h"
#include "state/ids.h"
#include "state/snapshot_load.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/xattr.h>

#define HISTORY_ATTRIBUTE "user.coracle.history"

err snapshot_position_read(const struct snapshot_file *file, struct snapshot_position *ret_position)
{
    struct snapshot_facts facts;
    int64_t changed;
    TRY(snapshot_facts_read(&file->bolt, &facts, NULL));
    TRY(snapshot_file_revision(file, &changed));
    int64_t compacted = facts.scheduled > facts.finished ? facts.scheduled : facts.finished;
    int64_t revision = changed > compacted ? changed : compacted;
    *ret_position = (struct snapshot_position){.revision = revision > 1 ? revision : 1,
                                               .compact_revision = compacted,
                                               .index = facts.index,
                                               .term = facts.term};
    return OK;
}

int snapshot_position_compare(const struct snapshot_position *a, const struct snapshot_position *b)
{
    if (a->revision != b->revision)
        return a->revision < b->revision ? -1 : 1;
    if (a->compact_revision != b->compact_revision)
        return a->compact_revision < b->compact_revision ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

/* ── Walking a bucket ───────────────────────────────────────────────────────────────────────── */

struct walk {
    struct bolt_cursor cursor;
    struct bytes key, value;
    bool found;
};

/* The file was checked, so a cursor fails only on a missing bucket, which counts as empty. */
static void walk_next(struct walk *self)
{
    if (bolt_cursor_next(&self->cursor, &self->key, &self->value, &self->found, NULL).code)
        self->found = false;
}

static void walk_begin(struct walk *self, const struct snapshot_file *file, const char *bucket)
{
    self->found = false;
    if (err_ok(bolt_cursor_open(&self->cursor, &file->bolt, bytes_str(bucket), NULL)))
        walk_next(self);
}

/* ── Members ────────────────────────────────────────────────────────────────────────────────── */

static bool shares_a_key(const struct snapshot_file *a, const char *a_bucket,
                         const struct snapshot_file *b, const char *b_bucket)
{
    struct walk left, right;
    walk_begin(&left, a, a_bucket);
    walk_begin(&right, b, b_bucket);
    while (left.found && right.found && !bytes_equal(left.key, right.key))
        walk_next(bytes_compare(left.key, right.key) < 0 ? &left : &right);
    return left.found && right.found;
}

/* A cluster remembers the members that it has removed. */
static bool knows_a_member(const struct snapshot_file *earlier, const struct snapshot_file *later)
{
    return shares_a_key(earlier, "members", later, "members") ||
           shares_a_key(earlier, "members", later, "members_removed");
}

/* ── History ────────────────────────────────────────────────────────────────────────────────── */

static bool is_up_to(const struct walk *change, int64_t revision)
{
    struct revision_key at;
    return change->found && revision_key_read(change->key, &at) && at.main <= revision;
}

/* Up to the earlier revision, both must hold the same changes. A change may be missing only from a
 * file that was compacted at or after it. */
static bool histories_agree(const struct snapshot_file *earlier,
                            const struct snapshot_position *from, const struct snapshot_file *later,
                            const struct snapshot_position *to)
{
    struct walk old, new;
    walk_begin(&old, earlier, "key");
    walk_begin(&new, later, "key");
    while (is_up_to(&old, from->revision) || is_up_to(&new, from->revision)) {
        int order = !is_up_to(&old, from->revision)   ? 1
                    : !is_up_to(&new, from->revision) ? -1
                                                      : bytes_compare(old.key, new.key);
        bool agrees = order < 0   ? is_up_to(&old, to->compact_revision)
                      : order > 0 ? is_up_to(&new, from->compact_revision)
                                  : bytes_equal(old.value, new.value);
        if (!agrees)
            return false;
        if (order <= 0)
            walk_next(&old);
        if (order >= 0)
            walk_next(&new);
    }
    return true;
}

/* A restore begins a new log at term 1, and keeps the revision. Within one log, each revision takes
 * an entry, and terms and compactions never go back. etcd 3.4 stores no term, and its index may be
 * as old as the last change of a key. */
static bool is_same_log(const struct snapshot_position *from, const struct snapshot_position *to)
{
    if (to->term == 0 && to->revision == from->revision)
        return true;
    return to->revision >= from->revision && to->index >= from->index &&
           to->index - from->index >= (uint64_t)(to->revision - from->revision) &&
           (to->term == 0 || to->term >= from->term) &&
           to->compact_revision >= from->compact_revision;
}

const char *snapshot_lineage_break(const struct snapshot_file *earlier,
                                   const struct snapshot_file *later)
{
    struct snapshot_position from, to;
    if (snapshot_position_read(earlier, &from).code || snapshot_position_read(later, &to).code)
        return "one of them has changed while it was read";
    if (!knows_a_member(earlier, later))
        return "they have no member in common, so they come from different clusters";
    if (!histories_agree(earlier, &from, later, &to))
        return "they hold different changes for the same revision, so the cluster was restored or "
               "founded anew between them";
    if (!is_same_log(&from, &to))
        return "their places in the log do not fit their revisions, so the cluster was restored "
               "between them";
    return NULL;
}

void snapshot_lineage_note_history(const char *path, uint64_t history_id)
{
    char text[ID_TEXT_MAX];
    (void)snprintf(text, sizeof(text), "%016" PRIx64, history_id);
    if (history_id)
        (void)lsetxattr(path, HISTORY_ATTRIBUTE, text, strlen(text), 0);
}

uint64_t snapshot_lineage_history(const char *path)
{
    char text[ID_TEXT_MAX];
    uint64_t id;
    ssize_t len = getxattr(path, HISTORY_ATTRIBUTE, text, sizeof(text));
    return len > 0 && err_ok(id_parse(bytes_of(text, (size_t)len), &id)) ? id : 0;
}

const char *snapshot_lineage_other_history(const char *earlier_path, const char *later_path,
                                           struct arena *arena)
{
    uint64_t from = snapshot_lineage_history(earlier_path),
             to = snapshot_lineage_history(later_path);
    if (!from || !to || from == to)
        return NULL;
    return arena_printf(arena, "the history ID has changed from %016" PRIx64 " to %016" PRIx64,
                        from, to);
}
