/* Copies of nightly snapshots, as the objects
 *
 *     HOST/etcd-snapshot-YYYYMMDDTHHMMSSZ-revision-N.db      a snapshot; the time is UTC
 *     HOST/etcd-snapshot-YYYYMMDDTHHMMSSZ-revision-N.db.keep  empty; that copy is never removed
 *     HOST/etcd-snapshot-YYYYMMDDTHHMMSSZ-revision-N.db.before-restore
 *                                                  empty; that copy stays as long as its day does
 *     HOST/etcd-snapshot-YYYYMMDDTHHMMSSZ-revision-N.db.history-ID
 *                                                  empty; only if the host keeps no snapshots
 *
 * The names hold all that rotation needs, so no copy of an earlier day has to be downloaded.
 *
 * Choices, with their reasons:
 *  - A copy takes the verdict on its snapshot. It is downloaded to identify it only if no
 *    attribute names it. Comparing two copies would need disk space for both.
 *  - A copy from before a restore has its own marker. No release may remove a .keep, because an
 *    operator may have set it. */
#include "nightly/nightly.h"

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "job/job.h"
#include "objects/objects.h"
#include "offline/snapshot_file.h"
#include "snapshot/snapshot_digest.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#define DIGITS_4 "[0-9][0-9][0-9][0-9]"
#define NAME_PATTERN \
    "etcd-snapshot-" DIGITS_4 DIGITS_4 "T" DIGITS_4 "[0-9][0-9]Z-revision-+([0-9]).db"
#define UNTIL_DAY_END  (sizeof "etcd-snapshot-YYYYMMDD" - 1)
#define UNTIL_REVISION (sizeof "etcd-snapshot-YYYYMMDDTHHMMSSZ-revision-" - 1)
#define KEEP_SUFFIX    ".keep"
#define RESTORE_SUFFIX ".before-restore"
#define HISTORY_INFIX  ".history-"
#define MARK_PATTERN   NAME_PATTERN "@(" RESTORE_SUFFIX "|" HISTORY_INFIX "+([0-9a-f]))"

#define BYTES_PER_TAG_BYTE 1024 /* encryption adds less than that */
/* The metrics of a failed night must not wait for a dead bucket. */
#define MEASURE_PATIENCE_MS 3000
/* The encrypted copies of a host that has made none for so long stop no other host. */
#define RETIRED_S (INT64_C(7) * 86400)

/* An empty object that goes with its copy. */
struct mark {
    const char *name;
    struct mark *next;
};

struct copy {
    const char *name; /* without the host */
    int64_t revision, modified_s;
    int64_t made_s; /* by its name, unless the storage had it earlier */
    uint64_t size_bytes;
    bool is_kept;
    struct mark *marks;
    struct copy *earlier;
};

/* The copies of one host. */
struct copies {
    struct arena *arena;
    struct objects *objects;
    const char *host;
    struct copy *last;        /* by name */
    struct mark *stray_marks; /* their copies are gone */
};

static atomic_bool must_stop;

static const char *object_name(const struct copies *self, const char *name)
{
    return arena_printf(self->arena, "%s/%s", self->host, name);
}

static const char *full_name(const struct copies *self, const char *name)
{
    return arena_printf(self->arena, "%s/%s/%s", objects_place(self->objects), self->host, name);
}

static const char *name_of_now(struct arena *arena, int64_t revision)
{
    struct tm now;
    char moment[sizeof "YYYYMMDDTHHMMSSZ"];
    CHECK(gmtime_r(&(time_t){time(NULL)}, &now) &&
          strftime(moment, sizeof moment, "%Y%m%dT%H%M%SZ", &now));
    return arena_printf(arena, "etcd-snapshot-%s-revision-%" PRId64 ".db", moment, revision);
}

static int64_t made_at(const struct objects_entry *entry)
{
    struct tm named = {0};
    if (!strptime(entry->name, "etcd-snapshot-%Y%m%dT%H%M%SZ", &named))
        return entry->modified_s;
    int64_t named_s = timegm(&named);
    return entry->modified_s && entry->modified_s < named_s ? entry->modified_s : named_s;
}

