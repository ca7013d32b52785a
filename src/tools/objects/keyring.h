/* The keys of client-side encryption. Each line of their file is one of:
 *
 *     64 hexadecimal digits    a key
 *     unencrypted              stands for objects without encryption
 *     nothing                  also what follows a '#'
 *
 * The first entry serves for writing, and all serve for reading.
 * Thread: any. No reason holds a part of a key. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define KEYRING_VARIABLE  "BACKUP_KEY_FILE"
#define KEYRING_KEYS_MAX  64
#define KEYRING_ID_BYTES  8
#define KEYRING_KEY_BYTES 32

/* Both parts are derived from the line, so the ID may be public. */
struct keyring_key {
    uint8_t id[KEYRING_ID_BYTES];
    uint8_t secret[KEYRING_KEY_BYTES];
};

struct keyring {
    const char *path; /* NULL: no file is set */
    struct keyring_key keys[KEYRING_KEYS_MAX];
    size_t count;
    bool writes_plain, reads_plain;
    char reason[400]; /* of a failure */
};

/* Each initializes the keyring, also if it fails. Fail: ERR_USAGE. */
err keyring_parse(struct keyring *self, const char *path, struct bytes text);
/* A path of NULL gives a keyring that encrypts nothing. */
err keyring_load(struct keyring *self, const char *path);
/* Wipes the keys. */
void keyring_done(struct keyring *self);

/* NULL if it has no such key. */
const struct keyring_key *keyring_find(const struct keyring *self,
                                       const uint8_t id[KEYRING_ID_BYTES]);
