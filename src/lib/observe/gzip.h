/* gzip for old log files and for profiles. Thread: any that may work for milliseconds. */
#pragma once

#include "base/buf.h"

/* Appends one gzip member. Several members in a row are a valid file (RFC 1952 section 2.2), so a
 * large file can be compressed in pieces. Fails: ERR_LIMIT of out. */
err gzip_append(struct bytes plain, struct buf *out);
/* The same at about half a millisecond for the page of metrics, so an event loop may call it. */
err gzip_append_fast(struct bytes plain, struct buf *out);