static void add_mark(struct arena *arena, struct mark **marks, const char *name)
{
    struct mark *mark = ARENA_NEW(arena, struct mark);
    *mark = (struct mark){arena_copy_str(arena, bytes_str(name)), *marks};
    *marks = mark;
}

static bool has_mark(const struct copy *copy, const char *suffix)
{
    for (const struct mark *mark = copy->marks; mark; mark = mark->next)
        if (strcmp(mark->name + strlen(copy->name), suffix) == 0)
            return true;
    return false;
}

static err put_mark(const struct copies *self, struct copy *copy, const char *suffix)
{
    const char *name = arena_printf(self->arena, "%s%s", copy->name, suffix);
    err result = objects_put(self->objects, object_name(self, name), BYTES_NONE);
    TRY(err_is(result, ERR_EXISTS) ? OK : result);
    add_mark(self->arena, &copy->marks, name);
    return OK;
}

static err remove_marks(const struct copies *self, const struct mark *marks)
{
    for (; marks; marks = marks->next)
        TRY(objects_delete(self->objects, object_name(self, marks->name)));
    return OK;
}

static err add_copy(void *ctx, const struct objects_entry *entry)
{
    struct copies *self = ctx;
    if (self->last &&
        strcmp(entry->name, arena_printf(self->arena, "%s" KEEP_SUFFIX, self->last->name)) == 0)
        self->last->is_kept = true;
    if (!entry->is_folder && fnmatch(MARK_PATTERN, entry->name, FNM_EXTMATCH) == 0) {
        bool has_copy =
            self->last && strncmp(entry->name, self->last->name, strlen(self->last->name)) == 0;
        add_mark(self->arena, has_copy ? &self->last->marks : &self->stray_marks, entry->name);
    }
    if (entry->is_folder || fnmatch(NAME_PATTERN, entry->name, FNM_EXTMATCH) != 0)
        return OK;
    struct copy *copy = ARENA_NEW(self->arena, struct copy);
    *copy = (struct copy){.name = arena_copy_str(self->arena, bytes_str(entry->name)),
                          .revision = strtoll(entry->name + UNTIL_REVISION, NULL, 10),
                          .modified_s = entry->modified_s,
                          .made_s = made_at(entry),
                          .size_bytes = entry->size_bytes,
                          .earlier = self->last};
    self->last = copy;
    return OK;
}

static err copies_load(struct copies *self)
{
    self->last = NULL;
    self->stray_marks = NULL;
    TRY(objects_open(self->objects));
    return objects_list(self->objects, self->host, "", add_copy, self);
}

/* ── Verifying ── */

/* snapshot_digest wants the digest as a piece of its own, so the newest bytes are held back. */
struct verification {
    struct snapshot_digest digest;
    struct buf held;
};

static err verify_piece(void *ctx, struct bytes piece)
{
    struct verification *self = ctx;
    TRY(buf_append(&self->held, piece));
    if (self->held.len > SNAPSHOT_DIGEST_BYTES) {
        size_t len = self->held.len - SNAPSHOT_DIGEST_BYTES;
        snapshot_digest_take(&self->digest, bytes_of(self->held.data, len));
        buf_consume(&self->held, len);
    }
    return OK;
}

static bool verify_copy(const struct copies *self, const char *name)
{
    struct verification check = {0};
    CHECK(snapshot_digest_init(&check.digest));
    err result = objects_get(self->objects, object_name(self, name), verify_piece, &check);
    snapshot_digest_take(&check.digest, buf_bytes(&check.held));
    bool is_intact = err_ok(result) && snapshot_digest_is_there(&check.digest) &&
                     snapshot_digest_is_right(&check.digest);
    snapshot_digest_done(&check.digest);
    buf_done(&check.held);
    if (!err_ok(result))
        job_say(0, "%s", objects_failure(self->objects));
    if (!is_intact)
        printf("%s: %s\n", err_ok(result) || err_is(result, ERR_CORRUPT) ? "damaged" : "unreadable",
               full_name(self, name));
    return is_intact;
}

