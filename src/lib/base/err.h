/* The result of whatever can fail because the world misbehaves.
 * A struct, so that `return 0` does not compile and a dropped result is a warning. A caller
 * that drops one on purpose casts it to void.
 * One row an error in err_table.h: name, gRPC code, text.
 * Thread: any.  Owns: nothing. */
#pragma once

#define AUTO(fn) __attribute__((cleanup(fn)))

typedef struct [[nodiscard]] {
    int code;
} err;

enum err_code {
    ERR_NONE_ = 0,
#define X(name, grpc, text) name##_,
#include "base/err_table.h"
#undef X
    ERR_COUNT_
};

#define OK                  ((err){0})
#define X(name, grpc, text) [[maybe_unused]] constexpr err name = {name##_};
#include "base/err_table.h"
#undef X

#define TRY(e)                                   \
    do {                                         \
        err try_ = (e);                          \
        if (__builtin_expect(try_.code != 0, 0)) \
            return try_;                         \
    } while (0)

/* Moves a pointer out of its AUTO variable. */
#define TAKE(p)           \
    __extension__({       \
        auto take_ = (p); \
        (p) = NULL;       \
        take_;            \
    })

static inline bool err_is(err e, err other)
{
    return e.code == other.code;
}

static inline bool err_ok(err e)
{
    return e.code == 0;
}

/* The text of the table row; never NULL. */
const char *err_text(err e);
/* ERR_EMPTY_KEY and so on, for logs; never NULL. */
const char *err_name(err e);
/* The gRPC status code that the wire carries for this error (0..16). */
int err_grpc_code(err e);
/* ENOSPC and EDQUOT -> ERR_DISK_FULL, EACCES and EPERM -> ERR_ACCESS, EROFS -> ERR_READ_ONLY,
 * ENOENT -> ERR_NOT_FOUND, EIO and its kin -> ERR_IO. Any other errno keeps the system's own text.
 * base/err_system.h says what each means for a file. */
err err_from_errno(int number);
