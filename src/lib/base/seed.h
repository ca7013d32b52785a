/* A random number, for seeds and to tell clusters or sessions apart. Not for secrets. Thread:
 * any. */
#pragma once

#include <stdint.h>

uint64_t seed_new(void);