static bool has_digest(const struct copies *self, const char *name, struct bytes digest)
{
    struct verification check = {0};
    CHECK(snapshot_digest_init(&check.digest));
    bool is_same =
        err_ok(objects_get(self->objects, object_name(self, name), verify_piece, &check)) &&
        bytes_equal(buf_bytes(&check.held), digest);
    snapshot_digest_done(&check.digest);
    buf_done(&check.held);
    return is_same;
}

/* ── Copying ── */

static err compare_piece(void *ctx, struct bytes piece)
{
    struct bytes *expected = ctx;
    if (!bytes_has_prefix(*expected, piece))
        return ERR_MISMATCH;
    *expected = bytes_skip(*expected, piece.len);
    return OK;
}

/* Writes the object and reads it back. A run within the same second may have written it already. */
static bool upload(const struct copies *self, const char *name, struct bytes content)
{
    const char *object = object_name(self, name);
    err written = objects_put(self->objects, object, content);
    err result = err_is(written, ERR_EXISTS) ? OK : written;
    if (err_ok(result))
        result = objects_get(self->objects, object, compare_piece, &content);
    if (err_ok(result) && !content.len)
        return true;
    if (!err_ok(result) && !err_is(result, ERR_MISMATCH) && !err_is(result, ERR_CORRUPT))
        return job_say(false, "%s", objects_failure(self->objects));
    job_say(0, "%s gives back other bytes than were written", full_name(self, name));
    if (err_ok(written) && !err_ok(objects_delete(self->objects, object)))
        job_say(0, "%s", objects_failure(self->objects));
    return false;
}

struct stream {
    struct objects_upload *upload;
    const struct space *space;
    struct snapshot_digest digest;
    err written;
    bool lacks_space;
};

static void stream_piece(void *ctx, const ProtobufCMessage *message)
{
    struct stream *self = ctx;
    const Etcdserverpb__SnapshotResponse *piece = (const void *)message;
    const struct bytes blob = bytes_of(piece->blob.data, piece->blob.len);
    snapshot_digest_take(&self->digest, blob);
    self->lacks_space = self->lacks_space || !space_admits(self->space, blob.len);
    if (err_ok(self->written) && !self->lacks_space)
        self->written = objects_upload_write(self->upload, blob);
}

static bool upload_from_member(const struct copies *self, const char *name, struct ctl *ctl,
                               const struct space *space)
{
    AUTO(objects_upload_freep) struct objects_upload *object = NULL;
    if (!err_ok(objects_upload_new(self->objects, object_name(self, name), &object)))
        return job_say(false, "%s", objects_failure(self->objects));
    struct stream stream = {object, space};
    const Etcdserverpb__SnapshotRequest message = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    const struct client_request request = {.method = &client_maintenance_snapshot,
                                           .message = &message.base,
                                           .timeout_ms = CLIENT_NO_TIMEOUT,
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .piece = stream_piece,
                                           .pieces_pass = true,
                                           .ctx = &stream};
    const ProtobufCMessage *response;
    const char *reason = NULL;
    CHECK(snapshot_digest_init(&stream.digest));
    bool is_intact = !ctl_try(ctl, &request, &response, &reason) &&
                     snapshot_digest_is_there(&stream.digest) &&
                     snapshot_digest_is_right(&stream.digest);
    snapshot_digest_done(&stream.digest);
    if (!is_intact)
        return job_say(false, "no valid snapshot from %s: %s", ctl->options.endpoints.items[0],
                       reason ? reason : "its digest is wrong");
    if (stream.lacks_space)
        return false;
    if (!err_ok(stream.written) || !err_ok(objects_upload_finish(object)))
        return job_say(false, "%s", objects_failure(self->objects));
    return verify_copy(self, name);
}

