/* Keeps transparent huge pages out of a process, except where it asks for one.
 *
 * If the kernel's setting is `always`, it fills whole huge pages around the few bytes that a heap
 * or a stack uses, also after the heap was trimmed. An idle member then takes eight times its
 * memory. Thread: any. */
#pragma once

/* From now on, only huge_pages_touch gets huge pages. Children inherit this. */
void huge_pages_restrict(void);
/* Undoes that. Call it before an exec, or the next program takes the restriction for its user's. */
void huge_pages_allow(void);
/* Writes a zero to the start of an untouched region that has MADV_HUGEPAGE, which makes it a huge
 * page if the kernel has one, and the user has not forbidden them. */
void huge_pages_touch(void *region);
