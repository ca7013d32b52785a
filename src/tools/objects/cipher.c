/* Choices, with their reasons:
 *  - An object is bound to its name, but not to its place. Swapping two objects is noticed, and
 *    an archive can move to another bucket.
 *  - A missing key is ERR_ACCESS, not damage. An archiver answers damage with a new timeline,
 *    which it would write without encryption.
 *  - An object with neither the cipher's nor the archive's magic is damaged. If it counted as
 *    one without encryption, it would stop the archiver for good. */
#include "objects/cipher.h"

#include "base/check.h"
#include "base/crc.h"

#include <stdarg.h>
#include <stdio.h>

#define MAGIC          BYTES_LIT("\211ENCRYPT")
#define VERSION        1
#define CRC_BYTES      4
#define OVERHEAD_BYTES crypto_secretstream_xchacha20poly1305_ABYTES
#define TAG_MESSAGE    crypto_secretstream_xchacha20poly1305_TAG_MESSAGE
#define TAG_FINAL      crypto_secretstream_xchacha20poly1305_TAG_FINAL

enum { AT_VERSION = 8, AT_NAME_BYTES = 9, AT_KEY_ID = 10, AT_HEADER = 18, AT_NAME = 42 };

static_assert(AT_NAME - AT_HEADER == crypto_secretstream_xchacha20poly1305_HEADERBYTES,
              "the header fits");
static_assert(KEYRING_KEY_BYTES == crypto_secretstream_xchacha20poly1305_KEYBYTES, "the key fits");

/* Moves bytes from the piece until the buffer has at least so many. Returns whether it has. */
static bool fill(struct buf *buffer, size_t wanted, struct bytes *piece)
{
    size_t lacking = buffer->len < wanted ? wanted - buffer->len : 0;
    size_t len = piece->len < lacking ? piece->len : lacking;
    CHECK(err_ok(buf_append(buffer, bytes_of(piece->data, len))));
    *piece = bytes_skip(*piece, len);
    return len == lacking;
}

static err emit(struct cipher_sink sink, struct bytes piece)
{
    return piece.len ? sink.take(sink.ctx, piece) : OK;
}

static uint32_t head_crc(const struct buf *head)
{
    return crc32c(0, bytes_of(head->data, head->len - CRC_BYTES));
}

static void stream_done(struct cipher_stream *self)
{
    sodium_memzero(&self->state, sizeof self->state);
    buf_done(&self->head);
    buf_done(&self->input);
    buf_done(&self->output);
}

/* ── Encrypting ── */

err encryptor_begin(struct encryptor *self, const struct keyring_key *key, const char *name,
                    struct cipher_sink sink)
{
    *self = (struct encryptor){.sink = sink};
    struct buf *head = &self->stream.head;
    const struct bytes own_name = bytes_str(name);
    CHECK(own_name.len <= UINT8_MAX);
    TRY(buf_reserve(head, AT_NAME + own_name.len + CRC_BYTES));
    head->len = AT_NAME + own_name.len + CRC_BYTES;
    memcpy(head->data, MAGIC.data, MAGIC.len);
    head->data[AT_VERSION] = VERSION;
    head->data[AT_NAME_BYTES] = (uint8_t)own_name.len;
    memcpy(head->data + AT_KEY_ID, key->id, sizeof key->id);
    CHECK(crypto_secretstream_xchacha20poly1305_init_push(
              &self->stream.state, head->data + AT_HEADER, key->secret) == 0);
    memcpy(head->data + AT_NAME, own_name.data, own_name.len);
    bytes_put_le32(head->data + head->len - CRC_BYTES, head_crc(head));
    return emit(sink, buf_bytes(head));
}

static err encrypt_chunk(struct encryptor *self, uint8_t tag)
{
    struct cipher_stream *stream = &self->stream;
    size_t len = stream->input.len + OVERHEAD_BYTES;
    TRY(buf_reserve(&stream->output, len));
    CHECK(crypto_secretstream_xchacha20poly1305_push(
              &stream->state, stream->output.data, NULL, stream->input.data, stream->input.len,
              stream->head.data, stream->head.len, tag) == 0);
    buf_clear(&stream->input);
    return emit(self->sink, bytes_of(stream->output.data, len));
}

err encryptor_take(struct encryptor *self, struct bytes piece)
{
    while (fill(&self->stream.input, CIPHER_CHUNK_BYTES, &piece))
        TRY(encrypt_chunk(self, TAG_MESSAGE));
    return OK;
}

err encryptor_end(struct encryptor *self)
{
    return encrypt_chunk(self, TAG_FINAL);
}

void encryptor_done(struct encryptor *self)
{
    stream_done(&self->stream);
}

/* ── Decrypting ── */

__attribute__((format(printf, 3, 4))) static err refuse(struct decryptor *self, err error,
                                                        const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(self->reason, sizeof self->reason, format, args);
    va_end(args);
    return error;
}

