/* The one estimate of the free disk space that a new store needs. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A store is built straight from a stream, or from a file that is there already. Each change also
 * takes a row, and a place in a sort and in the checkpoint; change_count may be 0 if it is unknown.
 * saves_file: a snapshot in etcd's form, whose pages are not full, must be saved first. */
static inline uint64_t storage_disk_need(uint64_t data_bytes, uint64_t change_count,
                                         bool saves_file)
{
    uint64_t streamed = data_bytes / 4 * 5 + change_count * 160, most = data_bytes * 3;
    return saves_file || streamed > most ? most : streamed;
}
