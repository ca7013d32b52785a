/* The member's listening sockets, one for each distinct address. Addresses are bound before
 * anything is written to the disk, so that another host's settings leave no data directory behind.
 * Connections are refused until listeners_start.
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "base/url.h"
#include "config/config.h"
#include "server/tls_monitor.h"
#include "tls/acceptor.h"

#define LISTENERS_MAX 64

enum member_port { PORT_PEERS, PORT_CLIENTS, PORT_HTTP, PORT_METRICS, PORT_KINDS };

struct listen_how {
    struct io_loop *loop;
    bool reuse_port;
    int stage_order;
    int fds_below; /* as io_listener_config's */
    enum tls_side side;
    bool check_address;    /* as tls_port's */
    enum member_port kind; /* a proxy leaves it out */
    const char *traffic;   /* of a client port, for the log */
    /* As tls_port's; session is NULL for a plain connection. */
    void (*accepted)(void *ctx, int fd, struct tls_session *session);
    void *ctx;
    struct arena *arena; /* for the reason */
};

struct listener {
    struct io_listener *socket; /* NULL: a trial has done without it */
    struct io_address address;
    struct listen_how how;
    bool listens;
    bool plain, secure; /* both, if an http and an https URL name its address */
    struct tls_port port;
    struct tls_acceptor *acceptor; /* of its side */
    const struct tls_monitor *monitor;
};

/* It begins zeroed, and must not move. */
struct listeners {
    struct listener items[LISTENERS_MAX];
    unsigned count;
    /* One for each side, so that a flood of clients does not keep members from connecting. */
    struct tls_acceptor *acceptors[TLS_SIDES];
    /* A trial runs beside the member. It makes no unix socket, which would replace a file, and goes
     * on if another process has a port. `busy` then says so, in Go's words; NULL: all are free. */
    bool is_trial;
    const char *busy;
};

/* Takes one for each URL whose address has none yet (localhost and 127.0.0.1 are one).
 * Fails: with *ret_reason in Go's words. */
err listeners_add(struct listeners *self, const struct url_list *urls, const struct listen_how *how,
                  const char **ret_reason);
/* The same for a member's ports of one kind. It adds to `how` what follows from the settings. */
err listeners_add_member(struct listeners *self, const struct config *config, enum member_port kind,
                         struct listen_how how, const char **ret_reason);
/* Each side that has https URLs needs its monitor.
 * Fails: as io_listener_start and tls_acceptor_new, with *ret_reason. */
err listeners_start(struct listeners *self, struct tls_monitor *const monitors[TLS_SIDES],
                    const char **ret_reason);
/* The same for one side, ahead of the others. */
err listeners_start_side(struct listeners *self, enum tls_side side,
                         struct tls_monitor *const monitors[TLS_SIDES], const char **ret_reason);
/* The same for the addresses that serve only metrics and health. */
err listeners_start_metrics(struct listeners *self, struct tls_monitor *const monitors[TLS_SIDES],
                            const char **ret_reason);
/* Logs etcd's lines for each client port. Test frameworks wait for them, and read the address. */
void listeners_log_ready(const struct listeners *self);
/* Lets the process have as many descriptors as it may: the soft limit of 1,024 that shells and
 * services begin with is there for programs that use select(2). */
void listeners_raise_limit(void);
/* Clients get only descriptors below this number. The rest is kept for log, store and peers, which
 * would otherwise fail as if the disk were broken. */
int listeners_client_fds(void);
/* The same for connections to the peer port, which may use half of the rest too. */
int listeners_peer_fds(void);
/* Closes the connections of this side whose handshake is not finished. */
void listeners_drop_handshakes(struct listeners *self, enum tls_side side);
/* Closes all, and the connections whose handshake is not finished. */
void listeners_close(struct listeners *self);
/* Closes all and joins the threads of the handshakes; io_loop_run_tasks must follow. */
void listeners_done(struct listeners *self);
