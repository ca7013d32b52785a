/* Where a member listens: what is needed of its URL to dial it.
 * http[s]://host[:port] or unix[s]://path.
 * Thread: any.  Owns: its text. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#include <stdint.h>

struct peer_url {
    char *text; /* as given; malloc */
    bool is_unix;
    bool is_secure;
    char host[256]; /* without brackets; of unix the path */
    uint16_t port;
    char authority[264]; /* host:port as it stands in the URL */
};

/* Fails: ERR_SYNTAX; ERR_LIMIT too long. */
err peer_url_init(struct peer_url *self, const char *text);
void peer_url_done(struct peer_url *self);
/* Whether both are dialled alike. Their texts are not read. */
bool peer_url_equal(const struct peer_url *a, const struct peer_url *b);
