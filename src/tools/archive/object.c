/* Choices, with their reasons:
 *  - An object holds its own name. One that was copied from elsewhere is refused, although its
 *    checksum is right.
 *  - Long content is split into objects, and does not use S3's uploads in parts. An upload
 *    needs its name at the beginning, but a base's LAST is known only later. A deletion of
 *    millions of keys uses the same mechanism, so no revision must fit into memory. */
#include "archive/object.h"

#include "base/check.h"

#include <openssl/evp.h>
#include <zstd.h>

#define HEAD_BYTES 76
#define SUM_BYTES  32
#define ZSTD_LEVEL 1 /* the follower often shares a host with a member */

static void sum_of(struct bytes bytes, uint8_t ret_sum[SUM_BYTES])
{
    CHECK(EVP_Digest(bytes.data, bytes.len, ret_sum, NULL, EVP_sha256(), NULL));
}

static void head_put(const struct archive_head *head, size_t name_bytes, uint8_t *at)
{
    memcpy(at, ARCHIVE_MAGIC.data, ARCHIVE_MAGIC.len);
    bytes_put_le32(at + 8, ARCHIVE_VERSION);
    bytes_put_le32(at + 12, head->parts);
    bytes_put_le64(at + 16, head->position.cluster_id);
    bytes_put_le64(at + 24, (uint64_t)head->position.revision);
    bytes_put_le64(at + 32, head->position.index);
    bytes_put_le64(at + 40, head->position.auth);
    bytes_put_le64(at + 48, head->digest_after);
    bytes_put_le64(at + 56, head->position.digest);
    bytes_put_le64(at + 64, head->begun_ms);
    bytes_put_le32(at + 72, (uint32_t)name_bytes);
}

static struct archive_head head_get(const uint8_t *at)
{
    return (struct archive_head){.parts = bytes_get_le32(at + 12),
                                 .position = {.cluster_id = bytes_get_le64(at + 16),
                                              .revision = (int64_t)bytes_get_le64(at + 24),
                                              .index = bytes_get_le64(at + 32),
                                              .auth = bytes_get_le64(at + 40),
                                              .digest = bytes_get_le64(at + 56)},
                                 .digest_after = bytes_get_le64(at + 48),
                                 .begun_ms = bytes_get_le64(at + 64)};
}

void archive_object_encode(const struct archive_name *name, const struct archive_head *head,
                           struct bytes content, struct buf *object)
{
    CHECK(content.len <= ARCHIVE_CONTENT_BYTES_MAX);
    char text[ARCHIVE_NAME_BYTES];
    struct bytes own_name = bytes_str(archive_name_text(name, text));
    size_t frame_at = HEAD_BYTES + own_name.len, capacity = ZSTD_compressBound(content.len);
    buf_clear(object);
    CHECK(err_ok(buf_reserve(object, frame_at + capacity + SUM_BYTES)));
    head_put(head, own_name.len, object->data);
    memcpy(object->data + HEAD_BYTES, own_name.data, own_name.len);
    size_t frame_bytes =
        ZSTD_compress(object->data + frame_at, capacity, content.data, content.len, ZSTD_LEVEL);
    CHECK(!ZSTD_isError(frame_bytes));
    object->len = frame_at + frame_bytes;
    sum_of(buf_bytes(object), object->data + object->len);
    object->len += SUM_BYTES;
    CHECK(object->len <= ARCHIVE_OBJECT_BYTES_MAX);
}

static err refuse(err e, const char *why, const char **ret_why)
{
    *ret_why = why;
    return e;
}

static bool head_fits(const struct archive_head *head, const struct archive_name *name)
{
    if (head->parts > ARCHIVE_PARTS_MAX || head->begun_ms > ARCHIVE_TIME_MS_MAX)
        return false;
    if (name->kind == ARCHIVE_PART)
        return head->parts == 0;
    if (name->kind == ARCHIVE_START)
        return head->position.revision > 0 && head->position.revision < INT64_MAX;
    return head->position.revision == name->last;
}

static bool decompress(struct bytes frame, struct buf *content)
{
    unsigned long long bytes = ZSTD_getFrameContentSize(frame.data, frame.len);
    buf_clear(content);
    if (bytes > ARCHIVE_CONTENT_BYTES_MAX) /* so are the values that mean an error */
        return false;
    CHECK(err_ok(buf_reserve(content, bytes)));
    if (ZSTD_decompress(content->data, bytes, frame.data, frame.len) != bytes)
        return false;
    content->len = bytes;
    return true;
}

err archive_object_decode(const struct archive_name *name, struct bytes object, struct buf *content,
                          struct archive_head *ret_head, const char **ret_why)
{
    if (!bytes_has_prefix(object, ARCHIVE_MAGIC))
        return refuse(ERR_MISMATCH, "is not an object of an archive", ret_why);
    if (object.len < ARCHIVE_MAGIC.len + sizeof(uint32_t) + SUM_BYTES)
        return refuse(ERR_CORRUPT, "is damaged: it is too short", ret_why);
    uint8_t sum[SUM_BYTES];
    object.len -= SUM_BYTES;
    sum_of(object, sum);
    if (memcmp(sum, object.data + object.len, SUM_BYTES) != 0)
        return refuse(ERR_CORRUPT, "is damaged: its checksum is wrong", ret_why);
    if (bytes_get_le32(object.data + 8) != ARCHIVE_VERSION)
        return refuse(ERR_UNSUPPORTED, "has a newer format: use a newer etcd-backup", ret_why);
    if (object.len < HEAD_BYTES)
        return refuse(ERR_CORRUPT, "is damaged: it is too short", ret_why);

    char text[ARCHIVE_NAME_BYTES];
    struct bytes own_name = bytes_str(archive_name_text(name, text));
    struct bytes rest = bytes_skip(object, HEAD_BYTES);
    if (bytes_get_le32(object.data + 72) != own_name.len || !bytes_has_prefix(rest, own_name))
        return refuse(ERR_MISMATCH, "was written under another name", ret_why);
    struct archive_head head = head_get(object.data);
    if (!head_fits(&head, name))
        return refuse(ERR_CORRUPT, "is damaged: its head is invalid", ret_why);
    if (!decompress(bytes_skip(rest, own_name.len), content))
        return refuse(ERR_CORRUPT, "is damaged: it cannot be decompressed", ret_why);
    *ret_head = head;
    return OK;
}

struct archive_name archive_part_name(const struct archive_name *owner, uint64_t begun_ms,
                                      uint32_t number)
{
    return (struct archive_name){.timeline = owner->timeline,
                                 .kind = ARCHIVE_PART,
                                 .after = owner->after,
                                 .last = owner->after,
                                 .time_ms = begun_ms,
                                 .id = owner->id,
                                 .number = number};
}
