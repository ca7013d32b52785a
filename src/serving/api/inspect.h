/* The handlers of coraclepb.Inspect. Thread: the front's. */
#pragma once

#include "front/service.h"

/* Before the fronts serve: the revisions of the last forced start in this data directory. */
void inspect_note_jump(int64_t from, int64_t to);
/* For a member at that revision: the revision at which it was last forced, or 0. Thread: any. */
int64_t inspect_shared_revision(int64_t revision);

void inspect_top(struct request *request, const ProtobufCMessage *message);
void inspect_disk_usage(struct request *request, const ProtobufCMessage *message);