/* Anybody who can write to the storage can forge an object without encryption. */
static err begin_plain(struct decryptor *self)
{
    bool looks_plain = bytes_has_prefix(buf_bytes(&self->stream.head), self->plain_magic);
    if (!self->keyring->reads_plain && !looks_plain)
        return refuse(self, ERR_CORRUPT, "it is damaged: its first bytes were changed");
    if (!self->keyring->reads_plain)
        return refuse(self, ERR_ACCESS,
                      "it is not encrypted; if it is from before the encryption began, add the "
                      "line 'unencrypted' to the end of %s",
                      self->keyring->path);
    self->phase = DECRYPTOR_PLAIN;
    return emit(self->sink, buf_bytes(&self->stream.head));
}

static err refuse_key(struct decryptor *self, const uint8_t *id)
{
    char text[2 * KEYRING_ID_BYTES + 1];
    sodium_bin2hex(text, sizeof text, id, KEYRING_ID_BYTES);
    if (!self->keyring->path)
        return refuse(self, ERR_ACCESS, "it is encrypted; set " KEYRING_VARIABLE);
    return refuse(self, ERR_ACCESS, "it is encrypted with a key that %s lacks (key ID %s)",
                  self->keyring->path, text);
}

static err begin_chunks(struct decryptor *self)
{
    const struct buf *head = &self->stream.head;
    if (bytes_get_le32(head->data + head->len - CRC_BYTES) != head_crc(head))
        return refuse(self, ERR_CORRUPT, "it is damaged: the checksum of its head is wrong");
    if (head->data[AT_VERSION] != VERSION)
        return refuse(self, ERR_ACCESS, "its encryption is newer: use a newer etcd-backup");
    const struct keyring_key *key = keyring_find(self->keyring, head->data + AT_KEY_ID);
    if (!key)
        return refuse_key(self, head->data + AT_KEY_ID);
    self->key = key;
    const struct bytes name = bytes_of(head->data + AT_NAME, head->data[AT_NAME_BYTES]);
    if (!bytes_equal(name, bytes_str(self->name)))
        return refuse(self, ERR_MISMATCH, "it was written under another name, %.*s", (int)name.len,
                      name.data);
    CHECK(crypto_secretstream_xchacha20poly1305_init_pull(
              &self->stream.state, head->data + AT_HEADER, key->secret) == 0);
    self->phase = DECRYPTOR_CHUNKS;
    return OK;
}

static err decrypt_chunk(struct decryptor *self, uint8_t expected_tag)
{
    struct cipher_stream *stream = &self->stream;
    unsigned long long len;
    uint8_t tag;
    TRY(buf_reserve(&stream->output, stream->input.len));
    if (crypto_secretstream_xchacha20poly1305_pull(&stream->state, stream->output.data, &len, &tag,
                                                   stream->input.data, stream->input.len,
                                                   stream->head.data, stream->head.len) != 0 ||
        tag != expected_tag)
        return refuse(self, ERR_CORRUPT, "it is damaged: it was changed%s",
                      expected_tag == TAG_FINAL ? " or cut off" : "");
    buf_clear(&stream->input);
    return emit(self->sink, bytes_of(stream->output.data, len));
}

err decryptor_take(struct decryptor *self, struct bytes piece)
{
    struct buf *head = &self->stream.head;
    if (self->phase == DECRYPTOR_MAGIC && fill(head, MAGIC.len, &piece)) {
        self->phase = DECRYPTOR_HEAD;
        if (!bytes_equal(buf_bytes(head), MAGIC))
            TRY(begin_plain(self));
    }
    if (self->phase == DECRYPTOR_HEAD && fill(head, AT_NAME, &piece) &&
        fill(head, AT_NAME + (size_t)head->data[AT_NAME_BYTES] + CRC_BYTES, &piece))
        TRY(begin_chunks(self));
    while (self->phase == DECRYPTOR_CHUNKS &&
           fill(&self->stream.input, CIPHER_CHUNK_BYTES + OVERHEAD_BYTES, &piece))
        TRY(decrypt_chunk(self, TAG_MESSAGE));
    return self->phase == DECRYPTOR_PLAIN ? emit(self->sink, piece) : OK;
}

err decryptor_end(struct decryptor *self)
{
    if (self->phase == DECRYPTOR_PLAIN)
        return OK;
    if (self->phase == DECRYPTOR_MAGIC && self->keyring->reads_plain)
        return begin_plain(self);
    if (self->stream.input.len < OVERHEAD_BYTES)
        return refuse(self, ERR_CORRUPT, "it is damaged: it was cut off");
    return decrypt_chunk(self, TAG_FINAL);
}

void decryptor_done(struct decryptor *self)
{
    stream_done(&self->stream);
}
