/* Coracle's own version, for the libraries that report it. The program passes it in, because a
 * constant here would make every commit link every test anew. */
#pragma once

/* Call it before the first thread starts. `version` is borrowed for ever. */
void release_set(const char *version);
/* Such as "1.2.0+12.g1a2b3c4"; empty if the program has set none. Thread: any. */
const char *release_version(void);
