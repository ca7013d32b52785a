/* What the files of the Auth service share. Changes go through the log. Reads are answered from the
 * view after a barrier, where etcd sends them through the log too. Thread: the front's. */
#pragma once

#include "front/service.h"

/* ── auth_change.c ── */
/* Proposes a request of the Auth service, as the field of InternalRaftRequest that has its type. */
void auth_propose(struct request *request, const ProtobufCMessage *message,
                  request_reply_fn *on_reply);
/* The handler of changes whose answer is a header alone. */
void auth_change(struct request *request, const ProtobufCMessage *message);
/* Refused while some member would not check permissions: see replica/auth_peers.h. */
void auth_enable(struct request *request, const ProtobufCMessage *message);
void auth_role_grant(struct request *request, const ProtobufCMessage *message);
void auth_role_add(struct request *request, const ProtobufCMessage *message);
/* False if the name is too long to be stored. The request has then failed. */
bool auth_name_fits(struct request *request, const char *name);

/* ── auth_passwords.c ── */
void auth_authenticate(struct request *request, const ProtobufCMessage *message);
void auth_user_add(struct request *request, const ProtobufCMessage *message);
void auth_user_change_password(struct request *request, const ProtobufCMessage *message);
void auth_refuse_user_add(struct request *request, const ProtobufCMessage *message, err why);
void auth_refuse_password_change(struct request *request, const ProtobufCMessage *message, err why);

/* ── auth_read.c ── */
void auth_status(struct request *request, const ProtobufCMessage *message);
void auth_user_get(struct request *request, const ProtobufCMessage *message);
void auth_user_list(struct request *request, const ProtobufCMessage *message);
void auth_role_get(struct request *request, const ProtobufCMessage *message);
void auth_role_list(struct request *request, const ProtobufCMessage *message);
