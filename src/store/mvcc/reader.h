/* Who holds a pin (view_pin.h), for the log and for `etcdctl du`. */
#pragma once

#include <stdint.h>

#define MVCC_READER_ADDRESS_BYTES 46 /* INET6_ADDRSTRLEN */

struct mvcc_reader {
    const char *call; /* such as "Range"; a literal */
    bool is_snapshot;
    uint8_t ip_len; /* 4 or 16; 0: a unix socket, or no client */
    uint8_t ip[16];
    uint8_t user_len;
    uint8_t user[64]; /* cut if it is longer */
};

/* Returns `text`, which is empty if the reader has no address. */
char *mvcc_reader_address(const struct mvcc_reader *self, char text[MVCC_READER_ADDRESS_BYTES]);
