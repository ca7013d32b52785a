/* An archiver may have no disk for a base, so this does not walk its pages. It finds each put by
 * its form as the base streams by: a revision's key, followed by a KeyValue of that revision. */
#include "archive/lineage.h"

#include "archive/read.h"
#include "base/check.h"
#include "base/crc.h"
#include "revlog/revision_key.h"
#include "state/default_bump.h"
#include "wire/scan.h"

#include <stdlib.h>
#include <sys/param.h>

#define DIGESTED_BYTES 2048 /* of a put; one with a longer key is passed over */
#define MARK_AT        8    /* the '_' in a revision's key */

/* ── The rule ── */

static struct lineage_put *slot_of(struct archive_lineage *self, struct lineage_put put)
{
    return &self->samples[((uint64_t)put.revision + (uint64_t)put.sub * 257) %
                          ARCHIVE_LINEAGE_SLOTS];
}

static bool may_be_inherited(const struct archive_lineage *self, int64_t revision)
{
    bool is_original = self->earlier_is_first && self->earlier_start < BUMP_JUMP_MIN;
    return revision > (is_original ? 0 : self->earlier_start) &&
           revision <= self->later_start - BUMP_JUMP_MIN;
}

void archive_lineage_add_later(struct archive_lineage *self, struct lineage_put put)
{
    struct lineage_put *slot = slot_of(self, put);
    if (may_be_inherited(self, put.revision) && put.revision > slot->revision)
        *slot = put;
}

void archive_lineage_add_earlier(struct archive_lineage *self, struct lineage_put put)
{
    const struct lineage_put *slot = slot_of(self, put);
    if (slot->revision && slot->revision == put.revision && slot->sub == put.sub)
        ++*(slot->digest == put.digest ? &self->equal_count : &self->unequal_count);
}

bool archive_lineage_is_proven(const struct archive_lineage *self)
{
    return self->equal_count && !self->unequal_count;
}

/* ── The puts of a base ── */

struct scan {
    struct archive *archive;
    const atomic_bool *stop;
    struct archive_lineage *lineage;
    void (*add)(struct archive_lineage *self, struct lineage_put put);
    int64_t last_revision;
    struct buf unread;
};

static bool take_field(const uint8_t **at, const uint8_t *end, uint8_t tag, uint64_t *ret_number)
{
    if (*at == end || **at != tag)
        return false;
    ++*at;
    return err_ok(scan_varint(at, end, ret_number, &(bool){true}));
}

static void try_put(struct scan *self, struct bytes text)
{
    const uint8_t *first = text.data + REVISION_KEY_BYTES, *at = first;
    const uint8_t *end = text.data + MIN(text.len, DIGESTED_BYTES);
    struct revision_key key;
    uint64_t key_len, created, modified, version, value_len = 0;
    if (!take_field(&at, end, 0x0a, &key_len) || key_len > (size_t)(end - at))
        return;
    at += key_len;
    if (!take_field(&at, end, 0x10, &created) || !take_field(&at, end, 0x18, &modified) ||
        !take_field(&at, end, 0x20, &version) || !take_field(&at, end, 0x2a, &value_len) ||
        !revision_key_read(bytes_of(text.data, REVISION_KEY_BYTES), &key) ||
        (uint64_t)key.main != modified || key.main > self->last_revision)
        return;
    size_t len = (size_t)(at - first) + MIN(value_len, (size_t)(end - at));
    self->add(self->lineage,
              (struct lineage_put){key.main, (uint32_t)key.sub, crc32c(0, bytes_of(first, len))});
}

/* Leaves so many bytes for later, when more follow them. */
static void scan_unread(struct scan *self, size_t kept)
{
    const struct bytes text = buf_bytes(&self->unread);
    size_t count = text.len > kept ? text.len - kept : 0;
    for (size_t at = 0; at < count; at++)
        if (text.data[at + MARK_AT] == '_')
            try_put(self, bytes_skip(text, at));
    buf_consume(&self->unread, count);
}

static err on_content(void *ctx, const struct archive_name *name, struct bytes piece)
{
    struct scan *self = ctx;
    CHECK(err_ok(buf_append(&self->unread, piece)));
    scan_unread(self, DIGESTED_BYTES);
    return atomic_load(self->stop) ? archive_fail(self->archive, ERR_CANCELED, "stopped") : OK;
}

static err scan_base(struct scan *self, const struct archive_name *base)
{
    err e = archive_read(self->archive, base, 1,
                         &(struct archive_visitor){.content = on_content, .ctx = self});
    scan_unread(self, REVISION_KEY_BYTES);
    buf_done(&self->unread);
    return e;
}

static err read_start(struct archive *archive, uint32_t timeline, int64_t *ret_revision)
{
    struct archive_head head;
    TRY(archive_get_head(archive, &(struct archive_name){timeline, ARCHIVE_START}, &head));
    *ret_revision = head.position.revision;
    return OK;
}

static err compare(struct scan *self, uint32_t earlier, uint32_t later)
{
    AUTO(archive_names_done) struct archive_names old_bases = {0};
    AUTO(archive_names_done) struct archive_names new_bases = {0};
    TRY(read_start(self->archive, earlier, &self->lineage->earlier_start));
    TRY(read_start(self->archive, later, &self->lineage->later_start));
    self->lineage->earlier_is_first = earlier == 1;
    if (!may_be_inherited(self->lineage, self->lineage->later_start - BUMP_JUMP_MIN))
        return OK;
    TRY(archive_list(self->archive, earlier, ARCHIVE_BASE, &old_bases));
    TRY(archive_list(self->archive, later, ARCHIVE_BASE, &new_bases));
    if (!old_bases.count || !new_bases.count)
        return OK;
    const struct archive_name *old_base = &old_bases.items[old_bases.count - 1];
    self->last_revision = old_base->last; /* so that later puts take no slot */
    self->add = archive_lineage_add_later;
    TRY(scan_base(self, &new_bases.items[0]));
    self->add = archive_lineage_add_earlier;
    return scan_base(self, old_base);
}

err archive_lineage_check(struct archive *archive, uint32_t earlier, uint32_t later,
                          const atomic_bool *stop, bool *ret_is_proven)
{
    struct scan self = {archive, stop, calloc(1, sizeof(*self.lineage))};
    CHECK(self.lineage);
    err e = compare(&self, earlier, later);
    if (err_ok(e))
        *ret_is_proven = archive_lineage_is_proven(self.lineage);
    free(self.lineage);
    return e;
}
