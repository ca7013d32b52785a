#include "objects/s3_credentials.h"

#include "base/time_text.h"
#include "objects/s3_issuer.h"
#include "objects/secret_file.h"

#include <poll.h>
#include <pthread.h>

#define RENEWAL_PAUSE_MIN_MS 500
#define REFUSAL_PAUSE_MS     10000
#define WAIT_MS              10

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct arena arena;
    struct s3_credentials credentials;
    int64_t renew_at_ms, expires_at_ms; /* since 1970; 0 before the first were issued */
    uint64_t heeds_refusal_at_ms;       /* by clock_mono_ms */
    bool is_renewing;                   /* a thread asks the issuer, without the lock */
} cache;

static int64_t now_ms(void)
{
    return (int64_t)clock_wall_ns() / NS_PER_MS;
}

static struct s3_credentials copy_issued(const struct s3_credentials *from, struct arena *arena)
{
    return (struct s3_credentials){
        .key_id = arena_copy_str(arena, bytes_str(from->key_id)),
        .secret = arena_copy_str(arena, bytes_str(from->secret)),
        .token = from->token && *from->token ? arena_copy_str(arena, bytes_str(from->token)) : NULL,
        .are_issued = true};
}

/* Scripts also print a space for RFC 3339's "T", and an offset without its colon. */
static err parse_expiration(const struct s3_issue *issue, int64_t *ret_wall_ns)
{
    char *text = arena_copy_str(issue->arena, bytes_str(issue->expiration));
    char *space = strchr(text, ' ');
    size_t len = strlen(text);
    if (space)
        *space = 'T';
    if (len > strlen("+0000") && strchr("+-", text[len - strlen("+0000")]))
        text = arena_printf(issue->arena, "%.*s:%s", (int)len - 2, text, text + len - 2);
    return time_text_parse(bytes_str(text), ret_wall_ns);
}

/* On ECS, the agent's URL is the secret. */
static const char *issuer_name(const struct s3_identity *identity)
{
    if (identity->container.url)
        return "the container's agent";
    return identity->process ? "credential_process" : identity->web.url;
}

static err ask_issuer(struct s3_issue *issue, const struct s3_identity *identity,
                      const char *ca_bundle, int64_t *ret_expires_at_ms)
{
    if (identity->process)
        TRY(s3_issue_by_process(issue, identity->process));
    else if (identity->container.url)
        TRY(s3_issue_by_container(issue, &identity->container, ca_bundle));
    else
        TRY(s3_issue_by_web_identity(issue, &identity->web, ca_bundle));
    int64_t expires_at_ns = INT64_MAX;
    if (!s3_credentials_are_valid(&issue->credentials))
        return s3_issue_fail(issue, ERR_ACCESS,
                             "the credentials are incomplete, or hold a space or a line break");
    if (issue->expiration && !err_ok(parse_expiration(issue, &expires_at_ns)))
        return s3_issue_fail(issue, ERR_ACCESS,
                             "Expiration is no time such as 2026-03-01T14:30:00Z");
    if (expires_at_ns / NS_PER_MS <= now_ms())
        return s3_issue_fail(
            issue, ERR_ACCESS,
            arena_printf(issue->arena,
                         "the credentials expired at %s, or this host's clock is wrong",
                         issue->expiration));
    *ret_expires_at_ms = expires_at_ns / NS_PER_MS;
    return OK;
}

/* Releases the lock meanwhile. Succeeds if the cache then holds credentials that have not expired.
 */
static err renew(struct s3_issue *issue, const struct s3_identity *identity, const char *ca_bundle,
                 uint64_t patience_ms)
{
    int64_t expires_at_ms = 0;
    /* A silent issuer holds up a request that the old credentials could serve. */
    issue->deadline_ms =
        clock_mono_ms() + (now_ms() < cache.expires_at_ms ? patience_ms / 3 : patience_ms);
    cache.is_renewing = true;
    pthread_mutex_unlock(&cache_lock);
    err result = ask_issuer(issue, identity, ca_bundle, &expires_at_ms);
    pthread_mutex_lock(&cache_lock);
    cache.is_renewing = false;
    if (err_ok(result)) {
        if (cache.expires_at_ms)
            secret_arena_done(&cache.arena);
        arena_init(&cache.arena, 0);
        cache.credentials = copy_issued(&issue->credentials, &cache.arena);
        cache.expires_at_ms = expires_at_ms;
    }
    int64_t left_ms = cache.expires_at_ms - now_ms();
    cache.renew_at_ms =
        now_ms() + (left_ms / 2 > RENEWAL_PAUSE_MIN_MS ? left_ms / 2 : RENEWAL_PAUSE_MIN_MS);
    return left_ms > 0 ? OK : result;
}

static bool is_due(bool is_urgent)
{
    int64_t due_ms = is_urgent ? (cache.renew_at_ms + cache.expires_at_ms) / 2 : cache.renew_at_ms;
    return now_ms() >= due_ms || now_ms() >= cache.expires_at_ms;
}

/* Takes the lock, after any renewal whose result this thread needs. Returns false at a stop. */
static bool lock_when_ready(const atomic_bool *stop, bool were_refused)
{
    while (true) {
        pthread_mutex_lock(&cache_lock);
        if (!cache.is_renewing || (!were_refused && now_ms() < cache.expires_at_ms))
            return true;
        pthread_mutex_unlock(&cache_lock);
        if (stop && *stop)
            return false;
        poll(NULL, 0, WAIT_MS);
    }
}

err s3_credentials_get(const struct s3_settings *settings, const struct objects_settings *limits,
                       bool were_refused, struct arena *arena,
                       struct s3_credentials *ret_credentials, const char **ret_reason)
{
    struct s3_identity identity;
    if (!err_ok(s3_identity_load(settings, arena, &identity, ret_reason)))
        return ERR_UNREACHABLE; /* it loaded at the start, so its file may be half written */
    if (identity.stored.key_id) {
        *ret_credentials = identity.stored;
        return OK;
    }
    if (!lock_when_ready(limits->stop, were_refused)) {
        *ret_reason = "the program is stopping";
        return ERR_UNREACHABLE;
    }
    bool heeds_refusal = were_refused && clock_mono_ms() >= cache.heeds_refusal_at_ms;
    if (heeds_refusal)
        cache.heeds_refusal_at_ms = clock_mono_ms() + REFUSAL_PAUSE_MS;
    struct s3_issue issue = {.arena = arena, .stop = limits->stop};
    err result = OK;
    if (!cache.is_renewing && (heeds_refusal || is_due(limits->is_urgent)))
        result = renew(&issue, &identity, settings->ca_bundle, limits->patience_ms);
    if (err_ok(result))
        *ret_credentials = copy_issued(&cache.credentials, arena);
    else
        *ret_reason =
            arena_printf(arena, "no credentials from %s: %s", issuer_name(&identity), issue.reason);
    pthread_mutex_unlock(&cache_lock);
    return result;
}
