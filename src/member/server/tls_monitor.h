/* The TLS context of one side of a server, and a thread that looks after it once a second. The
 * thread takes changed files into use even if nobody connects, logs each change and each refused
 * file once, keeps the metrics, warns daily of certificates that expire soon, also of the clients',
 * and renews an automatic certificate.
 * Thread: any.  Owns: the context and the thread. */
#pragma once

#include "io/address.h"
#include "tls/context.h"
#include "tls/late_clients.h"

struct tls_monitor_config {
    enum tls_side side;
    struct tls_settings settings;
    /* Not NULL: the side makes a certificate for itself there. It then verifies nobody, and only
     * the versions and cipher suites of the settings count. Texts are borrowed until the end. */
    const char *self_signed_dir;
    const char *const *self_signed_hosts;
    uint64_t self_signed_years;
};

struct tls_monitor;

/* Fails: ERR_USAGE, ERR_LIMIT (no thread); both fill *ret_refusal. */
err tls_monitor_new(const struct tls_monitor_config *config, struct tls_monitor **ret_monitor,
                    struct tls_refusal *ret_refusal);
/* All connections of the context must be closed. NULL is legal. */
void tls_monitor_free(struct tls_monitor *self);
/* NULL if self is NULL. */
struct tls_context *tls_monitor_context(const struct tls_monitor *self);
/* Whether files of either side are refused, so that older ones stay in use. */
bool tls_monitor_refuses_files(void);
/* Logs and counts what tls_port.rejected tells. */
void tls_monitor_rejected(const struct tls_monitor *self, const struct io_address *from,
                          const char *server_name, err why, const char *reason);
