/* Asks the system whether one of a certificate's DNS names belongs to an IP address: because it
 * covers a name of the address, or because it resolves to it.
 *
 * The lookups begin in that order, as in etcd, but a slow one delays the next by only 50 ms, and
 * the first match decides. So the name of a dead member, on which DNS may be silent, shuts out no
 * other holder of the certificate. Checks share a lookup that is under way; no result is kept.
 * Thread: the loop's.  Owns: the checker owns its threads and lookups. */
#pragma once

#include "base/bytes.h"
#include "io/worker.h"

#define TLS_NAME_LOOKUPS_MAX 64

struct tls_name_checker {
    struct io_loop *loop;
    struct io_workers *workers;
    struct list checks;
    struct tls_name_lookup *lookups[TLS_NAME_LOOKUPS_MAX];
};

struct tls_name_check {
    /* The caller sets these, and keeps what they point to. */
    struct bytes ip;
    struct bytes names; /* each ends with a NUL */
    void (*done)(struct tls_name_check *self, bool belongs);

    struct tls_name_checker *checker; /* NULL unless it runs */
    struct list node;
    struct io_timer timer;
    bool has_asked_reverse, belongs;
    struct bytes names_left;
    uint64_t awaited; /* a bit for each of the checker's lookups */
};

void tls_name_checker_init(struct tls_name_checker *self, struct io_loop *loop);
/* No check may run. Does not wait for the name server. */
void tls_name_checker_done(struct tls_name_checker *self);

/* `done` is called later, within the resolver's own timeouts. Fails: as io_workers_new. */
err tls_name_check_start(struct tls_name_check *self, struct tls_name_checker *checker);
/* Legal for a check that does not run. */
void tls_name_check_cancel(struct tls_name_check *self);
