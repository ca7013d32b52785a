/* Pages for looking into a running member: its log level and its profiles. */
#include "api/services.h"

#include "base/array.h"
#include "base/log.h"
#include "conns/profile_page.h"
#include "front/pages.h"
#include "wire/json_tree.h"
#include "wire/json_writer.h"

#include <strings.h>

#define LEVEL_BODY_BYTES_MAX 1024
#define JSON_DEPTH_MAX       32

/* ── PUT /config/local/log {"Level":"DEBUG"} ────────────────────────────────────────────────── */

/* NULL if the body is not such an object. */
static const char *level_name_in(struct bytes body, struct arena *arena)
{
    const struct json *root;
    if (body.len > LEVEL_BODY_BYTES_MAX ||
        !err_ok(json_read_first(body, JSON_DEPTH_MAX, arena, &root)))
        return NULL;
    const struct json *level = json_get(root, "Level");
    if (level->kind == JSON_ABSENT)
        level = json_get(root, "level");
    return level->kind == JSON_STRING ? arena_copy_str(arena, level->text) : NULL;
}

/* The page dates from etcd's first logger, which had three more levels. */
static const char *present_name(const char *name)
{
    static const char *const renamed[][2] = {
        {"trace", "debug"}, {"notice", "info"}, {"critical", "panic"}};
    for (size_t i = 0; i < COUNT(renamed); i++)
        if (strcasecmp(name, renamed[i][0]) == 0)
            return renamed[i][1];
    return name;
}

static void refuse(struct request *request, const char *message)
{
    struct buf body = {0};
    err e = json_write_pair("message", message, WIRE_JSON_GO, &body);
    pages_answer_buf(request, 400, "application/json", &body, e);
}

static void serve_log_level(struct request *request, struct bytes body)
{
    enum log_level level;
    const char *name = level_name_in(body, &request->arena);
    if (!bytes_equal(http_exchange_method(request->exchange), BYTES_LIT("PUT"))) {
        pages_refuse_method(request, "PUT");
    } else if (!name) {
        refuse(request, "Invalid json body");
    } else if (!log_level_parse(present_name(name), &level)) {
        refuse(request, arena_printf(&request->arena, "Invalid log level %s", name));
    } else {
        log_set_level(LOG_INFO); /* the change itself is logged at every level */
        LOGI("set log level", LOG_STR("log-level", name));
        log_set_level(level);
        pages_answer(request, 204, NULL, BYTES_NONE);
    }
}

const struct service log_level_service = {
    .pages = (const struct page[]){{.path = "/config/local/log", .serve = serve_log_level}, {0}},
};

/* ── /debug/pprof ───────────────────────────────────────────────────────────────────────────── */

static void release_profile(struct request *request)
{
    profile_page_free(request->data);
}

static void serve_profile(struct request *request, struct bytes body)
{
    err e = request_rest(request); /* a client that leaves then cancels its profile */
    if (e.code) {
        request_fail(request, e);
        return;
    }
    request->data = profile_page_serve(request->front->config.loop, request->exchange);
    request->release = release_profile;
}

const struct service profiles_service = {
    .pages =
        (const struct page[]){
            {.path = PROFILE_PAGE_PATH, .serve = serve_profile, .allow = "GET", .subtree = true},
            {0}},
};
