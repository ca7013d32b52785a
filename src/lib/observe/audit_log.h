/* Where the records of --audit-log go: to a file, one JSON object a line, or into the process's
 * log.
 *
 * A worker writes the file, so no request waits for it. If the disk is full, or the disk or a
 * pipe's reader is more than 8 MiB behind, records are lost, and their number is written as
 * {"lost":N} as soon as that is possible. If the file is renamed or removed, a new one is made: a
 * tool that rotates it sends no signal.
 *
 * Thread: start and stop: while no other thread uses this. The rest: any. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define AUDIT_LOG_TO_LOG "log"

/* `target` is a path or AUDIT_LOG_TO_LOG, and is borrowed until the stop; "" leaves the audit log
 * off. Fails: as err_from_errno, if the file cannot be opened; ERR_LIMIT. */
err audit_log_start(const char *target);
/* Writes the records that wait. */
void audit_log_stop(void);

/* The size that a record should not exceed by more than 8 KiB. 0: the audit log is off. */
extern size_t audit_log_record_bytes;

void audit_log_write(struct bytes json_object);
