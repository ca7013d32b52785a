/* The linker's --wrap routes the program's calls of the allocator through here, for the heap
 * profile. While profiles are off, a call costs one branch more. */
#include "observe/heap_profile.h"

#define WRAP(type, name, ...)                               \
    type real_##name(__VA_ARGS__) __asm__("__real_" #name); \
    type wrap_##name(__VA_ARGS__) __asm__("__wrap_" #name); \
    type wrap_##name(__VA_ARGS__)

#define REPORTED(call, bytes)                                                                    \
    (heap_profile_is_on() ? heap_profile_allocated((call), (bytes), __builtin_return_address(0)) \
                          : (call))

WRAP(void *, malloc, size_t bytes)
{
    return REPORTED(real_malloc(bytes), bytes);
}

WRAP(void *, calloc, size_t count, size_t bytes)
{
    return REPORTED(real_calloc(count, bytes), count * bytes);
}

WRAP(void *, aligned_alloc, size_t alignment, size_t bytes)
{
    return REPORTED(real_aligned_alloc(alignment, bytes), bytes);
}

WRAP(void *, realloc, void *memory, size_t bytes)
{
    if (heap_profile_is_on())
        heap_profile_freeing(memory);
    return REPORTED(real_realloc(memory, bytes), bytes);
}

WRAP(void, free, void *memory)
{
    if (heap_profile_is_on())
        heap_profile_freeing(memory);
    real_free(memory);
}
