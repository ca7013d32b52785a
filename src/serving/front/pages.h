/* Answers for the handlers of HTTP pages (struct page), over either version of HTTP.
 * Thread: the front's. */
#pragma once

#include "front/request.h"

#define PAGE_TEXT_PLAIN "text/plain; charset=utf-8"

void pages_answer(struct request *request, unsigned status, const char *type, struct bytes body);
/* The same, and frees body. If `built` is an error, answers 500 with its text instead. */
void pages_answer_buf(struct request *request, unsigned status, const char *type, struct buf *body,
                      err built);
/* Answers 405 with this Allow header. */
void pages_refuse_method(struct request *request, const char *allow);
/* Whether the v2 API is on: by --enable-v2, or else because the cluster comes from etcd 3.3, where
 * that is the default. Inside a guard. */
bool pages_serve_v2(struct front *front);
