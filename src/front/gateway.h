/* The JSON gateway: serves the registered gRPC methods as POST /v3/... with JSON bodies.
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* POST /v3/…: the method behind the path, its message read from JSON. */
void gateway_serve(struct request *request, struct bytes body);
/* The next message of a client's stream, where one waited for the answer to the one before; at its
 * end the request hears that the client sends no more. */
void gateway_resume(struct request *request);
