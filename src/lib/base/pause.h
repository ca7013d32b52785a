/* Pauses at hand-overs between threads. Two threads that race are a few instructions apart, and
 * hours of load may pass before one of them is held up just there. PAUSE_HERE("name") stands where
 * one thread lets go of something that another takes up. In builds with -Dpauses=true it sleeps
 * there for a random time, mostly none and at most three milliseconds, and for half of a thread's
 * time at most; in all others it is nothing at all.
 *
 * The environment's CORACLE_PAUSES is the seed (1 where it is not set). Each seed pauses at some
 * names often, at others seldom or never: a race that needs one long wait is met as well as one
 * that needs many short ones.
 * Thread: any; also within a guard of an epoch. */
#pragma once

void pause_here(const char *name);

#ifdef CORACLE_PAUSES
#define PAUSE_HERE(name) pause_here(name)
#else
#define PAUSE_HERE(name) ((void)0)
#endif
