#include "discovery/srv.h"

/* c-ares 1.28 deprecates calls whose successors the 1.18 of Debian 12 lacks. */
#define CARES_NO_DEPRECATED
#include <ares.h>
#include <arpa/nameser.h>
#include <poll.h>
#include <resolv.h>
#include <stdlib.h>

/* c-ares doubles the wait for the second try, so a silent name server costs 6 s a name. */
#define TRY_TIMEOUT_MS 2000
#define TRIES          2
#define POLL_MS        100
#define HOST_BYTES_MAX 253

struct question {
    struct arena *arena;
    const char *name;
    ares_channel channel;
    const char **candidates; /* the name in each search domain, and as it is; NULL: ares_search */
    size_t candidate_count, asked_count;
    bool is_pending, answered;
    int status;
    struct bytes answer;
};

/* A target becomes part of URLs and of NAME=URL lists, where ',', '=' and '/' have a meaning. */
static bool is_host_name(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    return len > 0 && len <= HOST_BYTES_MAX && text[len] == '\0' && text[0] != '.';
}

static int record_compare(const void *left, const void *right)
{
    const struct srv_record *a = left, *b = right;
    return a->priority != b->priority ? a->priority - b->priority : strcmp(a->url, b->url);
}

err srv_records_parse(struct srv_records *self, struct bytes answer, bool tls, struct arena *arena)
{
    struct ares_srv_reply *replies = NULL;
    if (answer.len > UINT16_MAX)
        return ERR_SYNTAX;
    int status = ares_parse_srv_reply(answer.data, (int)answer.len, &replies);
    if (status != ARES_SUCCESS)
        return status == ARES_ENODATA ? ERR_NOT_FOUND : ERR_SYNTAX;

    unsigned before = self->count, capacity = before;
    for (const struct ares_srv_reply *at = replies; at; at = at->next)
        capacity++;
    struct srv_record *items = ARENA_ARRAY(arena, struct srv_record, capacity);
    if (before)
        memcpy(items, self->items, before * sizeof(*items));
    self->items = items;
    for (const struct ares_srv_reply *at = replies; at; at = at->next) {
        if (!is_host_name(at->host) || at->port == 0)
            continue;
        items[self->count++] = (struct srv_record){
            .url = arena_printf(arena, "%s://%s:%u", tls ? "https" : "http", at->host, at->port),
            .host = arena_copy_str(arena, bytes_str(at->host)),
            .port = at->port,
            .priority = at->priority,
            .weight = at->weight,
            .tls = tls};
    }
    ares_free_data(replies);
    qsort(items + before, self->count - before, sizeof(*items), record_compare);
    return self->count > before ? OK : ERR_NOT_FOUND;
}

/* If all candidates fail, the failure of the name as it was given is reported. */
static void on_answer(void *ctx, int status, int timeouts, unsigned char *answer, int len)
{
    struct question *question = ctx;
    if (!question->is_pending) /* ares_destroy ends a lost query */
        return;
    if (status == ARES_SUCCESS || question->candidates[question->asked_count - 1] == question->name)
        question->status = status;
    if (status == ARES_SUCCESS)
        question->answer = arena_copy(question->arena, bytes_of(answer, (size_t)len));
    question->answered =
        status == ARES_SUCCESS || question->asked_count == question->candidate_count;
    question->is_pending = false;
}

/* Not from on_answer: c-ares 1.34.8 can lose a query that a callback has begun. */
static void ask_next(struct question *question)
{
    question->is_pending = true;
    const char *name = question->candidates[question->asked_count++];
    if (name)
        ares_query(question->channel, name, ns_c_in, ns_t_srv, on_answer, question);
    else
        ares_search(question->channel, question->name, ns_c_in, ns_t_srv, on_answer, question);
}

/* In the order of resolv.conf(5). ares_search would give up at a search domain whose server fails
 * or refuses, where Go's resolver goes on. */
static void plan_search(struct question *question, ares_channel channel,
                        const struct __res_state *resolver)
{
    const char *name = question->name;
    int dots = 0;
    for (const char *at = name; *at; at++)
        dots += *at == '.';
    size_t domains = 0, domain_bytes = 0;
    while (name[strlen(name) - 1] != '.' && resolver->dnsrch[domains])
        domain_bytes += strlen(resolver->dnsrch[domains++]) + 1;
    bool goes_first = dots >= (int)resolver->ndots;
    question->channel = channel;
    /* The C library shows only the domains that fit its struct. c-ares tries any others last. */
    bool may_be_cut = domains == MAXDNSRCH || domain_bytes > sizeof(resolver->defdname) / 2;
    question->candidate_count = domains + 1 + may_be_cut;
    question->candidates = ARENA_ARRAY(question->arena, const char *, question->candidate_count);
    question->candidates[question->candidate_count - 1] = NULL;
    question->candidates[goes_first ? 0 : domains] = name;
    for (size_t i = 0; i < domains; i++)
        question->candidates[goes_first + i] =
            arena_printf(question->arena, "%s.%s", name, resolver->dnsrch[i]);
}

