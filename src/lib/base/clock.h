/* Clocks, for code outside the pure core. Thread: any. */
#pragma once

#include "base/units.h"

uint64_t clock_mono_ns(void);
uint64_t clock_mono_ms(void);
uint64_t clock_wall_ns(void);
