/* Names for the code addresses of this process, so that a profile can be read on a machine that
 * does not have the program. The program's functions come from its ELF symbol table, those of
 * shared libraries from the dynamic linker.
 * Thread: any that may wait for the disk. Owns: nothing; all lives in the arena. */
#pragma once

#include "base/arena.h"

#define SYMBOLS_MAPPINGS_MAX 64

struct code_mapping {
    uintptr_t begin, end;
    uint64_t file_offset;
    const char *path;
};

struct symbols {
    struct arena *arena;
    struct code_mapping mappings[SYMBOLS_MAPPINGS_MAX]; /* the program's is the first */
    unsigned mapping_count;
    uintptr_t load_bias;
    struct symbol *functions; /* by address; none if the program is stripped */
    size_t function_count;
};

void symbols_init(struct symbols *self, struct arena *arena);
/* Both return NULL if they do not know the address. */
const char *symbols_function(const struct symbols *self, uintptr_t address);
const struct code_mapping *symbols_mapping(const struct symbols *self, uintptr_t address);
