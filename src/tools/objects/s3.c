/* Objects in a bucket.
 *
 * An object of up to one part is one PUT, and a larger one an upload in parts. The request that
 * makes it appear carries "If-None-Match: *", so that it replaces nothing. If the answer is lost,
 * the repeated request fails on our own object. Each put therefore stores a random ID in the
 * object's metadata, and after a failure asks whose object is there.
 *
 * Choices, with their reasons:
 *  - A status of 200 counts only with the expected XML. S3 sends that status before it joins
 *    the parts, and may then send an error. A listing may be cut off too.
 *  - Only NoSuchKey means that an object is missing. A missing bucket or a proxy's page must
 *    not look like an empty archive.
 *  - Parts have 8 MiB and stay in memory until they are acknowledged. A part must be signed by
 *    its hash and repeated, and the source may be a stream.
 *  - We abort only the uploads that this process began. Others under the same path may belong
 *    to an archiver that still runs. */
#include "base/array.h"
#include "base/check.h"
#include "base/seed.h"
#include "objects/objects_internal.h"
#include "objects/s3_request.h"
#include "objects/secret_file.h"
#include "wire/base64.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#define PART_BYTES     (8 << 20) /* S3 demands 5 MiB of all parts except the last */
#define PARTS_MAX      10000
#define ETAG_BYTES_MAX 200
#define HELD_NAMES_MAX (4 << 20)

struct bucket {
    struct arena arena;
    struct s3_settings settings;
    struct s3_client *client;
    bool lacks_conditions; /* the server has refused If-None-Match */
    bool lists_by_marker;  /* it knows only ListObjects v1 */
};

struct s3_upload {
    struct objects_upload base;
    char put_id[33];
    struct buf part;
    char *upload_query; /* "uploadId=…" while the server keeps parts for us */
    unsigned part_count;
    struct buf part_list; /* XML */
};

/* A request, and the memory of its texts. */
struct call {
    struct objects *objects;
    const char *name;
    struct arena arena;
    struct s3_request request;
};

/* A name of NULL means the bucket. */
static void call_init(struct call *self, struct objects *objects, const char *method,
                      const char *name)
{
    const struct bucket *bucket = objects->state;
    *self = (struct call){.objects = objects, .name = name};
    arena_init(&self->arena, 0);
    const char *key = name ? arena_printf(&self->arena, "%s%s", bucket->settings.prefix, name) : "";
    self->request = (struct s3_request){
        .arena = &self->arena,
        .message = {.method = method, .path = s3_escape(key, "/", &self->arena), .query = ""},
    };
}

static void call_done(struct call *self)
{
    arena_done(&self->arena);
}

static err call_send(struct call *self)
{
    const struct bucket *bucket = self->objects->state;
    return s3_request_run(&self->request, bucket->client);
}

static err call_report(const struct call *self, const char *verb, err result)
{
    if (err_ok(result))
        return OK;
    return objects_fail(self->objects, err_is(result, ERR_UNSUPPORTED) ? ERR_IO : result, verb,
                        self->name, "%s", self->request.reason);
}

static void bucket_free(struct bucket *self)
{
    s3_client_free(self->client);
    secret_arena_done(&self->arena);
    free(self);
}

static err s3_open(struct objects *self)
{
    struct bucket *bucket = calloc(1, sizeof *bucket);
    CHECK(bucket);
    arena_init(&bucket->arena, 0);
    struct s3_identity identity;
    const char *reason;
    if (!err_ok(s3_settings_load(self->place, &bucket->arena, &bucket->settings, &reason)) ||
        !err_ok(s3_identity_load(&bucket->settings, &bucket->arena, &identity, &reason))) {
        err result = objects_fail(self, ERR_USAGE, "use", "", "%s", reason);
        bucket_free(bucket);
        return result;
    }
    bucket->client = s3_client_new(&bucket->settings, &self->settings);
    self->state = bucket;
    return OK;
}

static void s3_close(struct objects *self)
{
    bucket_free(self->state);
}

/* ── Writing ── */

