/* An encrypted object: a head, then the chunks of libsodium's secretstream (XChaCha20-Poly1305).
 *
 *      0  "\x89" "ENCRYPT"    8  u8 version 1    9  u8 bytes of the name    10  the key's ID
 *     18  the stream's header    42  the name, then the CRC-32C of all before it, little-endian
 *
 * A chunk holds CIPHER_CHUNK_BYTES of content. Only the last holds less, perhaps none, and it has
 * the final tag. The head is the additional data of each chunk, which binds the content to the
 * name. The CRC protects nothing: it tells a damaged head from a missing key or a newer version.
 *
 * Thread: one at a time. No I/O: bytes go to a sink, whose error ends the call and is its result.
 */
#pragma once

#include "base/buf.h"
#include "objects/keyring.h"

#include <sodium.h>

#define CIPHER_CHUNK_BYTES ((size_t)64 << 10)

struct cipher_sink {
    err (*take)(void *ctx, struct bytes piece);
    void *ctx;
};

/* What both directions hold. */
struct cipher_stream {
    crypto_secretstream_xchacha20poly1305_state state;
    struct buf head, input, output;
};

struct encryptor {
    struct cipher_sink sink;
    struct cipher_stream stream;
};

/* encryptor_done is due also after a failure, and takes an encryptor that is all zero. */
err encryptor_begin(struct encryptor *self, const struct keyring_key *key, const char *name,
                    struct cipher_sink sink);
err encryptor_take(struct encryptor *self, struct bytes piece);
err encryptor_end(struct encryptor *self);
void encryptor_done(struct encryptor *self);

/* Set the first four fields, and leave the others zero. */
struct decryptor {
    const struct keyring *keyring;
    const char *name;
    struct cipher_sink sink;
    struct bytes plain_magic; /* as in objects_settings */

    enum { DECRYPTOR_MAGIC, DECRYPTOR_HEAD, DECRYPTOR_CHUNKS, DECRYPTOR_PLAIN } phase;
    const struct keyring_key *key; /* NULL until the head has named one */
    struct cipher_stream stream;
    char reason[400]; /* of a failure, unless it is the sink's */
};

/* The sink gets only authentic bytes, but only decryptor_end tells that it has got them all. An
 * object without encryption passes unchanged, if the keyring allows that.
 * Fail: ERR_ACCESS if the keyring or the version does not fit; ERR_MISMATCH for another name;
 * ERR_CORRUPT. */
err decryptor_take(struct decryptor *self, struct bytes piece);
err decryptor_end(struct decryptor *self);
void decryptor_done(struct decryptor *self);
