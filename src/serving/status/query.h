/* The parameters of a request's target. Bytes travel as base64url, so nothing is percent-encoded.
 * Thread: the front's.  Owns: nothing; results lie in the request's arena. */
#pragma once

#include "front/request.h"

/* Empty if the parameter is absent. Fails: ERR_SYNTAX. */
err status_query_bytes(struct request *request, const char *name, struct bytes *ret_bytes);
/* Decimal; 0 if the parameter is absent. Fails: ERR_SYNTAX. */
err status_query_number(struct request *request, const char *name, uint64_t *ret_number);
