/* What the files of the Maintenance service share.
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* A type's name, or its number: clients may raise alarms of types that nobody knows. */
#define ALARM_TEXT_BYTES 16
const char *alarm_text(enum alarm_type type, char out[ALARM_TEXT_BYTES]);

/* Handlers that have files of their own. */
void maintenance_defragment(struct request *request, const ProtobufCMessage *message);
void maintenance_downgrade(struct request *request, const ProtobufCMessage *message);
void maintenance_hash(struct request *request, const ProtobufCMessage *message);
void maintenance_hash_kv(struct request *request, const ProtobufCMessage *message);
void maintenance_snapshot(struct request *request, const ProtobufCMessage *message);

void maintenance_hash_register_metrics(void);
