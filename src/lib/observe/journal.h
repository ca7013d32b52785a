/* Log lines to systemd's journal, in its native protocol: one datagram a line, with MESSAGE,
 * PRIORITY, PACKAGE and SYSLOG_IDENTIFIER. Thread: one at a time. Owns: its socket. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

struct journal {
    int fd;
};

/* Fails: ERR_NOT_FOUND if the host runs no journal; ERR_ACCESS, ERR_IO. */
err journal_open(struct journal *self);
void journal_close(struct journal *self);
/* line: as base/log.h makes it, in either format. Waits for 100 ms at most.
 * Fails: ERR_IO if the journal does not take the line. */
err journal_send(struct journal *self, struct bytes line);