static bool is_intact_at(const void *copies, const char *path)
{
    return verify_copy(copies, basename(path));
}

static const struct copy *find_copy(const struct copies *self, const char *name)
{
    const struct copy *copy = self->last;
    while (copy && strcmp(copy->name, name) != 0)
        copy = copy->earlier;
    return copy;
}

static bool remove_copy(const void *copies, const char *path, const char *reason)
{
    const struct copies *self = copies;
    const struct copy *copy = find_copy(self, basename(path));
    err result = objects_delete(self->objects, object_name(self, copy->name));
    if (err_ok(result)) {
        job_say(0, "removed %s: %s", path, reason);
        result = remove_marks(self, copy->marks);
    }
    return err_ok(result) || job_say(false, "%s", objects_failure(self->objects));
}

/* `new_name` is NULL before the upload. That copy need not be listed, and it is the last of its day
 * even if a wrong clock has dated another later. */
static struct inventory inventory_of(const struct copies *self, uint64_t keep, const char *new_name)
{
    struct inventory inventory = {
        .arena = self->arena,
        .noun = "copy",
        .plural = "copies",
        .folder = arena_printf(self->arena, "%s/%s", objects_place(self->objects), self->host),
        .host = self->host,
        .keep = keep,
        .zero_keeps_all = true,
        .today = inventory_day_of(name_of_now(self->arena, 0)),
        .is_intact = is_intact_at,
        .remove = remove_copy,
        .ctx = self};
    size_t count = 0;
    for (const struct copy *copy = self->last; copy; copy = copy->earlier)
        count++;
    inventory.items = ARENA_ARRAY(self->arena, struct retention_item, count + 1);
    int32_t counted_day = 0, new_day = new_name ? inventory_day_of(new_name) : 0;
    if (new_name)
        inventory.items[inventory.count++] = (struct retention_item){
            full_name(self, new_name), RETENTION_DAILY, new_day, .is_new = true};
    for (const struct copy *copy = self->last; copy; copy = copy->earlier) {
        if (new_name && strcmp(copy->name, new_name) == 0)
            continue;
        int32_t day = inventory_day_of(copy->name);
        enum retention_role role = RETENTION_PROTECTED;
        if (!copy->is_kept) {
            role = day != counted_day && day != new_day ? RETENTION_DAILY
                   : has_mark(copy, RESTORE_SUFFIX)     ? RETENTION_BEFORE_RESTORE
                                                        : RETENTION_SUPERSEDED;
            counted_day = day;
        }
        inventory.items[inventory.count++] = (struct retention_item){
            full_name(self, copy->name), role, day, copy->made_s, copy->made_s};
    }
    return inventory;
}

/* As in the folder: the last copy from before a fall of the revision stays. */
static err protect_if_higher(const struct copies *self, const struct nightly *nightly,
                             struct copy *copy, const struct nightly_snapshot *saved)
{
    if (!copy || copy->is_kept || !nightly_has_fallen(nightly, copy->revision, saved, saved->path))
        return OK;
    const char *mark = arena_printf(self->arena, "%s" KEEP_SUFFIX, object_name(self, copy->name));
    err result = objects_put(self->objects, mark, BYTES_NONE);
    TRY(err_is(result, ERR_EXISTS) ? OK : result);
    copy->is_kept = true;
    job_say(0, "the revision went back from %" PRId64 " to %" PRId64 "%s; keeping %s",
            copy->revision, saved->revision,
            copy->revision > saved->revision ? "" : NIGHTLY_BUT_FOR_BUMP,
            full_name(self, copy->name));
    return OK;
}

static const char *history_suffix(const struct copies *self, const struct nightly_snapshot *saved)
{
    return arena_printf(self->arena, HISTORY_INFIX "%016" PRIx64, saved->history_id);
}

/* A host that backs up often and keeps no snapshot has nothing else to compare, and would keep
 * every copy. A failure costs only the space of one. */
