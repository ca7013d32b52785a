/* Reads PEM (RFC 7468) as Go's encoding/pem does, which takes more than OpenSSL's reader.
 *
 *     -----BEGIN LABEL-----        at the start of a line
 *     Name: value                  any number of headers
 *     base64                       lines of any length; blanks and empty lines count for nothing
 *     -----END LABEL-----
 *
 * Text between blocks is skipped, and so is a damaged block. Unlike Go, the reader also skips a
 * byte order mark at the start of the text.
 * Thread: any.  Owns: the bytes of the block that was read last, which may be a key. */
#pragma once

#include "base/bytes.h"

struct pem_reader {
    struct bytes rest; /* borrowed */
    unsigned damaged;  /* blocks that were skipped so far */
    bool cut_off;      /* the text ends inside a block, as a file that is half written does */
    uint8_t *scratch;
    size_t space_bytes;
};

struct pem_block {
    struct bytes label;
    struct bytes der; /* valid until the reader's next call */
    bool has_headers;
};

void pem_reader_init(struct pem_reader *self, struct bytes text);
/* False at the end of the text. */
bool pem_reader_next(struct pem_reader *self, struct pem_block *ret_block);
/* Clears its memory. */
void pem_reader_done(struct pem_reader *self);
