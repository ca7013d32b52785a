/* The handlers of coraclepb.Inspect. Thread: the front's. */
#pragma once

#include "front/service.h"

/* Before the fronts serve: the revisions of the last forced start in this data directory. */
void inspect_note_jump(int64_t from, int64_t to);

void inspect_top(struct request *request, const ProtobufCMessage *message);
void inspect_disk_usage(struct request *request, const ProtobufCMessage *message);
