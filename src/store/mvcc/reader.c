#include "mvcc/reader.h"

#include <arpa/inet.h>

char *mvcc_reader_address(const struct mvcc_reader *self, char text[MVCC_READER_ADDRESS_BYTES])
{
    text[0] = 0;
    if (self->ip_len)
        (void)inet_ntop(self->ip_len == 4 ? AF_INET : AF_INET6, self->ip, text,
                        MVCC_READER_ADDRESS_BYTES);
    return text;
}
