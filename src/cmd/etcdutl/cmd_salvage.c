#include "etcdutl/etcdutl.h"

#include "offline/files.h"
#include "offline/salvage.h"
#include "tool/progress.h"
#include "wire/json_writer.h"

#include <inttypes.h>

#define O struct data_dir_options
const struct flag salvage_flags[] = {
    STRING_FLAG(
        O, data_dir, "data-dir", "",
        "the member's data directory, or a folder that a repair or a restore has kept (required)"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory of the write-ahead log, if outside the data directory"),
    FLAG_ROW_(FLAG_BOOL, bool, O, replay_wal, "replay-wal", 0, "true",
              "also apply the later entries of the write-ahead log; if the flag is given, fail "
              "unless that log is intact"),
    {0},
};
#undef O

static void print_json(const struct salvage_result *result)
{
    AUTO(buf_done) struct buf line = {0};
    struct json_writer json = json_writer_of(&line);
    json_begin_object(&json, NULL);
    json_put_int(&json, "revision", result->revision);
    json_put_uint(&json, "index", result->index);
    json_end_object(&json);
    json_print_line(&json, stdout);
}

static void report_what_it_may_lack(const struct salvage_result *result)
{
    if (result->newer_db)
        (void)fprintf(stderr, SALVAGE_NEWER_DB ".\n", result->newer_db);
    else if (result->log_index > result->index)
        (void)fprintf(stderr,
                      "It lacks entries %" PRIu64 " to %" PRIu64 " of the write-ahead log.\n",
                      result->index + 1, result->log_index);
    else if (result->log_index == result->index)
        (void)fprintf(stderr,
                      "The write-ahead log has no later entry: it ends at term %" PRIu64
                      ", entry %" PRIu64 ", in cluster %" PRIx64 " with history %" PRIx64 ".\n",
                      result->term, result->index, result->cluster_id, result->history_id);
    else
        (void)fputs(
            "It may lack acknowledged writes, because the newest ones reach the store only after "
            "the write-ahead log.\n",
            stderr);
    if (result->has_lost_dead_bits)
        (void)fputs("It may hold keys that were deleted, because a .dead file is damaged.\n",
                    stderr);
    (void)fputs("Other members and backups may have newer data. Restore the newest.\n", stderr);
}

int etcdutl_run_salvage(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct data_dir_options *options = opaque;
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "snapshot salvage requires exactly one argument");
    if (!*options->data_dir)
        return ctl_fail(CTL_ERROR, "required flag(s) \"data-dir\" not set");
    struct salvage_options salvage = {options->data_dir, options->wal_dir, args.items[0],
                                      options->replay_wal};
    struct salvage_result result;
    const char *why = NULL, *why_without = NULL;
    progress_step_polled("Writing", offline_fs_written_bytes);
    err e = salvage_run(&salvage, &ctl->arena, &result, &why);
    bool leaves_log_out = (err_is(e, ERR_MISMATCH) || err_is(e, ERR_CORRUPT)) &&
                          !flag_given(&ctl->own_flags, "replay-wal");
    if (leaves_log_out) {
        salvage.replays_log = false;
        e = salvage_run(&salvage, &ctl->arena, &result, &why_without);
        why = err_is(e, ERR_CORRUPT) ? why_without : why;
    }
    progress_end();
    if (e.code)
        return ctl_fail(CTL_ERROR, "%s", why);
    if (leaves_log_out && !result.newer_db)
        (void)fprintf(stderr, "Warning: %s\n", why);
    if (strcmp(ctl->options.write_out, "json") == 0)
        print_json(&result);
    else
        (void)printf("Wrote %s with revision %" PRId64 " (entry %" PRIu64 ") from %s\n",
                     salvage.file, result.revision, result.index, result.store_dir);
    (void)fflush(stdout);
    report_what_it_may_lack(&result);
    return CTL_OK;
}
