/* Answers of the v2 pages other than /v2/keys. Their errors are {"message":TEXT}.
 * Thread: the front's. */
#pragma once

#include "front/service.h"

bool v2_method_is(const struct request *request, const char *name);

void v2_reply(struct request *request, unsigned status, const char *type, struct bytes body);
/* Sends JSON and frees it. If `built` is an error, the status is 500. */
void v2_reply_json(struct request *request, unsigned status, struct buf *body, err built);
void v2_reply_error(struct request *request, unsigned status, const char *text);
/* For request->fail: 401 for ERR_PERMISSION_DENIED, and 500 for every other error. */
void v2_reply_failure(struct request *request, err e);