static void note_history(const struct copies *self, const char *new_name,
                         const struct nightly_snapshot *saved)
{
    const struct copy *last = self->last;
    if (saved->history_id && !saved->continuity.has_earlier && last &&
        (inventory_day_of(last->name) == inventory_day_of(new_name) ||
         has_mark(last, history_suffix(self, saved))))
        (void)put_mark(self, &(struct copy){.name = new_name}, history_suffix(self, saved));
}

/* The verdict on the previous snapshot holds only for a copy of that very snapshot. After a failed
 * upload, the last copy is of an older one. */
static bool is_continued(const struct copies *self, const struct copy *copy,
                         const struct nightly_snapshot *saved)
{
    const struct continuity *continuity = &saved->continuity;
    if (!continuity->has_earlier)
        return has_mark(copy, history_suffix(self, saved));
    return continuity->continues && copy->revision == continuity->revision &&
           (strcmp(full_name(self, copy->name), continuity->copy) == 0 ||
            has_digest(self, copy->name, bytes_of(continuity->digest, sizeof continuity->digest)));
}

static err protect_if_restored(const struct copies *self, struct copy *copy, const char *new_name,
                               const struct nightly_snapshot *saved)
{
    if (!copy || copy->is_kept || has_mark(copy, RESTORE_SUFFIX) ||
        strcmp(copy->name, new_name) == 0 ||
        inventory_day_of(copy->name) != inventory_day_of(new_name) ||
        is_continued(self, copy, saved))
        return OK;
    TRY(put_mark(self, copy, RESTORE_SUFFIX));
    job_say(0, "keeping %s until its day expires, because the cluster may have been restored since",
            full_name(self, copy->name));
    return OK;
}

/* Passes over the copies that a wrong clock has dated later. */
static struct copy *newest_before(const struct copies *self, const char *new_name)
{
    struct copy *newest = self->last;
    while (newest && strncmp(newest->name, new_name, UNTIL_REVISION) > 0)
        newest = newest->earlier;
    return newest;
}

static err protect(const struct copies *self, const struct nightly *nightly, const char *new_name,
                   const struct nightly_snapshot *saved)
{
    TRY(protect_if_higher(self, nightly, newest_before(self, new_name), saved));
    return protect_if_higher(self, nightly, self->last, saved);
}

/* A full disk may refuse even a mark, so this comes after making space, which spares young copies.
 */
static bool protect_before_restore(const struct copies *self, const char *new_name,
                                   const struct nightly_snapshot *saved)
{
    struct copy *newest = newest_before(self, new_name);
    err result = protect_if_restored(self, newest, new_name, saved);
    if (err_ok(result) && newest != self->last)
        result = protect_if_restored(self, self->last, new_name, saved);
    return err_ok(result) || job_say(false, "%s", objects_failure(self->objects));
}

static bool upload_file(struct copies *self, const char *name, const struct nightly_snapshot *saved,
                        const struct space *space, const struct inventory *inventory)
{
    const char *path = saved->path, *reason;
    AUTO(snapshot_file_close) struct snapshot_file file;
    if (!err_ok(snapshot_file_glance(&file, path, self->arena, &reason)))
        return job_say(false, "cannot read %s: %s", path, reason);
    uint64_t bytes = file.map_bytes + file.map_bytes / BYTES_PER_TAG_BYTE + SPACE_METADATA_BYTES;
    if (space->folder && inventory_make_space(inventory, space, bytes)) {
        space_await(space, bytes);
        if (!err_ok(copies_load(self)))
            return job_say(false, "%s", objects_failure(self->objects));
    }
    return space_admits(space, file.map_bytes) && protect_before_restore(self, name, saved) &&
           upload(self, name, bytes_of(file.map, file.map_bytes));
}

/* A bucket may list the new copy only later. The metrics would count its day as lost, and a check
 * would not find it. */
static void await_listed(struct copies copies, const char *name)
{
    uint64_t since_ms = clock_mono_ms();
    while (objects_place_is_url(objects_place(copies.objects)) && err_ok(copies_load(&copies)) &&
           !find_copy(&copies, name) && objects_await_listing(copies.objects, since_ms)) {
    }
}

