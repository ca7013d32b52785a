/* Planted bugs. Each row of bug_table.h is a mutation of production code, written in place as
 * BUG(name). Normally that is constant false and compiles to nothing; a test checks this. In builds
 * with -Dbugs=true it is true if bug_planted names the row, and the simulator must then find the
 * bug (scripts/sim.sh --bug). The variable CORACLE_BUG plants a row of load_bug_table.h, which
 * tests/interop/loads must find. Never serve data with such a build.
 * Thread: any; bug_planted is set before other threads start. */
#pragma once

enum bug {
    BUG_NONE,
#define X(name, text) BUG_##name,
#include "base/bug_table.h"
#include "base/load_bug_table.h"
#undef X
};

#ifdef CORACLE_BUGS
extern enum bug bug_planted;
#define BUG(name) (bug_planted == BUG_##name)
#else
#define BUG(name) (false && BUG_##name != 0)
#endif
