/* LeaseKeepAlive. A caller's lease has at most one renewal under way at a member, and the requests
 * that arrive meanwhile share the next one. So a request is answered only by a renewal that was
 * sent after it, and no lease is renewed unless a client has asked for that. A stream's answers
 * come in the order of its requests. Thread: the loop's. */
#pragma once

#include "proxy/proxy_context.h"

extern const struct proxy_call_kind renewals_kind;