static void go_on(struct question *question)
{
    /* ares_search begins its queries in callbacks. Without a timer, c-ares has lost this one. */
    if (question->is_pending && !ares_timeout(question->channel, NULL, &(struct timeval){0}))
        on_answer(question, ARES_ETIMEOUT, 0, NULL, 0);
    while (!question->answered && !question->is_pending)
        ask_next(question);
}

static void wait_for_sockets(ares_channel channel)
{
    ares_socket_t sockets[ARES_GETSOCK_MAXNUM];
    struct pollfd fds[ARES_GETSOCK_MAXNUM];
    nfds_t count = 0;
    unsigned wanted = (unsigned)ares_getsock(channel, sockets, ARES_GETSOCK_MAXNUM);
    for (unsigned i = 0; i < ARES_GETSOCK_MAXNUM; i++) {
        int events = (wanted >> i & 1 ? POLLIN : 0) |
                     (wanted >> (i + ARES_GETSOCK_MAXNUM) & 1 ? POLLOUT : 0);
        if (events)
            fds[count++] = (struct pollfd){.fd = sockets[i], .events = (short)events};
    }
    (void)poll(fds, count, POLL_MS);
    for (nfds_t i = 0; i < count; i++)
        ares_process_fd(channel, fds[i].revents & ~POLLOUT ? fds[i].fd : ARES_SOCKET_BAD,
                        fds[i].revents & POLLOUT ? fds[i].fd : ARES_SOCKET_BAD);
    ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD); /* timeouts */
}

/* The search domains come from the C library. ares_save_options lacks them since c-ares 1.22, and
 * fills a struct that grows with the library, so a later one would write beyond ours. */
static void ask_both(struct question *tls, struct question *plain)
{
    struct ares_options options = {.timeout = TRY_TIMEOUT_MS, .tries = TRIES};
    ares_channel channel;
    tls->status = plain->status =
        ares_init_options(&channel, &options, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
    if (tls->status != ARES_SUCCESS)
        return;
    struct __res_state resolver = {0};
    tls->status = plain->status = res_ninit(&resolver) == 0 ? ARES_SUCCESS : ARES_EFILE;
    if (tls->status == ARES_SUCCESS) {
        plan_search(tls, channel, &resolver);
        plan_search(plain, channel, &resolver);
        for (;;) {
            go_on(tls);
            go_on(plain);
            if (tls->answered && plain->answered)
                break;
            wait_for_sockets(channel);
        }
        res_nclose(&resolver);
    }
    ares_destroy(channel);
}

/* Returns why the answer gave no records, or NULL. */
static const char *take_answer(struct srv_records *self, const struct question *question, bool tls)
{
    const char *why = ares_strerror(question->status);
    if (question->status == ARES_SUCCESS) {
        err e = srv_records_parse(self, question->answer, tls, question->arena);
        if (err_ok(e))
            return NULL;
        why = err_is(e, ERR_SYNTAX) ? "cannot unmarshal DNS message" : "no usable record";
    } else if (question->status == ARES_ENOTFOUND || question->status == ARES_ENODATA) {
        why = "no such host";
    }
    return arena_printf(question->arena, "lookup %s: %s", question->name, why);
}

struct srv_records srv_lookup(const char *service, const char *suffix, const char *domain,
                              struct arena *arena)
{
    const char *rest = arena_printf(arena, "%s%s._tcp.%s", suffix[0] ? "-" : "", suffix, domain);
    struct question tls = {.arena = arena, .name = arena_printf(arena, "_%s-ssl%s", service, rest)};
    struct question plain = {.arena = arena, .name = arena_printf(arena, "_%s%s", service, rest)};
    struct srv_records records = {0};
    ask_both(&tls, &plain);
    records.tls_failure = take_answer(&records, &tls, true);
    records.plain_failure = take_answer(&records, &plain, false);
    return records;
}

const char *srv_records_failure(const struct srv_records *self, struct arena *arena)
{
    if (self->count > 0)
        return NULL;
    return arena_printf(arena, "dns lookup errors: %s and %s", self->tls_failure,
                        self->plain_failure);
}
