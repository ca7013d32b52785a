#include "etcdctl/revert.h"

#include "base/check.h"
#include "cli/text.h"
#include "etcdctl/key_pager.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct {
    const char *planned, *done; /* in the simple form */
    const char *name;           /* in JSON */
} words[KEY_ACTION_COUNT] = {
    [KEY_CREATE] = {"create", "created", "create"},
    [KEY_UPDATE] = {"update", "updated", "update"},
    [KEY_DELETE] = {"delete", "deleted", "delete"},
    [KEY_CHANGED] = {"changed", "changed", "changed"},
    [KEY_CONFLICT] = {"conflict", "conflict", "conflict"},
    [KEY_UNKNOWN] = {"unknown", "unknown", "unknown"},
    [KEY_LEASED] = {"leased", "leased", "leased"},
    [KEY_LEASE_ENDED] = {"lease ended", "lease ended", "lease_ended"},
    [KEY_TOO_LARGE] = {"too large", "too large", "too_large"},
};

/* ── Keys ── */

static void print_line(const struct revert *self, const char *label, struct bytes text)
{
    if (!text.data)
        return;
    (void)printf("%-12s", label);
    (self->ctl->options.hex ? text_hex : text_quote)(stdout, text);
    (void)putchar('\n');
}

/* Each key is printed at once. This goes on in the list of keys, which the first key opens. */
static struct json_writer resume_json(const struct revert_command *command, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json.needs_comma = command->has_reported;
    if (!command->has_reported) {
        json_begin_object(&json, NULL);
        json_begin_array(&json, "keys");
    }
    return json;
}

static void put_base64(struct json_writer *json, const char *name, struct bytes text)
{
    if (text.data)
        json_put_base64(json, name, text);
}

void revert_report_key(struct revert *self, const struct key_edit *edit)
{
    struct revert_command *command = (struct revert_command *)self;
    bool is_applied = self->applies;
    struct bytes before = edit->before, after = self->shows_values ? edit->value : BYTES_NONE;
    if (is_applied && key_action_writes(edit->action) && !edit->written_at)
        return;
    if (self->ctl->format == FORMAT_SIMPLE) {
        print_line(self, is_applied ? words[edit->action].done : words[edit->action].planned,
                   edit->key);
        print_line(self, "  now", before);
        print_line(self, "  target", after);
        return;
    }
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = resume_json(command, &out);
    command->has_reported = true;
    json_begin_object(&json, NULL);
    json_put_text(&json, "action", words[edit->action].name);
    put_base64(&json, "key", edit->key);
    put_base64(&json, "now", before);
    put_base64(&json, "target", after);
    json_end_object(&json);
    (void)fwrite(out.data, 1, out.len, stdout);
}

/* ── Commands ── */

static const char *command_with(const struct revert_command *self, const char *flags)
{
    const struct revert_options *options = self->options;
    struct arena *arena = &self->revert.ctl->arena;
    const char *keys = "";
    bool needs_dashes = false;
    for (unsigned i = 0; i < self->args.count; i++) {
        keys = arena_printf(arena, "%s %s", keys, text_shell_word(self->args.items[i], arena));
        needs_dashes |= self->args.items[i][0] == '-';
    }
    flags = arena_printf(arena, "%s%s%s%s", options->prefix ? " --prefix" : "",
                         options->from_key ? " --from-key" : "", options->leased ? " --leased" : "",
                         flags);
    return arena_printf(arena, needs_dashes ? "etcdctl%s revert%s --%s" : "etcdctl%s revert%s%s",
                        ctl_connection_flags(self->revert.ctl), needs_dashes ? flags : keys,
                        needs_dashes ? keys : flags);
}

