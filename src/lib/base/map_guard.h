/* Protects the readers of mapped files from a disk that loses a block.
 *
 * The kernel answers a read of such a block with SIGBUS, which would end the process. In a guarded
 * mapping the page is replaced by zeros instead, and the read goes on. The reader's checksum then
 * fails, and the loss is reported like any other damage, with file and offset. The same happens if
 * the file was truncated.
 *
 * A mapping that is written to must not be guarded. A reader without checksums asks
 * map_guard_lost_page after it has read.
 *
 * Thread: any. Each call of map_guard_add installs the process's handler of SIGBUS. A SIGBUS of any
 * other address ends the process as before. */
#pragma once

#include <stddef.h>
#include <stdint.h>

void map_guard_add(const void *address, size_t len);
/* Before the mapping goes; nothing if it was not added. */
void map_guard_remove(const void *address);
/* A page that was replaced in the mapping around `address`; NULL if there is none. */
const void *map_guard_lost_page(const void *address);
/* How many pages have been replaced since the process began. */
uint64_t map_guard_faults(void);
