/* Follows the lines of HTTP/1.1 messages (RFC 9112), for two rules that llhttp lacks. llhttp
 * checks all other syntax.
 *
 *  - All lines of a head may end with a bare LF, as those of handwritten clients do. llhttp takes
 *    either no such line, or any mix, in which a proxy could see other lines than this server does.
 *  - Chunk sizes, extensions and trailers may not outweigh the data. Otherwise a client could send
 *    without end, below every limit on a body.
 *
 * Thread: the connection's.  Owns: nothing. */
#pragma once

#include "base/bytes.h"

#include <llhttp.h>

enum h1_place {
    H1_START_LINE,
    H1_FIELD,
    H1_HEAD_END, /* the parser knows how the body is framed */
    H1_SIZED_BODY,
    H1_CHUNK_SIZE,
    H1_CHUNK_EXTENSION,
    H1_CHUNK_DATA,
    H1_CHUNK_END,
    H1_MESSAGE_END,
    H1_BROKEN,
};

/* Zeroed before each message, and so by the parser's on_message_complete. */
struct h1_syntax {
    enum h1_place place;
    bool after_cr, has_bare_lf, in_chunks;
    size_t line_len;
    uint64_t left;     /* of the body or the chunk */
    uint64_t overhead; /* bytes around the chunks that their data has not paid for */
};

/* llhttp_execute, with these rules. Sets *ret_used if it returns HPE_OK or HPE_PAUSED. */
enum llhttp_errno h1_syntax_execute(struct h1_syntax *self, llhttp_t *parser, struct bytes in,
                                    size_t *ret_used);