/* The same revert from this file, or else from the cluster. seen 0: its preview. */
static const char *revert_from(const struct revert_command *self, const char *file, int64_t seen)
{
    const struct revert_options *options = self->options;
    struct arena *arena = &self->revert.ctl->arena;
    const char *flags =
        *file ? arena_printf(arena, " --from %s", text_shell_word(file, arena)) : "";
    /* Also for a snapshot, because a backup job may replace the file after the preview. */
    flags = arena_printf(arena, "%s --rev %" PRId64 "%s%s", flags,
                         options->revision ?: self->revert.source.span.last,
                         options->unknown ? " --unknown" : "",
                         options->conflicts ? " --conflicts" : "");
    if (self->revert.rule.shared)
        flags = arena_printf(arena, "%s --shared %" PRId64, flags, self->revert.rule.shared);
    if (*options->undo)
        flags = arena_printf(arena, "%s --undo %s", flags, text_shell_word(options->undo, arena));
    if (seen)
        flags = arena_printf(arena, "%s --seen %" PRId64 " --apply", flags, seen);
    return command_with(self, flags);
}

static int by_revision(const void *left, const void *right)
{
    const struct revisions *a = left, *b = right;
    return (a->first > b->first) - (a->first < b->first);
}

static const char *undo_command(const struct revert_command *self)
{
    const struct revert *revert = &self->revert;
    struct arena *arena = &revert->ctl->arena;
    struct revisions *spans = revert->written;
    AUTO(buf_done) struct buf list = {0};
    if (spans)
        qsort(spans, revert->written_count, sizeof *spans, by_revision);
    for (size_t i = 0; spans && i < revert->written_count;) {
        struct revisions span = spans[i++];
        while (i < revert->written_count && spans[i].first <= span.last + 1 &&
               spans[i].is_doubtful == span.is_doubtful)
            span.last = spans[i++].last;
        CHECK(
            err_ok(buf_printf(&list, span.first < span.last ? ",%" PRId64 "-%" PRId64 : ",%" PRId64,
                              span.first, span.last)));
        CHECK(err_ok(buf_printf(&list, "%s", span.is_doubtful ? "?" : "")));
    }
    return command_with(
        self,
        arena_printf(arena, " --rev %" PRId64 " --undo %s", spans ? spans->first - 1 : revert->now,
                     list.len ? text_shell_word(
                                    arena_copy_str(arena, bytes_skip(buf_bytes(&list), 1)), arena)
                              : "none"));
}

static const char *next_command(const struct revert_command *self)
{
    return self->revert.applies
               ? undo_command(self)
               : revert_from(self, self->options->snapshot, self->revert.rule.seen);
}

/* Only a run that has read the file names the compaction, so pasted steps never lose the source. */
int revert_report_full(const struct revert_command *self)
{
    const struct revert *revert = &self->revert;
    const char *flags = ctl_connection_flags(revert->ctl);
    const char *file = arena_printf(&revert->ctl->arena, "revert-%" PRId64 ".db", revert->now);
    int64_t present = 0;
    if (!revert->has_source)
        return ctl_fail(
            CTL_ERROR,
            "%s. Only a compaction frees space, and it would destroy revision %" PRId64
            ". So revert from a snapshot, which deletes first and prints the next steps:\n"
            "  etcdctl%s snapshot save %s\n  %s",
            err_text(ERR_NO_SPACE), revert->target, flags, file,
            revert_from(self, file, revert->rule.seen));
    return key_probe(revert->ctl, revert->range.key, 0, &present)
               ?: ctl_fail(CTL_ERROR,
                           "%s, so only the deletions are done. Free their space, or raise "
                           "--quota-backend-bytes, and preview the rest:\n"
                           "  etcdctl%s compaction --physical %" PRId64
                           "\n"
                           "  etcdctl%s defrag --cluster\n  etcdctl%s alarm disarm\n  %s",
                           err_text(ERR_NO_SPACE), flags, present, flags, flags,
                           revert_from(self, self->options->snapshot, 0));
}

/* ── The end ── */

