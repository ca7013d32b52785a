/* What a kind of storage provides. objects.c has checked every name that a kind receives. */
#pragma once

#include "objects/cipher.h"
#include "objects/objects.h"

struct objects {
    const struct objects_kind *kind;
    struct objects_settings settings;
    char *place;
    void *state; /* the kind's; NULL until `open` has succeeded */
    bool lacks_keys;
    bool heeds_conditions;
    uint64_t last_key;
    const uint64_t *pinned_key;
    char failure[1024];
};

/* A kind's own upload begins with this. */
struct objects_upload {
    struct objects *objects;
    char name[OBJECTS_NAME_BYTES_MAX + 1];
    bool is_probe;     /* of objects_probe_conditions */
    bool is_encrypted; /* a kind sees only the result */
    struct encryptor encryptor;
};

struct objects_kind {
    size_t upload_bytes;
    err (*open)(struct objects *self);
    void (*close)(struct objects *self);
    err (*upload_begin)(struct objects_upload *upload);
    err (*upload_write)(struct objects_upload *upload, struct bytes piece);
    err (*upload_finish)(struct objects_upload *upload);
    /* Follows every upload_begin, also one that failed. Keeps the text of the last failure. */
    void (*upload_done)(struct objects_upload *upload);
    err (*get)(struct objects *self, const char *name, err (*take)(void *ctx, struct bytes piece),
               void *ctx);
    /* `stem` is NULL, except for objects_list_sparse. */
    err (*list)(struct objects *self, const char *folder, const char *stem, const char *after,
                err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx);
    err (*delete)(struct objects *self, const char *name);
    /* May be NULL. Returns whether all are gone; if not, they are deleted one by one. */
    bool (*delete_batch)(struct objects *self, const char *const *names, size_t count);
};

extern const struct objects_kind objects_kind_folder;
extern const struct objects_kind objects_kind_s3;

/* Records "cannot VERB PLACE/NAME: REASON" and returns `error`. The name may be "". */
err objects_fail(struct objects *self, err error, const char *verb, const char *name,
                 const char *reason, ...) __attribute__((format(printf, 5, 6)));
