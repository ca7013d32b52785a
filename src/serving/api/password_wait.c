#include "api/password_wait.h"

#include "auth/auth_tokens.h"
#include "base/check.h"

/* Roughly. It lets `etcdctl top` find a client whose logins are costly. */
#define BCRYPT_ROUND_NS UINT64_C(60000)
/* Each login leaves a simple token in every member's memory, and only bcrypt limits how fast a
 * client can log in. So the cache of logins rests while there are this many tokens, about 4 MiB. */
#define CACHE_TOKENS_MAX 32768

static void cancel(struct request_wait *base)
{
    password_job_cancel(LIST_ENTRY(base, struct password_wait, base)->job);
}

static void note_revision(struct front *front)
{
    password_pool_note_revision(front->config.identity.passwords,
                                front_view(front)->mvcc->revision);
}

static void done(void *ctx, err result, const struct password_hash *hash, bool ran_bcrypt)
{
    struct password_wait *self = ctx;
    struct front *front = self->request->front;
    self->request->wait = NULL;
    if (ran_bcrypt)
        self->request->tab.counts[TOP_CPU_NS] += BCRYPT_ROUND_NS
                                                 << front->config.identity.bcrypt_cost;
    front_guard_enter(front);
    note_revision(front);
    self->then(self, result, hash);
    front_guard_leave(front);
}

static struct password_request begin(struct password_wait *self, struct request *request,
                                     struct bytes password, password_wait_fn *then)
{
    struct io_address remote;
    char address[IO_ADDRESS_TEXT_BYTES_MAX] = "";
    if (request->conn && err_ok(io_socket_peer(&request->conn->base.socket, &remote)))
        io_address_text(&remote, address);
    CHECK(!request->wait);
    note_revision(request->front);
    *self = (struct password_wait){.base = {cancel}, .request = request, .then = then};
    request->wait = &self->base;
    return (struct password_request){
        .password = password,
        .cost = request->front->config.identity.bcrypt_cost,
        .caller = password_pool_caller(address, request->access.caller.name),
        .loop = request->front->config.loop,
        .done = done,
        .ctx = self,
    };
}

void password_wait_hash(struct password_wait *self, struct request *request, struct bytes password,
                        password_wait_fn *then)
{
    const struct password_request job = begin(self, request, password, then);
    self->job = password_pool_hash(request->front->config.identity.passwords, &job);
}

void password_wait_check(struct password_wait *self, struct request *request, struct bytes password,
                         struct bytes hash, password_wait_fn *then)
{
    struct password_request job = begin(self, request, password, then);
    job.hash = hash;
    job.skips_cache = auth_token_count(&front_view(request->front)->auth) >= CACHE_TOKENS_MAX;
    self->job = password_pool_check(request->front->config.identity.passwords, &job);
}
