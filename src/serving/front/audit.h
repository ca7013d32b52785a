/* Makes one record of the audit log for each request that is refused or may change something.
 *
 * A record begins when the request's message is checked, because the message does not outlive that
 * moment, and is written when the outcome is known. Only fields on a list are copied from a
 * message, so values, passwords and tokens cannot get in. All calls do nothing without --audit-log.
 *
 * Thread: the front's. */
#pragma once

#include "front/request.h"

/* Notes a new connection's address, which the kernel no longer tells after a reset. */
void audit_connection(struct front_conn *conn);
/* The method's handler is about to run. */
void audit_call(struct request *request, const ProtobufCMessage *message);
/* The method's rule has refused the message. Writes the record. */
void audit_refusal(struct request *request, const ProtobufCMessage *message, err why);
/* The request is about to fail. If `e` is a refusal, this writes the record. */
void audit_failure(struct request *request, err e);
/* A page is about to be served. */
void audit_page(struct request *request);

/* Writes the record of an answered request, if one has begun. */
void audit_end(struct request *request, struct bytes result);
/* The call or the exchange is over. Writes the record of a page, or of a call without an answer. */
void audit_close(struct request *request);