static void end_json(const struct revert_command *command, bool is_complete)
{
    const struct revert *self = &command->revert;
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = resume_json(command, &out);
    json_end_array(&json);
    json_begin_object(&json, "counts");
    for (enum key_action action = 0; action < KEY_ACTION_COUNT; action++)
        if (words[action].name)
            json_put_uint(&json, words[action].name, self->counts[action]);
    json_end_object(&json);
    json_put_bool(&json, "complete", is_complete);
    if (self->applies || is_complete) {
        json_put_int(&json, "seen", self->rule.seen);
        json_put_text(&json, self->applies ? "undo" : "apply", next_command(command));
    }
    json_end_object(&json);
    json_print_line(&json, stdout);
}

static void print_counts(const struct revert *self)
{
    const uint64_t *counts = self->counts;
    const char *before = "; left alone: ";
    (void)printf(self->applies ? "%" PRIu64 " created, %" PRIu64 " updated, %" PRIu64 " deleted"
                               : "%" PRIu64 " to create, %" PRIu64 " to update, %" PRIu64
                                 " to delete",
                 counts[KEY_CREATE], counts[KEY_UPDATE], counts[KEY_DELETE]);
    for (enum key_action action = KEY_CHANGED; action <= KEY_TOO_LARGE; action++) {
        if (!counts[action])
            continue;
        (void)printf("%s%" PRIu64 " %s", before, counts[action], words[action].done);
        before = ", ";
    }
    (void)puts(".");
}

static void end_text(const struct revert_command *self, int code, bool has_next)
{
    const struct revert *revert = &self->revert;
    print_counts(revert);
    if (code)
        (void)puts("The revert is not complete. To finish it, run the same command again.");
    if (revert->applies || has_next)
        (void)printf("%s:\n  %s\n",
                     has_next ? "Nothing was changed. To apply this"
                              : "To preview an undo, until the next compaction",
                     next_command(self));
    if (!revert->applies && revert->counts[KEY_LEASED])
        (void)puts(
            "A key with a live lease may be a lock or a registration. --leased includes it.");
    if (revert->counts[KEY_UNKNOWN])
        (void)printf("Another client may have written or deleted an unknown key: %s. --unknown includes it.\n",
                     revert->ours.watch.mute ?: revert->later.watch.mute
                         ?: revert->rule.known_after || revert->later.watch.missed
                         ? "a compaction has removed the history"
                         : "it had its target state before the revert's last run");
    if (revert->counts[KEY_CONFLICT])
        (void)puts(
            "Both sites have changed a key in conflict. --values shows both, and --conflicts takes "
            "the snapshot's.");
}

int revert_report_end(struct revert_command *self, int code)
{
    const struct revert *revert = &self->revert;
    const uint64_t *counts = revert->counts;
    bool has_next =
        !revert->applies && (counts[KEY_CREATE] || counts[KEY_UPDATE] || counts[KEY_DELETE]);
    if (revert->ctl->format == FORMAT_JSON)
        end_json(self, !code && !revert->unwritten_count);
    else if (!code || revert->applies)
        end_text(self, code, has_next);
    (void)fflush(stdout);
    if (!code && !revert->has_met_key)
        (void)fprintf(stderr, "No key matches, neither now nor in the target%s.\n",
                      revert_range_hint(revert));
    if (code || has_next)
        return code;
    if (revert->unwritten_count)
        return revert_report_full(self);
    if (counts[KEY_TOO_LARGE])
        return ctl_fail(CTL_ERROR, "keys did not fit into a transaction; see --max-request-bytes");
    if (counts[KEY_CHANGED] && !revert->rule.undone)
        return ctl_fail(CTL_ERROR,
                        "keys have changed since the preview; preview again to see them");
    if (counts[KEY_CHANGED] || counts[KEY_CONFLICT] || counts[KEY_UNKNOWN])
        return ctl_fail(CTL_ERROR,
                        "keys were left alone, so that no other client's write is undone");
    return CTL_OK;
}
