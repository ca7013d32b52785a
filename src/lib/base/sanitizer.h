/* ADDRESS_SANITIZED is 1 in a build with the address sanitizer, and else 0. Our allocators then
 * take each object from malloc and reuse none, so that the sanitizer sees overruns and use after
 * free. */
#pragma once

#if defined(__SANITIZE_ADDRESS__)
#define ADDRESS_SANITIZED 1
#elif defined(__has_feature)
#define ADDRESS_SANITIZED __has_feature(address_sanitizer)
#else
#define ADDRESS_SANITIZED 0
#endif
