#include "tls/name_check.h"

#include "base/check.h"
#include "io/lookup.h"
#include "io/reverse.h"

#include <netdb.h>
#include <stdlib.h>
#include <strings.h>

#define STAGGER_MS 50

/* A job cannot be cancelled, so it holds what it needs and may outlive the checker. */
struct tls_name_lookup {
    struct io_job job;
    struct tls_name_checker *checker; /* NULL once that is gone */
    unsigned slot;
    struct bytes ip;    /* of a reverse lookup; empty in a forward one */
    struct bytes names; /* a forward lookup has one */
    bool is_covered;    /* the result of a reverse lookup */
    struct addrinfo *addresses;
    uint8_t storage[];
};

/* With its NUL. */
static struct bytes first_name(struct bytes names)
{
    return bytes_of(names.data, strlen((const char *)names.data) + 1);
}

/* ---- Lookups ----------------------------------------------------------------------------- */

/* Here, as in etcd, "*" stands for any number of labels. */
static bool covers(const char *name, const char *host)
{
    if (strncmp(name, "*.", 2) != 0)
        return strcasecmp(name, host) == 0;
    size_t suffix_len = strlen(name + 1), len = strlen(host);
    return len > suffix_len && strcasecmp(host + len - suffix_len, name + 1) == 0;
}

static bool any_name_covers(const void *ctx, const char *host)
{
    const struct tls_name_lookup *self = ctx;
    for (struct bytes left = self->names; left.len; left = bytes_skip(left, first_name(left).len))
        if (covers((const char *)left.data, host))
            return true;
    return false;
}

static void lookup_work(struct io_job *job)
{
    struct tls_name_lookup *self = LIST_ENTRY(job, struct tls_name_lookup, job);
    const char *name = (const char *)self->names.data;
    struct addrinfo *found;
    if (self->ip.len > 0)
        self->is_covered = io_reverse_any_name(self->ip, any_name_covers, self);
    else if (name[0] != '*' && err_ok(io_lookup_now(name, NULL, &found)))
        self->addresses = found;
}

static bool lookup_confirms(const struct tls_name_lookup *self, struct bytes ip)
{
    for (const struct addrinfo *at = self->addresses; at; at = at->ai_next) {
        struct io_address address = {.len = at->ai_addrlen};
        memcpy(&address.storage, at->ai_addr, at->ai_addrlen);
        if (bytes_equal(io_address_ip(&address), ip))
            return true;
    }
    return self->is_covered;
}

static void lookup_free(struct io_job *job)
{
    struct tls_name_lookup *self = LIST_ENTRY(job, struct tls_name_lookup, job);
    if (self->addresses)
        freeaddrinfo(self->addresses);
    free(self);
}

static void lookup_done(struct io_job *job)
{
    struct tls_name_lookup *self = LIST_ENTRY(job, struct tls_name_lookup, job);
    struct tls_name_checker *checker = self->checker;
    uint64_t bit = UINT64_C(1) << self->slot;
    if (checker) {
        checker->lookups[self->slot] = NULL;
        LIST_FOREACH (node, &checker->checks) {
            struct tls_name_check *check = LIST_ENTRY(node, struct tls_name_check, node);
            if (!(check->awaited & bit))
                continue;
            check->awaited &= ~bit;
            check->belongs |= lookup_confirms(self, check->ip);
            io_loop_timer_after(checker->loop, &check->timer, 0);
        }
    }
    lookup_free(job);
}

static void lookup_start(struct tls_name_checker *checker, unsigned slot, struct bytes ip,
                         struct bytes names)
{
    struct tls_name_lookup *self = malloc(sizeof(*self) + names.len + ip.len);
    CHECK(self);
    *self = (struct tls_name_lookup){
        .job = {.work = lookup_work, .done = lookup_done, .loop = checker->loop},
        .checker = checker,
        .slot = slot,
        .names = bytes_of(self->storage, names.len),
        .ip = bytes_of(self->storage + names.len, ip.len)};
    memcpy(self->storage, names.data, names.len);
    if (ip.len > 0)
        memcpy(self->storage + names.len, ip.data, ip.len);
    checker->lookups[slot] = self;
    io_workers_post(checker->workers, &self->job);
}

/* ---- Checks ------------------------------------------------------------------------------ */

/* Joins an equal lookup, or begins one. False: all slots are taken. */
static bool ask(struct tls_name_check *self, struct bytes ip, struct bytes names)
{
    struct tls_name_lookup **lookups = self->checker->lookups;
    unsigned slot = TLS_NAME_LOOKUPS_MAX;
    for (unsigned i = 0; i < TLS_NAME_LOOKUPS_MAX; i++) {
        if (!lookups[i]) {
            slot = i;
        } else if (bytes_equal(lookups[i]->ip, ip) && bytes_equal(lookups[i]->names, names)) {
            slot = i;
            break;
        }
    }
    if (slot == TLS_NAME_LOOKUPS_MAX)
        return false;
    if (!lookups[slot])
        lookup_start(self->checker, slot, ip, names);
    self->awaited |= UINT64_C(1) << slot;
    return true;
}

static void ask_next(struct tls_name_check *self)
{
    struct bytes name = first_name(self->names_left);
    if (!self->has_asked_reverse)
        self->has_asked_reverse = ask(self, self->ip, self->names);
    else if (ask(self, BYTES_NONE, name))
        self->names_left = bytes_skip(self->names_left, name.len);
    io_loop_timer_after(self->checker->loop, &self->timer, STAGGER_MS);
}

static void on_timer(void *ctx)
{
    struct tls_name_check *self = ctx;
    if (self->belongs || (self->names_left.len == 0 && !self->awaited)) {
        tls_name_check_cancel(self);
        self->done(self, self->belongs);
    } else if (self->names_left.len > 0) {
        ask_next(self);
    }
}

err tls_name_check_start(struct tls_name_check *self, struct tls_name_checker *checker)
{
    CHECK(self->ip.len > 0 && self->names.len > 0);
    if (!checker->workers)
        TRY(io_workers_new_growing(&checker->workers));
    self->checker = checker;
    self->names_left = self->names;
    list_push(&checker->checks, &self->node);
    io_timer_init(&self->timer, on_timer, self);
    ask_next(self);
    return OK;
}

void tls_name_check_cancel(struct tls_name_check *self)
{
    if (!self->checker)
        return;
    io_loop_timer_stop(self->checker->loop, &self->timer);
    list_remove(&self->node);
    self->checker = NULL;
}

void tls_name_checker_init(struct tls_name_checker *self, struct io_loop *loop)
{
    *self = (struct tls_name_checker){.loop = loop};
    list_init(&self->checks);
}

void tls_name_checker_done(struct tls_name_checker *self)
{
    CHECK(list_empty(&self->checks));
    for (unsigned i = 0; i < TLS_NAME_LOOKUPS_MAX; i++)
        if (self->lookups[i])
            self->lookups[i]->checker = NULL;
    io_workers_abandon(self->workers, lookup_free);
}
