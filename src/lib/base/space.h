/* White space around a value. Thread: any. */
#pragma once

#include "base/bytes.h"

/* The text without the blanks, line ends and no-break spaces at its ends. */
struct bytes space_trim(struct bytes text);
