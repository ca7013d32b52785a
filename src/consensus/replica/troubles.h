/* Tells health/tracker.h of this member's state and of its probes. Nothing is decided here.
 * Private to this folder. */
#pragma once

#include "replica/replica.h"

unsigned troubles_own(const struct replica *self);
