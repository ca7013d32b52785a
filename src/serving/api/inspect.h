/* The handlers of coraclepb.Inspect. Thread: the front's. */
#pragma once

#include "front/service.h"

void inspect_top(struct request *request, const ProtobufCMessage *message);
void inspect_disk_usage(struct request *request, const ProtobufCMessage *message);
