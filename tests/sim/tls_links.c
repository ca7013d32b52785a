#include "tls_links.h"

#include "base/check.h"
#include "tls/engine.h"
#include "tls/issue.h"

#include <unistd.h>

#define HOST           "member.test"
#define FLIGHTS_MAX    4
#define FLIPS_PERMILLE 2

struct link {
    struct tls_engine dialler, listener;
    uint64_t from_life, to_life;
    bool is_open;
};

struct tls_links {
    struct sim *sim;
    struct tls_context *context;
    struct prng cuts; /* not the simulator's, because the length of a signature varies */
    struct link links[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX]; /* from, to */
};

/* A context goes on with what it has read when its files are gone. */
static struct tls_context *context_new(const char *max_version)
{
    char dir[] = "/tmp/coracle-sim-XXXXXX", cert[64], key[64];
    CHECK(mkdtemp(dir));
    (void)snprintf(cert, sizeof(cert), "%s/member.crt", dir);
    (void)snprintf(key, sizeof(key), "%s/member.key", dir);
    const struct tls_order order = {
        .role = TLS_ROLE_SERVER, .hosts = (const char *const[]){HOST, NULL}, .days = 2};
    const struct tls_settings settings = {
        .cert_file = cert, .key_file = key, .ca_file = cert, .max_version = max_version};
    struct tls_refusal refusal;
    struct tls_context *context;
    CHECK(err_ok(tls_issue(&order, cert, key, &refusal.reason)));
    CHECK(err_ok(tls_context_new(&settings, &context, &refusal)));
    CHECK(unlink(cert) == 0 && unlink(key) == 0 && rmdir(dir) == 0);
    return context;
}

struct tls_links *tls_links_new(struct sim *sim)
{
    struct tls_links *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->sim = sim;
    self->context = context_new(sim->options.seed % 2 ? "TLS1.3" : "TLS1.2");
    prng_init(&self->cuts, sim->options.seed);
    return self;
}

static void link_close(struct link *link)
{
    if (!link->is_open)
        return;
    tls_engine_done(&link->dialler);
    tls_engine_done(&link->listener);
    link->is_open = false;
}

void tls_links_free(struct tls_links *self)
{
    if (!self)
        return;
    for (unsigned from = 0; from < SIM_MEMBERS_MAX; from++)
        for (unsigned to = 0; to < SIM_MEMBERS_MAX; to++)
            link_close(&self->links[from][to]);
    tls_context_free(self->context);
    free(self);
}

static struct bytes next_piece(struct tls_links *self, struct bytes *rest)
{
    struct bytes piece = bytes_of(rest->data, 1 + prng_below(&self->cuts, rest->len));
    *rest = bytes_skip(*rest, piece.len);
    return piece;
}

static void pass_flight(struct tls_links *self, struct tls_engine *from, struct tls_engine *to)
{
    for (struct bytes rest = buf_bytes(&from->output); rest.len > 0;) {
        tls_engine_feed(to, next_piece(self, &rest));
        err e = tls_engine_handshake(to);
        if (!err_ok(e) && !err_is(e, ERR_AGAIN))
            sim_fail(self->sim, "a handshake failed: %s", to->remote.failure);
    }
    buf_clear(&from->output);
}

static void link_open(struct tls_links *self, struct link *link)
{
    tls_engine_init(&link->dialler, self->context, HOST, false);
    tls_engine_init(&link->listener, self->context, NULL, false);
    link->is_open = true;
    CHECK(err_is(tls_engine_handshake(&link->dialler), ERR_AGAIN));
    for (unsigned flights = 0; flights < FLIGHTS_MAX; flights += 2) {
        pass_flight(self, &link->dialler, &link->listener);
        pass_flight(self, &link->listener, &link->dialler);
    }
    if (!link->dialler.established || !link->listener.established || !link->listener.remote.chain)
        sim_fail(self->sim, "a handshake did not end with both certificates verified");
}

/* Returns whether all of `expected` came out. */
static bool receive(struct tls_links *self, struct tls_engine *engine, struct bytes ciphertext,
                    struct bytes expected)
{
    uint8_t scratch[4096];
    while (ciphertext.len > 0 || tls_engine_has_input(engine)) {
        struct bytes piece =
            tls_engine_has_input(engine) ? BYTES_NONE : next_piece(self, &ciphertext);
        size_t len, cap = 1 + prng_below(&self->cuts, sizeof(scratch));
        err e = tls_engine_decrypt(engine, piece, scratch, cap, &len);
        if (err_is(e, ERR_AGAIN))
            continue;
        if (!err_ok(e))
            break;
        if (!bytes_has_prefix(expected, bytes_of(scratch, len)))
            sim_fail(self->sim, "TLS delivered bytes that nobody sent");
        expected = bytes_skip(expected, len);
    }
    return expected.len == 0;
}

bool tls_links_carry(struct tls_links *self, const struct node *from, const struct node *to,
                     struct bytes message)
{
    struct link *link = &self->links[from->at][to->at];
    if (link->from_life != from->life_number || link->to_life != to->life_number)
        link_close(link);
    link->from_life = from->life_number;
    link->to_life = to->life_number;
    if (!link->is_open)
        link_open(self, link);

    const struct iovec whole = {(void *)(uintptr_t)message.data, message.len};
    struct buf *ciphertext = &link->dialler.output;
    buf_clear(ciphertext);
    CHECK(err_ok(tls_engine_encrypt(&link->dialler, &(struct tls_cursor){&whole}, message.len)));
    bool flipped = self->sim->plan.loss_permille && sim_chance(self->sim, FLIPS_PERMILLE);
    if (flipped) {
        uint64_t bit = sim_below(self->sim, ciphertext->len * 8);
        ciphertext->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    if (receive(self, &link->listener, buf_bytes(ciphertext), message) == flipped)
        sim_fail(self->sim, flipped ? "TLS overlooked a flipped bit" : "TLS lost a message");
    if (flipped)
        link_close(link);
    return !flipped;
}
