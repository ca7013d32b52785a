#include "datadir/import.h"

#include "bolt/reader.h"
#include "datadir/index_lag.h"
#include "datadir/namesake.h"
#include "datadir/placeholder.h"
#include "datadir/remedy.h"
#include "io/marker.h"
#include "state/ids.h"
#include "state/snapshot_load.h"
#include "wal/snap_file.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define MARK_NAME  "imported"
#define MARK_BYTES 17 /* the index in hex, a newline */

static const char *remedy(err e)
{
    return err_is(e, ERR_CORRUPT) ? "if etcd cannot start from it either, " REMEDY_REPLACE
                                  : remedy_of(e);
}

/* Passes OK on. `what` may be NULL. */
static err refuse(const struct import *self, err e, const char *what, const char **ret_reason)
{
    if (e.code)
        *ret_reason = arena_printf(self->arena, "%s of another etcd cannot be taken over: %s; %s",
                                   self->path, what ?: err_text(e), remedy(e));
    return e;
}

/* ── The mark ───────────────────────────────────────────────────────────────────────────────── */

static void mark_text(uint64_t index, char text[MARK_BYTES + 1])
{
    (void)snprintf(text, MARK_BYTES + 1, "%016" PRIx64 "\n", index);
}

static err mark_write(const struct storage_build_config *build, uint64_t index, struct arena *arena)
{
    char name[STORAGE_STORE_NAME_BYTES], text[MARK_BYTES + 1];
    const char *dir =
        arena_printf(arena, "%s/%s", build->parent, storage_store_name(index, ".staged", name));
    mark_text(index, text);
    return marker_write(build->fs, dir, MARK_NAME, bytes_str(text));
}

bool import_is_frame(const struct io_fs *fs, const char *parent, uint64_t store_index,
                     uint64_t frame_index)
{
    char name[STORAGE_STORE_NAME_BYTES], dir[PATH_MAX], want[MARK_BYTES + 1], have[MARK_BYTES];
    size_t got = 0;
    mark_text(frame_index, want);
    (void)snprintf(dir, sizeof(dir), "%s/%s", parent, storage_store_name(store_index, "", name));
    err e = marker_read(fs, dir, MARK_NAME, have, sizeof(have), &got);
    return err_ok(e) && got == MARK_BYTES && memcmp(have, want, MARK_BYTES) == 0;
}

/* ── What the file says ─────────────────────────────────────────────────────────────────────── */

static err conf_read(const struct bolt_file *file, struct arena *arena,
                     struct raft_conf_state *ret_conf, struct bolt_fault *fault)
{
    struct bolt_cursor at;
    *ret_conf = (struct raft_conf_state){0};
    err e = bolt_cursor_open(&at, file, BYTES_LIT("members"), fault);
    if (err_is(e, ERR_NOT_FOUND)) {
        fault->what = "no bucket members: not a store of an etcd that has run";
        return ERR_CORRUPT;
    }
    TRY(e);
    for (;;) {
        struct bytes key, value;
        struct member member;
        bool found, promote;
        TRY(bolt_cursor_next(&at, &key, &value, &found, fault));
        if (!found)
            break;
        e = member_parse_json(value, arena, &member, &promote);
        struct raft_id_set *set = member.learner ? &ret_conf->learners : &ret_conf->voters;
        if (e.code || set->count == RAFT_MEMBERS_MAX) {
            fault->what = "its member list is invalid or too long";
            return ERR_CORRUPT;
        }
        set->ids[set->count++] = member.id;
    }
    if (ret_conf->voters.count)
        return OK;
    fault->what = "no member may vote";
    return ERR_CORRUPT;
}

/* Staging reports a list of members that cannot be read. */
static err check_namesakes(const struct import *self, const struct bolt_file *file,
                           const char **ret_reason)
{
    struct bolt_cursor at;
    struct bytes key, value;
    struct member members[RAFT_MEMBERS_MAX];
    size_t count = 0;
    bool found, promote;
    if (bolt_cursor_open(&at, file, BYTES_LIT("members"), NULL).code)
        return OK;
    while (count < RAFT_MEMBERS_MAX && err_ok(bolt_cursor_next(&at, &key, &value, &found, NULL)) &&
           found && err_ok(member_parse_json(value, self->arena, &members[count], &promote)))
        count++;
    return namesake_check(self->config, self->build.owner.member_id, members, count, self->arena,
                          ret_reason);
}

static uint64_t term_in_log(const struct import *self, uint64_t index)
{
    uint64_t term;
    if (err_ok(wal_log_term(self->log, index, &term)))
        return term;
    return self->recovery->last_term;
}

/* ── The .snap file ─────────────────────────────────────────────────────────────────────────── */

struct snap {
    const struct io_fs *fs;
    struct bytes file; /* mapped; empty: there is none, and the snapshot is all zeros */
    const char *path;
    struct raft_snapshot snapshot;
};

static void snap_done(struct snap *self)
{
    if (self->file.len)
        io_unmap(self->fs, (void *)(uintptr_t)self->file.data, self->file.len);
    *self = (struct snap){.fs = self->fs};
}

