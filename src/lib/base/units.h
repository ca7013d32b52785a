/* Units of time. They are signed, so an expression keeps the sign of its other operand. */
#pragma once

#include <stdint.h>

#define MS_PER_S  INT64_C(1000)
#define US_PER_MS INT64_C(1000)
#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S  INT64_C(1000000000)