static bool rotate(const struct copies *self, const char *new_name, uint64_t keep)
{
    const struct inventory inventory = inventory_of(self, keep, new_name);
    if (!inventory_rotate(&inventory))
        return false;
    return !keep || err_ok(remove_marks(self, self->stray_marks)) ||
           job_say(false, "%s", objects_failure(self->objects));
}

static err stop_reading(void *ctx, struct bytes piece)
{
    return ERR_CANCELED;
}

/* Reads the beginning of the newest copy. One that is frozen or damaged tells nothing. */
static err probe_encryption(const struct copies *self, int64_t since_s)
{
    const struct copy *newest = self->last;
    for (const struct copy *copy = newest; copy; copy = copy->earlier)
        if (copy->made_s > newest->made_s)
            newest = copy;
    if (!newest || newest->made_s < since_s)
        return OK;
    err result = objects_get(self->objects, object_name(self, newest->name), stop_reading, NULL);
    return objects_lacks_keys(self->objects) || err_is(result, ERR_UNREACHABLE) ? result : OK;
}

static err probe_host(void *own_copies, const struct objects_entry *entry)
{
    const struct copies *own = own_copies;
    struct copies copies = {own->arena, own->objects, entry->name};
    if (!entry->is_folder || strcmp(entry->name, own->host) == 0 || !err_ok(copies_load(&copies)))
        return OK;
    return probe_encryption(&copies, own->last ? time(NULL) - RETIRED_S : 0);
}

/* A lost or mistyped setting must not put plain text beside encrypted copies: this host's newest,
 * or that of another host, if it may read them. Before a host's first copy, old ones count too. */
static bool check_encryption(struct copies *self)
{
    if (job_setting("BACKUP_KEY_FILE", NULL))
        return true;
    err result = probe_encryption(self, 0);
    if (err_ok(result))
        result = objects_list(self->objects, "", "", probe_host, self);
    if (!objects_lacks_keys(self->objects) && !err_is(result, ERR_UNREACHABLE))
        return true;
    job_say(0, "%s", objects_failure(self->objects));
    if (objects_lacks_keys(self->objects))
        job_say(
            0,
            "nothing is copied to %s, because it holds encrypted backups; set BACKUP_KEY_FILE. "
            "To copy without encryption on purpose, begin that file with the line `unencrypted`",
            objects_place(self->objects));
    return false;
}

static void on_terminate(int number)
{
    must_stop = true;
}

bool nightly_copy(const struct nightly *self, struct nightly_snapshot *saved)
{
    struct arena *arena = &self->ctl->arena;
    AUTO(objects_freep)
    struct objects *objects = objects_new(
        self->copy_to, &(struct objects_settings){.for_writing = true, .stop = &must_stop});
    struct copies copies = {arena, objects, self->host};
    const char *name = name_of_now(arena, saved->revision);
    signal(SIGTERM, on_terminate); /* so that S3 is told to drop the parts */
    if (!err_ok(copies_load(&copies)))
        return job_say(false, "%s", objects_failure(objects));
    if (!check_encryption(&copies))
        return false;
    /* The marks come first: once the new copy exists, no later run would see the restore. */
    if (!err_ok(protect(&copies, self, name, saved)))
        return job_say(false, "%s", objects_failure(objects));
    const struct space space = objects_place_is_url(self->copy_to)
                                   ? (struct space){0}
                                   : space_of(self->copy_to, saved->size.used_bytes);
    const struct inventory inventory = inventory_of(&copies, self->keep, NULL);
    restore_points_remember(&self->findings->copies, &inventory);
    if (saved->path ? !upload_file(&copies, name, saved, &space, &inventory)
                    : !protect_before_restore(&copies, name, saved) ||
                          !upload_from_member(&copies, name, self->ctl, &space))
        return false;
    if (saved->path)
        continuity_note_copy(saved->path, full_name(&copies, name));
    note_history(&copies, name, saved);
    await_listed(copies, name);
    if (space.folder && !saved->lacks_leader)
        inventory_remove_marks(&inventory);
    printf("Snapshot copied to %s\n", full_name(&copies, name));
    return !saved->path || saved->lacks_leader || rotate(&copies, name, self->keep);
}

