/* The value of --auth-token: `simple`, `jwt,sign-method=M,priv-key=FILE,pub-key=FILE,ttl=5m`, or
 * the empty text for a member that accepts client certificates only.
 * Thread: any. Reads no files. */
#pragma once

#include "base/buf.h"

enum token_kind {
    TOKEN_KIND_NONE,
    TOKEN_KIND_SIMPLE,
    TOKEN_KIND_JWT,
};

/* The bytes point into the parsed text. An option that is not given is empty. */
struct token_options {
    enum token_kind kind;
    struct bytes sign_method;
    struct bytes private_key_file;
    struct bytes public_key_file;
    int64_t ttl_ns;
    struct bytes unknown; /* the name of the first unknown option, which deserves a warning */
};

/* Fails: ERR_SYNTAX, with a message for the operator appended to `why`. */
err token_options_parse(const char *text, struct buf *why, struct token_options *ret_options);
