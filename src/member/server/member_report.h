/* Fills in a member's report for the doctor (peer/report.h).
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "config/config.h"
#include "credentials/jwt.h"
#include "health/log_pace.h"
#include "peer/report.h"
#include "replica/view.h"
#include "server/member_tls.h"

/* What the settings do, and when the certificates in use end. jwt may be NULL. */
Doctorpb__Chart *member_report_new(const struct config *config, const struct jwt *jwt,
                                   const struct member_tls *tls, struct arena *arena);
/* Of that, only what the list of problems needs. It is cheap, and waits for no disk. */
Doctorpb__Chart *member_report_new_brief(const struct config *config, const struct member_tls *tls,
                                         struct arena *arena);
/* What only a running member knows, and its list of problems. It reads no key. */
void member_report_add_view(Doctorpb__Chart *self, const struct replica_view *view,
                            struct arena *arena);
/* The file systems of the data directory and of the log. Waits for the disk. */
void member_report_add_disks(Doctorpb__Chart *self, const struct config *config,
                             struct arena *arena);

/* The histogram of the log's syncs, and one of its bounds. */
#define MEMBER_SYNC_METRIC  "etcd_disk_wal_fsync_duration_seconds"
#define MEMBER_SYNC_SLOW_MS LOG_PACE_SLOW_MS
/* Adds the certificate in the file that the flag names. */
void member_report_add_certificate(Doctorpb__Chart *self, const char *flag,
                                   struct tls_expiry expiry, struct arena *arena);