/* ── Checking ── */

static err load_and_measure(struct copies *self, const struct nightly *nightly)
{
    TRY(copies_load(self));
    const struct inventory inventory = inventory_of(self, nightly->keep, NULL);
    restore_points_measure(&nightly->findings->copies, &inventory);
    return OK;
}

void nightly_measure_copies(const struct nightly *self)
{
    AUTO(objects_freep)
    struct objects *objects =
        objects_new(self->copy_to, &(struct objects_settings){.patience_ms = MEASURE_PATIENCE_MS});
    (void)load_and_measure(&(struct copies){&self->ctl->arena, objects, self->host}, self);
}

bool nightly_check_copy(const struct nightly *self)
{
    AUTO(objects_freep)
    struct objects *objects = objects_new(self->copy_to, &(struct objects_settings){0});
    struct copies copies = {&self->ctl->arena, objects, self->host};
    if (!err_ok(load_and_measure(&copies, self)))
        return job_say(false, "%s", objects_failure(objects));
    const struct copy *newest = copies.last;
    if (!newest) {
        printf("no copy of %s in %s\n", self->host, objects_place(objects));
        return false;
    }
    for (const struct copy *copy = newest; copy; copy = copy->earlier)
        if (copy->modified_s > newest->modified_s)
            newest = copy;
    int64_t age_s = time(NULL) - newest->modified_s;
    if (age_s <= self->max_age_s && !verify_copy(&copies, newest->name))
        return false;
    printf("%s: %s, copied %" PRId64 " minutes ago\n", age_s > self->max_age_s ? "too old" : "ok",
           full_name(&copies, newest->name), age_s / 60);
    return age_s <= self->max_age_s;
}

/* ── Listing ── */

/* The copies of all hosts. */
struct listing {
    struct arena *arena;
    struct objects *objects;
    struct nightly_copy *rows;
    size_t count, cap;
};

static void listing_done(struct listing *self)
{
    free(self->rows);
}

static err add_host(void *ctx, const struct objects_entry *entry)
{
    struct listing *self = ctx;
    struct copies copies = {self->arena, self->objects, entry->name};
    if (entry->is_folder)
        TRY(copies_load(&copies));
    for (const struct copy *copy = copies.last; copy; copy = copy->earlier) {
        self->rows = array_grow(self->rows, self->count, &self->cap, sizeof *self->rows);
        self->rows[self->count++] =
            (struct nightly_copy){full_name(&copies, copy->name), copy->revision, copy->made_s,
                                  copy->size_bytes, copy->is_kept};
    }
    return OK;
}

static int newest_first(const void *left, const void *right)
{
    const struct nightly_copy *a = left, *b = right;
    if (a->made_s != b->made_s)
        return a->made_s > b->made_s ? -1 : 1;
    if (a->revision != b->revision)
        return a->revision > b->revision ? -1 : 1;
    return strcmp(a->full_name, b->full_name);
}

err nightly_list_copies(struct objects *objects, struct arena *arena,
                        const struct nightly_copy **ret_copies, size_t *ret_count)
{
    AUTO(listing_done) struct listing listing = {arena, objects};
    TRY(objects_open(objects));
    TRY(objects_list(objects, "", "", add_host, &listing));
    if (listing.count)
        qsort(listing.rows, listing.count, sizeof *listing.rows, newest_first);
    struct nightly_copy *copies = ARENA_ARRAY(arena, struct nightly_copy, listing.count);
    for (size_t i = 0; i < listing.count; i++)
        copies[i] = listing.rows[i];
    *ret_copies = copies;
    *ret_count = listing.count;
    return OK;
}
