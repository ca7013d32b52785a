#pragma once

/* Opens /dev/null as stdin, stdout or stderr if the process has closed them, as Go's runtime does.
 * Otherwise the next files would get those numbers: messages would be written into data files, and
 * libuv aborts when it closes a descriptor below 3.
 * Thread: any. Call it before the first file or loop is opened. */
void io_standard_files_ensure(void);