/* Leaves `snap` empty if the file is damaged, or if the log does not lead from it to `index`. */
static err snap_try(const struct import *self, const char *name, uint64_t index, struct snap *snap)
{
    const char *suffix = strrchr(name, '.');
    if (!suffix || strcmp(suffix, ".snap") != 0)
        return OK;
    const char *path = arena_printf(self->arena, "%s/%s", self->snap_dir, name);
    err e = io_map_path(snap->fs, IO_CWD, path, &snap->file);
    if (e.code)
        return err_is(e, ERR_CORRUPT) ? OK : e;
    snap->path = path;
    uint64_t term;
    if (snap_file_decode(snap->file, &snap->snapshot).code || snap->snapshot.index > index ||
        wal_log_term(self->log, snap->snapshot.index, &term).code || term != snap->snapshot.term)
        snap_done(snap);
    return OK;
}

static err snap_find_newest(const struct import *self, uint64_t index, struct snap *snap)
{
    int dir;
    struct io_names names;
    TRY(io_open(snap->fs, IO_CWD, self->snap_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_list(snap->fs, dir, &names);
    io_close(snap->fs, dir);
    TRY(e);
    for (size_t i = names.count; i > 0 && err_ok(e) && snap->file.len == 0; i--)
        e = snap_try(self, names.names[i - 1].text, index, snap);
    io_names_done(&names);
    return e;
}

static err check_log_leads_to(const struct import *self, const struct snap *snap, uint64_t index,
                              struct bolt_fault *fault)
{
    if (index > self->recovery->last_index)
        fault->what =
            "it is ahead of the write-ahead log, so its members are not known; start that etcd "
            "once more and stop it cleanly";
    else if (snap->snapshot.index + 1 < self->recovery->first_index)
        fault->what =
            "no whole .snap file beside it fits the write-ahead log, so its members are not known";
    else
        return OK;
    return ERR_CORRUPT;
}

/* ── Staging ────────────────────────────────────────────────────────────────────────────────── */

/* etcd's file, and what a store is built from besides. */
struct source {
    struct bytes bytes;
    struct bolt_file file;
    struct bolt_fault fault;
    struct snapshot_facts facts;
    struct snap snap;
    struct raft_conf_state conf;
    bool is_copied_in; /* a snapshot in a v2 backup */
    bool replays;      /* the members come from the .snap file and the log */
};

static void source_done(struct source *self)
{
    if (self->bytes.len)
        io_unmap(self->snap.fs, (void *)(uintptr_t)self->bytes.data, self->bytes.len);
    snap_done(&self->snap);
}

static err source_open(struct source *self, const struct io_fs *fs, const char *path)
{
    self->snap.fs = fs;
    TRY(io_map_path(fs, IO_CWD, path, &self->bytes));
    TRY(bolt_file_open(&self->file, self->bytes, &self->fault));
    return snapshot_facts_read(&self->file, &self->facts, &self->fault);
}

uint64_t import_db_index(const struct io_fs *fs, const char *path)
{
    AUTO(source_done) struct source source = {0};
    (void)source_open(&source, fs, path);
    return source.facts.index;
}

struct cluster_version import_db_version(const struct io_fs *fs, const char *path)
{
    AUTO(source_done) struct source source = {0};
    (void)source_open(&source, fs, path);
    return source.facts.cluster_version;
}

bool import_is_backups_log(struct segment_owner owner)
{
    return owner.cluster_id == owner.member_id + 1;
}

bool import_db_lists(const struct bolt_file *db, uint64_t member_id)
{
    char id[ID_TEXT_MAX];
    struct bytes unused;
    return bolt_bucket_find(db, BYTES_LIT("members"), bytes_str(id_text(member_id, id)), &unused);
}

/* The guide of etcd 3.3 copies a snapshot into a v2 backup. Like the backup's own db, it then has
 * the index and the members of another log. */
static err source_open_for(struct source *self, const struct import *import)
{
    const struct segment_owner owner = import->build.owner;
    TRY(source_open(self, import->build.fs, import->path));
    self->is_copied_in = !self->facts.is_v2_backup && import_is_backups_log(owner) &&
                         !import_db_lists(&self->file, owner.member_id);
    self->facts.is_v2_backup |= self->is_copied_in;
    return OK;
}

static bool is_just_restored(const struct import *self, const struct source *source)
{
    return source->snap.snapshot.index == self->index && source->snap.snapshot.term == 1;
}

static err find_members(const struct import *self, struct source *source)
{
    const struct raft_snapshot *snapshot = &source->snap.snapshot;
    TRY(snap_find_newest(self, self->stored_index, &source->snap));
    /* `snapshot restore` of etcd 3.4 leaves the old cluster's term and members in the file. */
    source->replays = source->facts.is_before_3_6 || source->facts.is_v2_backup ||
                      (is_just_restored(self, source) && source->facts.term != 1);
    source->conf = snapshot->conf_state;
    return source->replays ? check_log_leads_to(self, &source->snap, self->index, &source->fault)
                           : conf_read(&source->file, self->arena, &source->conf, &source->fault);
}

static err find_lag(const struct import *self, const struct source *source, struct index_lag *lag)
{
    return index_lag_find(lag, &source->file, self->stored_index, self->log,
                          self->recovery->state.commit);
}

/* at_least: the index of a snapshot that the log is known to go on from; 0: none. */
static err try_file(struct import *self, uint64_t at_least, const char **ret_reason)
{
    AUTO(source_done) struct source source = {0};
    err e = source_open_for(&source, self);
    if (e.code && !source.bytes.len && err_is(e, ERR_NOT_FOUND))
        return OK;
    TRY(refuse(self, e, source.fault.what, ret_reason));
    uint64_t index = source.facts.index > at_least ? source.facts.index : at_least;
    if (source.facts.is_v2_backup) { /* its tool has removed entries, and renumbered the others */
        uint64_t last = self->has_store ? 0 : self->recovery->state.commit;
        bool is_too_old = source.is_copied_in && index < self->recovery->snapshot.index;
        index = index < last && !is_too_old ? index : last;
    }
    self->stored_index = index;
    if (!at_least && !source.facts.is_v2_backup && source.facts.is_before_3_6 &&
        (!self->has_store || index > self->frame_index) &&
        index >= self->recovery->snapshot.index) {
        struct index_lag lag = {0};
        TRY(refuse(self, find_lag(self, &source, &lag), NULL, ret_reason));
        index = lag.index;
    }
    bool is_needed = index && (!self->has_store || index > self->frame_index) &&
                     (at_least || index >= self->recovery->snapshot.index);
    /* A file that is too old for the log still shows whose host this is, if no store does. */
    if (self->will_serve && (is_needed || !self->has_store))
        TRY(check_namesakes(self, &source.file, ret_reason));
    if (is_needed && source.facts.is_too_new) {
        *ret_reason = arena_printf(self->arena, "%s: " REMEDY_TOO_NEW, self->path);
        return ERR_MISMATCH;
    }
    self->index = is_needed ? index : 0;
    e = is_needed ? find_members(self, &source) : OK;
    self->has_v2_store = source.replays || (!index && !self->has_store);
    self->snap_path = source.snap.path;
    return refuse(self, e, source.fault.what, ret_reason);
}

err import_find(struct import *self, const char **ret_reason)
{
    const struct io_fs *fs = self->build.fs;
    uint64_t snapshot = self->recovery->snapshot.index;
    self->path = arena_printf(self->arena, "%s/db", self->snap_dir);
    err e = placeholder_is_at(fs, self->path) ? OK : try_file(self, 0, ret_reason);
    /* An etcd that was started without an export fails, and may leave a db without any bucket. Our
     * store and the log need no db; whether they are complete is checked afterwards. */
    if (!err_is(e, ERR_CORRUPT) || !self->has_store || import_db_index(fs, self->path))
        TRY(e);
    if (self->index || snapshot == 0 || (self->has_store && snapshot <= self->frame_index))
        return OK;
    self->path = arena_printf(self->arena, "%s/%016" PRIx64 ".snap.db", self->snap_dir, snapshot);
    return try_file(self, snapshot, ret_reason);
}

static err build(struct import *self, struct source *source, struct index_lag *lag)
{
    const struct io_fs *fs = self->build.fs;
    const struct raft_snapshot *snapshot = &source->snap.snapshot;
    TRY(source_open_for(source, self));
    if (lag) {
        TRY(find_lag(self, source, lag));
        self->index = lag->index;
    }
    TRY(find_members(self, source));
    bool has_term = source->facts.term && !source->replays;
    struct staged_store staged = {.build = self->build,
                                  .settings = store_settings_of(self->config),
                                  .term = has_term ? source->facts.term
                                                   : term_in_log(self, self->index),
                                  .conf = &source->conf,
                                  .log = source->replays ? self->log : NULL,
                                  .lag = lag,
                                  .is_v2_backup = source->facts.is_v2_backup,
                                  .v2_store_index = snapshot->index};
    if (is_just_restored(self, source))
        staged.bumped_revision = snapshot_pending_bump(&source->file, &source->facts);
    if (source->replays || snapshot->index == self->index)
        staged.v2_store = snapshot->data;
    staged.build.index = self->index;
    TRY(staged_store_make(&staged, source->bytes, self->arena, &source->fault.what));
    source->fault.what = NULL;
    TRY(mark_write(&staged.build, self->index, self->arena));
    if (self->has_store)
        TRY(storage_store_rename(fs, self->build.parent, self->store_index, "", ".aside"));
    return storage_store_rename(fs, self->build.parent, self->index, ".staged", "");
}

err import_run(struct import *self, const char **ret_reason)
{
    struct index_lag lag = {0};
    bool lags = self->index > self->stored_index;
    for (;;) { /* each try ends at a lower index than the one before */
        AUTO(source_done) struct source source = {0};
        uint64_t disproved = lag.disproved;
        err e = build(self, &source, lags ? &lag : NULL);
        if (lag.disproved == disproved)
            return refuse(self, e, source.fault.what, ret_reason);
    }
}
