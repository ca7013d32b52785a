#include "v2/v2_internal.h"

#include "front/pages.h"
#include "v2/reply.h"

#include <strings.h>

#define KEYS BYTES_LIT("/v2/keys")

/* A media type is the same in any case (RFC 9110, 8.3.1). */
static bool has_form(const struct request *request)
{
    struct bytes type = http_exchange_header(request->exchange, "content-type");
    struct bytes form = BYTES_LIT("application/x-www-form-urlencoded");
    bool ends = type.len == form.len ||
                (type.len > form.len && strchr("; \t", type.data[form.len]) != NULL);
    return ends && strncasecmp((const char *)type.data, (const char *)form.data, form.len) == 0 &&
           (v2_method_is(request, "PUT") || v2_method_is(request, "POST"));
}

static bool only_reads(const struct request *request)
{
    return v2_method_is(request, "GET") || v2_method_is(request, "HEAD");
}

/* As in etcd, a slash at the end counts: the prefix "/dir/" permits "/dir/" but not "/dir". */
static struct v2_need need_of(struct request *request, const struct v2_params *params)
{
    struct bytes path = params->path;
    if (path.len > 1 && request->path.data[request->path.len - 1] == '/')
        path = bytes_str(
            arena_printf(&request->arena, "%.*s/", (int)path.len, (const char *)path.data));
    return (struct v2_need){only_reads(request) ? V2_MAY_READ : V2_MAY_WRITE, path,
                            params->recursive};
}

static void permitted(struct request *request, const struct v2_pass *pass, void *ctx)
{
    struct v2_params *params = ctx;
    params->pass = pass;
    if (!only_reads(request))
        v2_write(request, params);
    else if (params->wait)
        v2_watch(request, params);
    else
        v2_read(request, params);
}

static void serve_keys(struct request *request, struct bytes body)
{
    struct bytes keys = KEYS;
    if (!only_reads(request) && !v2_method_is(request, "PUT") && !v2_method_is(request, "POST") &&
        !v2_method_is(request, "DELETE")) {
        pages_refuse_method(request, "HEAD,GET,PUT,POST,DELETE");
        return;
    }
    struct bytes target = http_exchange_target(request->exchange);
    size_t path_len = request->path.len < target.len ? request->path.len + 1 : target.len;
    const struct v2_asked asked = {.path = bytes_skip(request->path, keys.len),
                                   .query = bytes_skip(target, path_len),
                                   .form = has_form(request) ? body : BYTES_NONE,
                                   .is_get = v2_method_is(request, "GET")};
    struct v2_params *params = ARENA_NEW(&request->arena, struct v2_params);
    struct v2_refusal refusal = v2_params_parse(&request->arena, &asked, params);
    if (refusal.error != V2_OK)
        v2_refuse(request, refusal, 0);
    else
        v2_guard(request, need_of(request, params), permitted, params);
}

static const struct page pages[] = {
    {.path = "/v2/keys",
     .serve = serve_keys,
     .fail = v2_fail,
     .needs_v2 = true,
     .has_own_guard = true,
     .checked_fresh = true,
     .subtree = true},
    {0},
};

const struct service v2_keys_service = {
    .pages = pages,
};
