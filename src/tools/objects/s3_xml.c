#include "objects/s3_xml.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/number.h"
#include "base/percent.h"
#include "base/time_text.h"

#include <ctype.h>
#include <expat.h>
#include <limits.h>

#define TEXT_BYTES_MAX (32 << 10) /* a session's token is the longest */
#define DEPTH_MAX      16

struct reader {
    XML_Parser parser;
    struct arena *arena;
    struct s3_document document;
    unsigned depth; /* 1 inside the root */
    struct buf text;
    struct s3_listed entry; /* the child of the root that is being read */
    struct s3_listed *listed;
    size_t listed_cap;
    bool is_url_encoded;
};

static bool is(const char *name, const char *wanted)
{
    return strcmp(name, wanted) == 0;
}

const struct s3_document s3_document_empty = {
    .root = "", .code = "", .message = "", .upload_id = "", .next_token = "", .next_marker = ""};

static void stop(struct reader *self)
{
    XML_StopParser(self->parser, XML_FALSE);
}

static char *text_of(struct reader *self)
{
    return arena_copy_str(self->arena, buf_bytes(&self->text));
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct reader *self = ctx;
    buf_clear(&self->text);
    if (++self->depth == 1)
        self->document.root = arena_copy_str(self->arena, bytes_str(name));
    else if (self->depth == 2)
        self->entry = (struct s3_listed){0};
    else if (self->depth > DEPTH_MAX)
        stop(self);
}

static void on_text(void *ctx, const char *text, int len)
{
    struct reader *self = ctx;
    if (self->depth > 1 && !err_ok(buf_append(&self->text, bytes_of(text, (size_t)len))))
        stop(self);
}

static err end_field_of_entry(struct reader *self, const char *name)
{
    if (is(name, "Key") || is(name, "Prefix"))
        self->entry.key = text_of(self);
    if (is(name, "Size"))
        TRY(number_read_unsigned(text_of(self), 10, &self->entry.size_bytes));
    int64_t wall_ns;
    if (is(name, "LastModified") && err_ok(time_text_parse(buf_bytes(&self->text), &wall_ns)))
        self->entry.modified_s = wall_ns / 1000000000;
    return OK;
}

static err end_child_of_root(struct reader *self, const char *name)
{
    struct s3_document *document = &self->document;
    if (is(name, "Code"))
        document->code = text_of(self);
    else if (is(name, "Message"))
        document->message = text_of(self);
    else if (is(name, "UploadId"))
        document->upload_id = text_of(self);
    else if (is(name, "Deleted"))
        document->deleted_count++;
    else if (is(name, "NextContinuationToken"))
        document->next_token = text_of(self);
    else if (is(name, "NextMarker"))
        document->next_marker = text_of(self);
    else if (is(name, "IsTruncated"))
        document->is_truncated = is(text_of(self), "true");
    else if (is(name, "EncodingType"))
        self->is_url_encoded = is(text_of(self), "url");
    else if (is(name, "Contents") || is(name, "CommonPrefixes")) {
        if (!self->entry.key)
            return ERR_SYNTAX;
        self->listed = array_grow(self->listed, document->listed_count, &self->listed_cap,
                                  sizeof *self->listed);
        self->listed[document->listed_count++] = self->entry;
    }
    return OK;
}

/* STS nests an error one level deeper than S3 does. */
static void end_field_of_sts(struct reader *self, const char *name)
{
    struct s3_document *document = &self->document;
    if (is(document->root, "ErrorResponse") && is(name, "Code"))
        document->code = text_of(self);
    else if (is(document->root, "ErrorResponse") && is(name, "Message"))
        document->message = text_of(self);
    else if (is(name, "AccessKeyId"))
        document->credentials.key_id = text_of(self);
    else if (is(name, "SecretAccessKey"))
        document->credentials.secret = text_of(self);
    else if (is(name, "SessionToken"))
        document->credentials.token = text_of(self);
    else if (is(name, "Expiration"))
        document->expiration = text_of(self);
}

static void on_end(void *ctx, const char *name)
{
    struct reader *self = ctx;
    if (self->depth > 2)
        end_field_of_sts(self, name);
    if ((self->depth == 3 && !err_ok(end_field_of_entry(self, name))) ||
        (self->depth == 2 && !err_ok(end_child_of_root(self, name))))
        stop(self);
    self->depth--;
    buf_clear(&self->text);
}

static void on_doctype(void *ctx, const char *name, const char *system_id, const char *public_id,
                       int has_internal_subset)
{
    stop(ctx);
}

/* S3 encodes keys as forms do, with '+' for a space. A zero byte must not shorten a key into
 * another one, so it becomes a different control character. */
static void decode(char *key)
{
    for (char *plus = key; (plus = strchr(plus, '+'));)
        *plus = ' ';
    size_t len = percent_decode(bytes_str(key), (uint8_t *)key);
    for (char *zero = key; (zero = memchr(zero, 0, len - (size_t)(zero - key)));)
        *zero = 1;
    key[len] = '\0';
}

static int compare_listed(const void *a, const void *b)
{
    return strcmp(((const struct s3_listed *)a)->key, ((const struct s3_listed *)b)->key);
}

/* Only now, because EncodingType may follow the keys. */
static void finish_listing(struct reader *self)
{
    size_t count = self->document.listed_count;
    self->document.listed = ARENA_ARRAY(self->arena, struct s3_listed, count);
    for (size_t i = 0; i < count; i++) {
        if (self->is_url_encoded)
            decode(self->listed[i].key);
        self->document.listed[i] = self->listed[i];
    }
    qsort(self->document.listed, count, sizeof *self->listed, compare_listed);
}

err s3_document_read(struct bytes xml, struct arena *arena, struct s3_document *ret_document)
{
    /* While S3 joins the parts of an upload it sends spaces, even before the XML declaration. */
    while (xml.len && isspace(xml.data[0]))
        xml = bytes_skip(xml, 1);
    if (xml.len == 0 || xml.len > INT_MAX)
        return ERR_SYNTAX;
    struct reader self = {
        .parser = XML_ParserCreate(NULL),
        .arena = arena,
        .document = s3_document_empty,
    };
    CHECK(self.parser);
    buf_init(&self.text, TEXT_BYTES_MAX);
    XML_SetUserData(self.parser, &self);
    XML_SetElementHandler(self.parser, on_start, on_end);
    XML_SetCharacterDataHandler(self.parser, on_text);
    XML_SetStartDoctypeDeclHandler(self.parser, on_doctype);
    bool is_good =
        XML_Parse(self.parser, (const char *)xml.data, (int)xml.len, XML_TRUE) == XML_STATUS_OK;
    if (is_good && self.document.listed_count)
        finish_listing(&self);
    if (is_good)
        *ret_document = self.document;
    XML_ParserFree(self.parser);
    buf_done(&self.text);
    free(self.listed);
    return is_good ? OK : ERR_SYNTAX;
}
