#include "ctl_v2/v2.h"

#include "base/clock.h"
#include "base/percent.h"
#include "base/secret.h"
#include "client/follow.h"
#include "tool/ctl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define USER_AGENT     "etcdctl"
#define JSON_DEPTH_MAX 512
#define MEMBERS_MAX    1024
#define UNAVAILABLE    "client: etcd cluster is unavailable or misconfigured"

int v2_refuse_surplus(struct strings args, unsigned max)
{
    return ctl_refuse_surplus("this command", args, max) ? V2_BAD_ARGS : V2_OK;
}

int v2_error(int code, const char *format, ...)
{
    va_list args;
    (void)fflush(stdout);
    va_start(args, format);
    (void)fputs("Error:  ", stderr);
    secret_print(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    return code;
}

/* ---- escapes ---------------------------------------------------------------------------- */

const char *v2_path_escape(const char *text, struct arena *arena)
{
    return percent_encoded(bytes_str(text), "$&+,/:;=@", arena);
}

const char *v2_form_escape(const char *text, struct arena *arena)
{
    char *escaped = percent_encoded(bytes_str(text), " ", arena);
    for (char *blank = escaped; (blank = strchr(blank, ' '));)
        *blank = '+';
    return escaped;
}

/* ---- json ------------------------------------------------------------------------------- */

const struct json *v2_json_read(struct bytes text, struct arena *arena)
{
    static const struct json absent = {.kind = JSON_ABSENT};
    const struct json *value;
    bool is_read = err_ok(json_read(text, JSON_DEPTH_MAX, arena, &value)) || /* it needs no copy */
                   err_ok(json_read_first(text, JSON_DEPTH_MAX, arena, &value));
    return is_read && value->kind == JSON_OBJECT ? value : &absent;
}

const char *v2_json_string(const struct json *object, const char *name, struct arena *arena)
{
    return arena_copy_str(arena, json_text(json_get(object, name)));
}

struct strings v2_json_strings(const struct json *object, const char *name, struct arena *arena)
{
    const struct json *list = json_get(object, name);
    size_t count = json_array_count(list);
    const char **items = ARENA_ARRAY(arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        items[i] = arena_copy_str(arena, json_text(&list->items[i]));
    return (struct strings){items, (unsigned)count};
}

/* ---- asking ----------------------------------------------------------------------------- */

static void debug_request(const char *endpoint, const struct v2_request *request)
{
    (void)fprintf(stderr, "cURL Command: curl -X %s %s%s", request->method, endpoint,
                  request->path);
    if (request->body && request->body[0] && !request->secret)
        (void)fprintf(stderr, " -d \"%s\"", request->body);
    (void)fputc('\n', stderr);
}

static uint64_t now_ms(void)
{
    return clock_mono_ns() / 1000000;
}

/* NULL, or why this endpoint gave nothing. A sick member declines a call that says it moves on. */
static const char *try_one(struct v2 *self, const char *endpoint, const struct v2_request *request,
                           uint64_t left_ms, bool is_last, struct arena *arena,
                           struct client_page *ret_page)
{
    const struct client_page_request page = {
        .base = endpoint,
        .path = request->path,
        .method = request->method,
        .content_type = request->content_type,
        .authorization = self->authorization,
        .body = request->body ? bytes_str(request->body) : BYTES_NONE,
        .user_agent = is_last ? USER_AGENT : USER_AGENT " (moves on)",
        .tls = self->tls,
        .timeout_ms = left_ms < self->timeout_ms ? left_ms : self->timeout_ms,
        .waits = request->waits,
        .header = "x-etcd-index",
    };
    if (self->debug)
        debug_request(endpoint, request);
    err e = client_page_fetch(&page, arena, ret_page);
    if (err_is(e, ERR_TIMED_OUT) &&
        bytes_equal(bytes_str(ret_page->failure), BYTES_LIT("context deadline exceeded")))
        return arena_printf(arena, "client: endpoint %s exceeded header timeout", endpoint);
    if (!err_ok(e))
        return ret_page->failure;
    if (ret_page->status == 500 || ret_page->status == 503)
        return arena_printf(arena, "client: etcd member %s has no leader", endpoint);
    if (ret_page->status / 100 == 5)
        return arena_printf(arena, "client: etcd member %s returns server error [%u]", endpoint,
                            ret_page->status);
    return NULL;
}

/* A write goes to the next endpoint only if this one has not got it, or has declined it. */
static bool may_repeat(const struct v2_request *request, const struct client_page *page)
{
    const char *declined = err_text(ERR_DECLINED);
    return strcmp(request->method, "GET") == 0 || !page->sent ||
           (page->body.len && memmem(page->body.data, page->body.len, declined, strlen(declined)));
}

int v2_ask(struct v2 *self, const struct v2_request *request, int code, struct arena *arena,
           struct client_page *ret_page)
{
    const char *failures = "", *in_one = "";
    const uint64_t end_ms = request->waits ? UINT64_MAX : now_ms() + self->total_timeout_ms;
    for (unsigned i = 0; i < self->endpoints.count; i++) {
        unsigned at = (self->pinned + i) % self->endpoints.count;
        uint64_t at_ms = now_ms();
        const char *why =
            try_one(self, self->endpoints.items[at], request, end_ms > at_ms ? end_ms - at_ms : 1,
                    i + 1 == self->endpoints.count, arena, ret_page);
        if (!why) {
            self->pinned = at;
            return V2_OK;
        }
        if (now_ms() >= end_ms)
            return v2_error(code, "context deadline exceeded");
        in_one = arena_printf(arena, "%s; error #%u: %s\n", in_one, i, why);
        failures = arena_printf(arena, "%serror #%u: %s\n", failures, i, why);
        if (!may_repeat(request, ret_page))
            break;
    }
    if (!request->plain)
        return v2_error(code, UNAVAILABLE "%s\n%s", in_one, failures);
    (void)fflush(stdout);
    (void)fprintf(stderr, UNAVAILABLE "%s\n", in_one);
    return code;
}

static struct v2_member member_read(const struct json *object, struct arena *arena)
{
    return (struct v2_member){
        .id = v2_json_string(object, "id", arena),
        .name = v2_json_string(object, "name", arena),
        .peer_urls = v2_json_strings(object, "peerURLs", arena),
        .client_urls = v2_json_strings(object, "clientURLs", arena),
    };
}

static bool members_read(const struct json *list, struct arena *arena,
                         struct v2_members *ret_members)
{
    if (list->kind != JSON_ARRAY || list->count > MEMBERS_MAX)
        return false;
    ret_members->count = list->count;
    ret_members->items = ARENA_ARRAY(arena, struct v2_member, list->count);
    for (unsigned i = 0; i < list->count; i++)
        ret_members->items[i] = member_read(&list->items[i], arena);
    return true;
}

int v2_members_get(struct v2 *self, int code, struct v2_members *ret_members)
{
    const struct v2_request request = {.method = "GET", .path = "/v2/members"};
    struct client_page page = {0};
    int failed = v2_ask(self, &request, code, self->arena, &page);
    if (failed)
        return failed;
    const struct json *answer = v2_json_read(page.body, self->arena);
    if (page.status == 200 && members_read(json_get(answer, "members"), self->arena, ret_members))
        return V2_OK;
    const char *message = v2_json_string(answer, "message", self->arena);
    if (message[0])
        return v2_error(code, "%s", message);
    return v2_error(code,
                    "client: response is invalid json. The endpoint is probably not valid "
                    "etcd cluster endpoint.");
}

/* ---- whom to ask ------------------------------------------------------------------------ */

static void print_joined(struct strings list, const char *before, const char *comma,
                         const char *after)
{
    (void)fputs(before, stderr);
    for (unsigned i = 0; i < list.count; i++)
        (void)fprintf(stderr, "%s%s", i ? comma : "", list.items[i]);
    (void)fputs(after, stderr);
}

int v2_sync(struct v2 *self)
{
    struct v2_members members = {0};
    unsigned capacity = 0, count = 0;
    if (self->no_sync)
        goto on_change;
    if (self->debug)
        print_joined(self->endpoints, "start to sync cluster using endpoints(", ",", ")\n");
    int code = v2_members_get(self, V2_BAD_CONNECTION, &members);
    if (code)
        return code;
    for (unsigned i = 0; i < members.count; i++)
        capacity += members.items[i].client_urls.count;
    if (capacity == 0) {
        (void)fputs("etcd cluster has no published client endpoints.\n", stderr);
        print_joined(self->endpoints,
                     "Try '--no-sync' if you want to access non-published client endpoints(", ",",
                     ").\n");
        return v2_error(V2_SERVER_ERROR, "client: no endpoints available");
    }
    /* Those that were given and are advertised come first: they are known to answer from here. */
    const char **urls = ARENA_ARRAY(self->arena, const char *, capacity);
    const struct client_config named = {self->endpoints.items, self->endpoints.count};
    for (unsigned i = 0; i < members.count; i++)
        for (unsigned u = 0; u < members.items[i].client_urls.count; u++)
            if (client_may_follow(&named, members.items[i].client_urls.items[u]))
                urls[count++] = members.items[i].client_urls.items[u];
    if (count == 0)
        goto on_change;
    const char *answered = self->endpoints.items[self->pinned];
    self->endpoints = (struct strings){urls, count};
    self->pinned = 0;
    for (unsigned i = 0; i < count; i++)
        if (strcmp(urls[i], answered) == 0)
            self->pinned = i;
    if (self->debug)
        print_joined(self->endpoints, "got endpoints(", ",", ") after sync\n");
on_change:
    if (self->debug)
        print_joined(self->endpoints, "Cluster-Endpoints: ", ", ", "\n");
    return V2_OK;
}