static err s3_upload_begin(struct objects_upload *base)
{
    struct s3_upload *self = (struct s3_upload *)base;
    snprintf(self->put_id, sizeof self->put_id, "%016" PRIx64 "%016" PRIx64, seed_new(),
             seed_new());
    buf_init(&self->part, PART_BYTES);
    buf_init(&self->part_list, 0);
    return buf_printf(&self->part_list,
                      "<CompleteMultipartUpload "
                      "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
}

static void describe_object(const struct s3_upload *self, struct s3_message *message)
{
    const struct bucket *bucket = self->base.objects->state;
    s3_message_add(message, S3_PUT_ID_HEADER, self->put_id);
    s3_message_add(message, "x-amz-server-side-encryption", bucket->settings.encryption);
    s3_message_add(message, "x-amz-server-side-encryption-aws-kms-key-id",
                   bucket->settings.kms_key);
}

/* Object Lock and batches of deletions demand Content-MD5. OpenSSL in FIPS mode has no MD5. */
static void attach_body(struct call *call, struct bytes body)
{
    uint8_t digest[16];
    call->request.message.body = body;
    if (!EVP_Digest(body.data, body.len, digest, NULL, EVP_md5(), NULL))
        return;
    s3_message_add(&call->request.message, "content-md5",
                   base64_text(bytes_of(digest, sizeof digest), &call->arena));
}

static err begin_parts(struct s3_upload *self)
{
    AUTO(call_done) struct call call;
    call_init(&call, self->base.objects, "POST", self->base.name);
    call.request.message.query = "uploads=";
    call.request.root = "InitiateMultipartUploadResult";
    describe_object(self, &call.request.message);
    TRY(call_report(&call, "write", call_send(&call)));
    const char *id = call.request.document.upload_id;
    if (!*id)
        return objects_fail(call.objects, ERR_IO, "write", call.name, "the upload got no ID");
    CHECK(asprintf(&self->upload_query, "uploadId=%s", s3_escape(id, "", &call.arena)) > 0);
    return OK;
}

static bool fits_xml(const char *etag)
{
    return *etag && strlen(etag) <= ETAG_BYTES_MAX && !strpbrk(etag, "<>&");
}

static err send_part(struct s3_upload *self)
{
    if (!self->upload_query)
        TRY(begin_parts(self));
    AUTO(call_done) struct call call;
    call_init(&call, self->base.objects, "PUT", self->base.name);
    if (++self->part_count > PARTS_MAX)
        return objects_fail(call.objects, ERR_IO, "write", call.name, "it has too many parts");
    call.request.message.query =
        arena_printf(&call.arena, "partNumber=%u&%s", self->part_count, self->upload_query);
    attach_body(&call, buf_bytes(&self->part));
    TRY(call_report(&call, "write", call_send(&call)));
    if (!fits_xml(call.request.etag))
        return objects_fail(call.objects, ERR_IO, "write", call.name, "a part got no valid ETag");
    buf_clear(&self->part);
    return buf_printf(&self->part_list, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                      self->part_count, call.request.etag);
}

static err s3_upload_write(struct objects_upload *base, struct bytes piece)
{
    struct s3_upload *self = (struct s3_upload *)base;
    while (piece.len) {
        if (self->part.len == PART_BYTES)
            TRY(send_part(self));
        size_t capacity = PART_BYTES - self->part.len,
               len = piece.len < capacity ? piece.len : capacity;
        TRY(buf_append(&self->part, bytes_of(piece.data, len)));
        piece = bytes_skip(piece, len);
    }
    return OK;
}

enum owner { OWNER_UNKNOWN, OWNER_NOBODY, OWNER_THIS_PUT, OWNER_ANOTHER_PUT };

static enum owner find_owner(const struct s3_upload *self)
{
    AUTO(call_done) struct call call;
    call_init(&call, self->base.objects, "HEAD", self->base.name);
    if (!err_ok(call_send(&call)))
        return call.request.status == 404 ? OWNER_NOBODY : OWNER_UNKNOWN;
    return strcmp(call.request.put_id, self->put_id) == 0 ? OWNER_THIS_PUT : OWNER_ANOTHER_PUT;
}

/* A repeated request finds our object, or misses the upload that it has completed. */
static err send_last(const struct s3_upload *self, struct call *call)
{
    err result = call_send(call);
    if (err_is(result, ERR_EXISTS) || err_is(result, ERR_AGAIN) ||
        strcmp(call->request.document.code, "NoSuchUpload") == 0)
        return find_owner(self) == OWNER_THIS_PUT ? OK : result;
    return result;
}

/* Sends the request that makes the object appear, unless the name is taken. */
static err publish(const struct s3_upload *self, struct call *call)
{
    struct bucket *bucket = self->base.objects->state;
    if (!bucket->lacks_conditions) {
        const struct s3_message plain = call->request.message;
        s3_message_add(&call->request.message, "if-none-match", "*");
        err result = send_last(self, call);
        if (!err_is(result, ERR_UNSUPPORTED))
            return result;
        call->request.message = plain;
    }
    /* Without the server's help, two puts at the same moment may both succeed. */
    enum owner owner = find_owner(self);
    if (owner != OWNER_NOBODY) {
        call->request.reason = "cannot find out whether it exists";
        return owner == OWNER_UNKNOWN ? ERR_IO : ERR_EXISTS;
    }
    TRY(send_last(self, call));
    bucket->lacks_conditions = true;
    return OK;
}

static err probe_conditions(struct call *call)
{
    s3_message_add(&call->request.message, "if-none-match", "*");
    call->request.only_once = true;
    return call_send(call);
}

static err s3_upload_finish(struct objects_upload *base)
{
    struct s3_upload *self = (struct s3_upload *)base;
    AUTO(call_done) struct call call;
    call_init(&call, base->objects, self->upload_query ? "POST" : "PUT", base->name);
    if (self->upload_query) {
        TRY(send_part(self));
        TRY(buf_printf(&self->part_list, "</CompleteMultipartUpload>"));
        call.request.message.query = self->upload_query;
        call.request.message.body = buf_bytes(&self->part_list);
        call.request.root = "CompleteMultipartUploadResult";
        call.request.completes_upload = true;
    } else {
        describe_object(self, &call.request.message);
        attach_body(&call, buf_bytes(&self->part));
    }
    err result = base->is_probe ? probe_conditions(&call) : publish(self, &call);
    if (err_is(result, ERR_EXISTS))
        call.request.reason = "it exists already";
    TRY(call_report(&call, "write", result));
    free(TAKE(self->upload_query));
    return OK;
}

static void s3_upload_done(struct objects_upload *base)
{
    struct s3_upload *self = (struct s3_upload *)base;
    if (self->upload_query) {
        AUTO(call_done) struct call call;
        call_init(&call, base->objects, "DELETE", base->name);
        call.request.message.query = self->upload_query;
        call.request.only_once = true;
        (void)err_ok(call_send(&call)); /* else the parts wait for the bucket's lifecycle rule */
    }
    free(self->upload_query);
    buf_done(&self->part);
    buf_done(&self->part_list);
}

static err s3_delete(struct objects *self, const char *name)
{
    AUTO(call_done) struct call call;
    call_init(&call, self, "DELETE", name);
    err result = call_send(&call);
    return call_report(&call, "delete", err_is(result, ERR_NOT_FOUND) ? OK : result);
}

static err append_xml_text(struct buf *xml, const char *text)
{
    for (; *text; text++)
        TRY(strchr("<>&", *text) ? buf_printf(xml, "&#%d;", *text)
                                 : buf_append(xml, bytes_of(text, 1)));
    return OK;
}

static err write_batch(struct buf *xml, const char *prefix, const char *const *names, size_t count)
{
    TRY(buf_printf(xml, "<Delete>"));
    for (size_t i = 0; i < count; i++) {
        TRY(buf_printf(xml, "<Object><Key>"));
        TRY(append_xml_text(xml, prefix));
        TRY(append_xml_text(xml, names[i]));
        TRY(buf_printf(xml, "</Key></Object>"));
    }
    return buf_printf(xml, "</Delete>");
}

static bool s3_delete_batch(struct objects *self, const char *const *names, size_t count)
{
    const struct bucket *bucket = self->state;
    AUTO(buf_done) struct buf xml = {0};
    CHECK(err_ok(write_batch(&xml, bucket->settings.prefix, names, count)));
    AUTO(call_done) struct call call;
    call_init(&call, self, "POST", NULL);
    call.request.message.query = "delete=";
    call.request.root = "DeleteResult";
    attach_body(&call, buf_bytes(&xml));
    return err_ok(call_send(&call)) && call.request.document.deleted_count == count;
}

/* ── Reading ── */

static err s3_get(struct objects *self, const char *name,
                  err (*take)(void *ctx, struct bytes piece), void *ctx)
{
    AUTO(call_done) struct call call;
    call_init(&call, self, "GET", name);
    call.request.take = take;
    call.request.ctx = ctx;
    err result = call_send(&call);
    if (err_is(result, ERR_NOT_FOUND))
        call.request.reason = "it does not exist";
    return call_report(&call, "read", result);
}

/* Not every server lists in the order of names: rclone's has sorted by time. */
struct listing {
    const char *prefix;
    const char *after;
    char *token; /* of the next page; malloc */
    err (*visit)(void *ctx, const struct objects_entry *entry);
    void *ctx;
    bool is_by_marker;      /* the token is a marker */
    const char *stem;       /* as objects_kind's `list` takes it */
    struct arena arena;     /* of the held names */
    struct s3_listed *held; /* not visited yet; their keys lack the prefix */
    size_t count, cap;
    char visited[OBJECTS_NAME_BYTES_MAX + 2]; /* the last name, with a folder's slash */
};

static void listing_done(struct listing *self)
{
    free(self->token);
    free(self->held);
    arena_done(&self->arena);
}

static void hold(struct listing *self, struct s3_listed listed)
{
    if (!bytes_has_prefix(bytes_str(listed.key), bytes_str(self->prefix)))
        return;
    const char *name = listed.key + strlen(self->prefix), *slash = strchr(name, '/');
    if (strcmp(name, self->after) <= 0 || (slash && slash[1]) ||
        strlen(name) >= sizeof self->visited)
        return;
    listed.key = arena_copy_str(&self->arena, bytes_str(name));
    self->held = array_grow(self->held, self->count, &self->cap, sizeof listed);
    self->held[self->count++] = listed;
}

static int compare_held(const void *a, const void *b)
{
    return strcmp(((const struct s3_listed *)a)->key, ((const struct s3_listed *)b)->key);
}

static err visit_held(struct listing *self, struct objects *objects, const char *folder)
{
    if (self->count)
        qsort(self->held, self->count, sizeof *self->held, compare_held);
    for (size_t i = 0; i < self->count; i++) {
        const struct s3_listed *listed = &self->held[i];
        int order = strcmp(listed->key, self->visited);
        if (order < 0) {
            objects->settings.streams_listings = false;
            return objects_fail(objects, ERR_AGAIN, "list", folder,
                                "the server's pages are out of order; the next listing sorts them");
        }
        snprintf(self->visited, sizeof self->visited, "%s", listed->key);
        char *slash = strchr(listed->key, '/');
        if (slash)
            *slash = '\0';
        const struct objects_entry entry = {listed->key, slash != NULL, listed->size_bytes,
                                            listed->modified_s};
        if (order > 0 && objects_name_is_valid(entry.name))
            TRY(self->visit(self->ctx, &entry));
    }
    self->count = 0;
    arena_reset(&self->arena);
    return OK;
}

/* Without encoding-type, because Huawei's OBS would then repeat the first page for ever. */
static const char *marker_query(const struct listing *self, struct arena *arena)
{
    const char *marker = self->token;
    if (!marker && *self->after)
        marker = arena_printf(arena, "%s%s", self->prefix, self->after);
    return arena_printf(arena, "delimiter=%%2F%s%s&prefix=%s%s", marker ? "&marker=" : "",
                        s3_escape(marker ? marker : "", "", arena),
                        s3_escape(self->prefix, "", arena),
                        s3_escape(self->stem ? self->stem : "", "", arena));
}

static const char *page_query(const struct listing *self, struct arena *arena)
{
    if (self->is_by_marker)
        return marker_query(self, arena);
    const char *query = arena_printf(
        arena, "delimiter=%%2F&encoding-type=url&list-type=2&prefix=%s%s",
        s3_escape(self->prefix, "", arena), s3_escape(self->stem ? self->stem : "", "", arena));
    if (self->token)
        return arena_printf(arena, "continuation-token=%s&%s", s3_escape(self->token, "", arena),
                            query);
    if (*self->after)
        return arena_printf(arena, "%s&start-after=%s%s", query, s3_escape(self->prefix, "", arena),
                            s3_escape(self->after, "", arena));
    return query;
}

static const char *next_token(const struct listing *self, const struct s3_document *page)
{
    if (!self->is_by_marker)
        return page->next_token;
    return *page->next_marker || !page->listed_count ? page->next_marker
                                                     : page->listed[page->listed_count - 1].key;
}

/* Leaves no token after the last page. Fails also: ERR_UNSUPPORTED if the first page shows that the
 * server refuses ListObjects v2, or answers it as v1. */
static err list_page(struct listing *self, struct objects *objects, const char *folder)
{
    AUTO(call_done) struct call call;
    call_init(&call, objects, "GET", NULL);
    call.name = folder;
    call.request.message.query = page_query(self, &call.arena);
    call.request.root = "ListBucketResult";
    if (self->stem && !objects->settings.is_urgent)
        call.request.probe_query =
            page_query(&(struct listing){self->prefix, "", .is_by_marker = self->is_by_marker,
                                         .stem = "no-such-folder/"},
                       &call.arena);
    err result = call_send(&call);
    const struct s3_document *page = &call.request.document;
    if (!self->is_by_marker && !self->token &&
        (err_ok(result) ? page->is_truncated && !*page->next_token
                        : err_is(result, ERR_UNSUPPORTED)))
        return ERR_UNSUPPORTED;
    if (result.code && self->stem && (call.request.was_silent || call.request.status / 100 == 5))
        call.request.reason = arena_printf(
            &call.arena,
            "%s (a versioned bucket needs the lifecycle rules NoncurrentVersionExpiration and "
            "ExpiredObjectDeleteMarker, or delete markers slow its listings down)",
            call.request.reason);
    TRY(call_report(&call, "list", result));
    const char *token = next_token(self, page);
    /* A listing that ended early would make the newest objects look lost. */
    if (page->is_truncated && (!*token || (self->token && strcmp(self->token, token) == 0)))
        return objects_fail(objects, ERR_IO, "list", folder, "the server names no next page");
    free(TAKE(self->token));
    if (page->is_truncated) {
        self->token = strdup(token);
        CHECK(self->token);
    }
    for (size_t i = 0; i < page->listed_count; i++)
        hold(self, page->listed[i]);
    if (self->count > HELD_NAMES_MAX)
        return objects_fail(objects, ERR_IO, "list", folder, "it has too many names to sort");
    return OK;
}

static err s3_list(struct objects *self, const char *folder, const char *stem, const char *after,
                   err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx)
{
    struct bucket *bucket = self->state;
    char prefix[2 * (OBJECTS_NAME_BYTES_MAX + 1) + 1];
    snprintf(prefix, sizeof prefix, "%s%s%s", bucket->settings.prefix, folder, *folder ? "/" : "");
    struct listing listing = {
        prefix,      after, .visit = visit, .ctx = ctx, .is_by_marker = bucket->lists_by_marker,
        .stem = stem};
    arena_init(&listing.arena, 0);
    err result;
    do {
        result = list_page(&listing, self, folder);
        if (err_is(result, ERR_UNSUPPORTED)) {
            listing.is_by_marker = true;
            result = list_page(&listing, self, folder);
            bucket->lists_by_marker = err_ok(result);
        }
        if (err_ok(result) && (self->settings.streams_listings || !listing.token))
            result = visit_held(&listing, self, folder);
    } while (err_ok(result) && listing.token);
    listing_done(&listing);
    return result;
}

const struct objects_kind objects_kind_s3 = {
    .upload_bytes = sizeof(struct s3_upload),
    .open = s3_open,
    .close = s3_close,
    .upload_begin = s3_upload_begin,
    .upload_write = s3_upload_write,
    .upload_finish = s3_upload_finish,
    .upload_done = s3_upload_done,
    .get = s3_get,
    .list = s3_list,
    .delete = s3_delete,
    .delete_batch = s3_delete_batch,
};
