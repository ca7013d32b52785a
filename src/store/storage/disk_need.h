/* The one estimate of the free disk space that a member needs. */
#pragma once

#include <stdint.h>

#define STORAGE_RESERVE_INODES UINT64_C(256)

/* To keep taking writes: the next segments of both logs, and as much again as the data, because a
 * segment is cleaned only when half of it is unused. */
static inline uint64_t storage_disk_reserve(uint64_t data_bytes)
{
    const uint64_t segment_bytes = UINT64_C(64) << 20; /* the store's largest, and etcd's log's */
    return segment_bytes + (data_bytes > segment_bytes ? data_bytes : segment_bytes);
}

/* A new store is built straight from a stream, or from a file that is there already. Each change
 * also takes a row, and a place in a sort and in the checkpoint; change_count may be 0 if it is
 * unknown. saves_file: a snapshot in etcd's form, whose pages are not full, must be saved first. */
static inline uint64_t storage_disk_need(uint64_t data_bytes, uint64_t change_count,
                                         bool saves_file)
{
    uint64_t streamed = data_bytes / 4 * 5 + change_count * 160, most = data_bytes * 3;
    return saves_file || streamed > most ? most : streamed;
}
