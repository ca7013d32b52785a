/* The JSON gateway: serves the registered gRPC methods as POST /v3/... with JSON bodies.
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* POST /v3/…: the method behind the path, its message read from JSON. */
void gateway_serve(struct request *request, struct bytes body);
/* Continues with the next message of a client's stream, after the previous one had to wait for the
 * core. Calls on_half_closed after the last. */
void gateway_resume(struct request *request);
