#include "etcdctl/revert.h"

#include "base/check.h"
#include "cli/text.h"
#include "wire/base64.h"
#include "wire/json.h"

#include <inttypes.h>

static const struct {
    const char *planned, *done; /* in the simple form */
    const char *name;           /* in JSON */
} words[KEY_ACTION_COUNT] = {
    [KEY_CREATE] = {"create", "created", "create"},
    [KEY_UPDATE] = {"update", "updated", "update"},
    [KEY_DELETE] = {"delete", "deleted", "delete"},
    [KEY_CHANGED] = {"changed", "changed", "changed"},
    [KEY_CONFLICT] = {"conflict", "conflict", "conflict"},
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

static void put_base64(struct buf *out, const char *name, struct bytes text)
{
    if (!text.data)
        return;
    CHECK(err_ok(buf_printf(out, ",\"%s\":\"", name)));
    CHECK(err_ok(base64_write(text, out)));
    CHECK(err_ok(buf_append(out, BYTES_LIT("\""))));
}

void revert_report_key(struct revert *self, const struct key_edit *edit, struct bytes before)
{
    bool is_applied = self->options->apply;
    struct bytes after = self->options->values ? edit->value : BYTES_NONE;
    if (is_applied && key_action_writes(edit->action) && !edit->is_written)
        return; /* an error has ended the round */
    self->counts[edit->action]++;
    if (self->ctl->format == FORMAT_SIMPLE) {
        print_line(self, is_applied ? words[edit->action].done : words[edit->action].planned,
                   edit->key);
        print_line(self, "  now", before);
        print_line(self, "  target", after);
        return;
    }
    AUTO(buf_done) struct buf out = {0};
    CHECK(
        err_ok(buf_printf(&out, "%s{\"action\":\"%s\"",
                          self->reported_count++ ? "," : "{\"keys\":[", words[edit->action].name)));
    put_base64(&out, "key", edit->key);
    put_base64(&out, "now", before);
    put_base64(&out, "target", after);
    CHECK(err_ok(buf_append(&out, BYTES_LIT("}"))));
    (void)fwrite(out.data, 1, out.len, stdout);
}

/* ── Commands ── */

static const char *command_with(const struct revert *self, const char *flags)
{
    const struct revert_options *options = self->options;
    struct arena *arena = &self->ctl->arena;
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
                        ctl_connection_flags(self->ctl), needs_dashes ? flags : keys,
                        needs_dashes ? keys : flags);
}

static const char *apply_command(const struct revert *self)
{
    const struct revert_options *options = self->options;
    struct arena *arena = &self->ctl->arena;
    const char *flags = "";
    if (*options->snapshot)
        flags = arena_printf(arena, " --from %s", text_shell_word(options->snapshot, arena));
    /* Also for a snapshot, because a backup job may replace the file after the preview. */
    flags = arena_printf(arena, "%s --rev %" PRId64, flags,
                         options->revision ?: self->history.span.last);
    if (options->shared)
        flags = arena_printf(arena, "%s --shared %" PRId64, flags, options->shared);
    return command_with(self,
                        arena_printf(arena, "%s --seen %" PRId64 " --apply", flags, self->seen));
}

static const char *undo_command(const struct revert *self)
{
    return command_with(self, arena_printf(&self->ctl->arena, " --rev %" PRId64, self->seen));
}

/* ── The end ── */

static void put_command(struct buf *out, const char *name, const char *command)
{
    CHECK(err_ok(buf_printf(out, ",\"%s\":", name)));
    CHECK(err_ok(wire_json_write_string(bytes_str(command), WIRE_JSON_GO, out)));
}

static void end_json(const struct revert *self, bool is_complete)
{
    AUTO(buf_done) struct buf out = {0};
    const char *comma = "";
    CHECK(err_ok(buf_printf(&out, "%s],\"counts\":{", self->reported_count ? "" : "{\"keys\":[")));
    for (enum key_action action = 0; action < KEY_ACTION_COUNT; action++) {
        if (!words[action].name)
            continue;
        CHECK(err_ok(buf_printf(&out, "%s\"%s\":%" PRIu64, comma, words[action].name,
                                self->counts[action])));
        comma = ",";
    }
    CHECK(err_ok(buf_printf(&out, "},\"complete\":%s", is_complete ? "true" : "false")));
    if (self->options->apply || is_complete) {
        CHECK(err_ok(buf_printf(&out, ",\"seen\":%" PRId64, self->seen)));
        put_command(&out, self->options->apply ? "undo" : "apply",
                    self->options->apply ? undo_command(self) : apply_command(self));
    }
    CHECK(err_ok(buf_append(&out, BYTES_LIT("}\n"))));
    (void)fwrite(out.data, 1, out.len, stdout);
}

static void print_counts(const struct revert *self)
{
    const uint64_t *counts = self->counts;
    const char *before = "; left alone: ";
    (void)printf(self->options->apply
                     ? "%" PRIu64 " created, %" PRIu64 " updated, %" PRIu64 " deleted"
                     : "%" PRIu64 " to create, %" PRIu64 " to update, %" PRIu64 " to delete",
                 counts[KEY_CREATE], counts[KEY_UPDATE], counts[KEY_DELETE]);
    for (enum key_action action = KEY_CHANGED; action <= KEY_TOO_LARGE; action++) {
        if (!counts[action])
            continue;
        (void)printf("%s%" PRIu64 " %s", before, counts[action], words[action].done);
        before = ", ";
    }
    (void)puts(".");
}

void revert_report_end(struct revert *self, bool is_complete)
{
    const uint64_t *counts = self->counts;
    bool has_writes = counts[KEY_CREATE] || counts[KEY_UPDATE] || counts[KEY_DELETE];
    if (self->ctl->format == FORMAT_JSON) {
        end_json(self, is_complete);
        return;
    }
    if (!is_complete && !self->options->apply)
        return;
    print_counts(self);
    if (!is_complete)
        (void)puts("The revert is not complete. To finish it, run the same command again.");
    if (self->options->apply)
        (void)printf("To preview an undo, until the next compaction:\n  %s\n", undo_command(self));
    else if (has_writes)
        (void)printf("Nothing was changed. To apply this:\n  %s\n", apply_command(self));
    if (!self->options->apply && counts[KEY_LEASED])
        (void)puts(
            "A key with a live lease may be a lock or a registration. --leased includes it.");
}
