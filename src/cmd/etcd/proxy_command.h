/* What `etcd gateway start` and `etcd grpc-proxy start` have in common: flags, the log, finding the
 * members, listening and signals. They read neither the environment nor a file of settings.
 * Thread: the main one. */
#pragma once

#include "cli/flags.h"
#include "discovery/srv.h"
#include "server/listeners.h"

/* The first member, called `common`, of each command's options. */
struct proxy_options {
    const char *listen_addr;
    struct strings endpoints;
    const char *discovery_srv, *discovery_srv_name;
    bool insecure_discovery, strict_guards;
};

struct proxy_process {
    const struct proxy_options *options;
    struct io_loop *loop;
    struct listeners listeners;
    struct arena arena;
    const char *reason; /* why the start failed */
};

struct proxy_command {
    const char *name;
    const char *brief;
    const struct flag *flags; /* beside those of struct proxy_options */
    size_t options_bytes;
    /* Serves until a signal stops the loop. Fails: with process->reason. */
    err (*run)(struct proxy_process *process, const void *options);
};

extern const struct proxy_command gateway_command, grpc_proxy_command;

/* args: what follows the command's name. Returns the exit code. */
int proxy_command_main(const struct proxy_command *command, struct strings args);

/* All of the following set self->reason if they fail. */

/* Always fails, with ERR_USAGE. */
#define PROXY_REFUSE(self, ...) \
    ((self)->reason = arena_printf(&(self)->arena, __VA_ARGS__), ERR_USAGE)
/* Logs that a guard has no effect. Fails: ERR_USAGE, unless --strict-guards=false. */
err proxy_process_idle_guard(struct proxy_process *self, const char *reason);
/* HOST:PORT; an empty host stands for all addresses. */
err proxy_process_resolve(struct proxy_process *self, const char *host_port,
                          struct io_address *ret_address);
/* The members that --discovery-srv finds, or else those of --endpoints. A unix socket has port 0.
 * Refuses a member at the address `own`, because the proxy would call itself without end. */
err proxy_process_members(struct proxy_process *self, const struct io_address *own,
                          struct srv_records *ret_members);
/* Takes the address. */
err proxy_process_listen(struct proxy_process *self, const struct io_address *address, bool tls,
                         void (*accepted)(void *ctx, int fd, struct tls_session *session),
                         void *ctx);
/* Begins to accept on all addresses. tls: NULL if none needs it. */
err proxy_process_start(struct proxy_process *self, struct tls_monitor *tls);

/* Tells the service manager that the proxy is ready, and runs the loop until a signal arrives. */
void proxy_process_serve(struct proxy_process *self);
/* Closes the listeners, however far the start has got. */
void proxy_process_close(struct proxy_process *self);
