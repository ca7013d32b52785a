/* The parts of an HTTP request's target, PATH?QUERY, and of its lists. Nothing is percent-decoded.
 * Thread: any. Owns: nothing. */
#pragma once

#include "base/arena.h"

struct bytes http_target_path(struct bytes target);
/* Without the question mark. */
struct bytes http_target_query(struct bytes target);
/* Takes the next NAME=VALUE off a query. False at its end. */
bool http_query_next(struct bytes *query, struct bytes *ret_name, struct bytes *ret_value);
/* The path without empty segments, "." and ".." (RFC 3986 section 5.2.4). It begins with exactly
 * one slash, and keeps a slash at its end. */
struct bytes http_path_clean(struct bytes path, struct arena *arena);
/* Takes the first item off a header's list, and returns it without the blanks around it. */
struct bytes http_list_take(struct bytes *list, char separator);
