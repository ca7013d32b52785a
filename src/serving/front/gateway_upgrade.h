/* Opens a WebSocket at the gateway, and finds the token in its handshake.
 * Thread: the front's. */
#pragma once

#include "front/request.h"

/* Returns false if the handshake has been refused. */
bool gateway_upgrade(struct request *request);
