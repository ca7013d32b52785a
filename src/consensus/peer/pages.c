/* The pages /members and /version of the peer port. */
#include "peer/peers_internal.h"

#include "wire/json_writer.h"

#include <stdio.h>

#define JSON           "application/json"
#define PAGE_BYTES_MAX ((size_t)4 << 20)

void peer_serve_members(struct peers *self, struct http_exchange *exchange)
{
    const struct replica_view *view = self->handler.view(self->ctx);
    const struct membership *members = view->members;
    struct buf page;
    buf_init(&page, PAGE_BYTES_MAX);
    err e = buf_append(&page, BYTES_LIT("["));
    for (size_t i = 0; i < members->count && err_ok(e); i++) {
        if (i)
            e = buf_append(&page, BYTES_LIT(","));
        if (err_ok(e))
            e = member_put_json(&members->members[i], &page);
    }
    if (err_ok(e))
        e = buf_append(&page, BYTES_LIT("]\n"));
    if (err_ok(e))
        peer_serve_body_at(self, exchange, view->applied_index, JSON, buf_bytes(&page));
    else
        peer_serve_text(self, exchange, 500, "the list of members is too long");
    buf_done(&page);
}

static void serve_version(struct peers *self, struct http_exchange *exchange)
{
    const struct replica_view *view = self->handler.view(self->ctx);
    char cluster[CLUSTER_VERSION_TEXT_MAX];
    char storage[CLUSTER_VERSION_TEXT_MAX];
    const char *storage_text = view->storage_version.major
                                   ? cluster_version_text(view->storage_version, storage)
                                   : "unknown";
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = json_writer_of(&body);
    json_begin_object(&json, NULL);
    json_put_text(&json, "etcdserver", self->server_version_text);
    json_put_text(&json, "etcdcluster", cluster_version_text(view->version, cluster));
    json_put_text(&json, "storage", storage_text);
    json_end_object(&json);
    peer_serve_body(self, exchange, 200, JSON, buf_bytes(&body));
}

void peer_pages_serve(struct peers *self, struct http_exchange *exchange, struct bytes path)
{
    bool members = bytes_equal(path, BYTES_LIT("/members"));
    bool version = bytes_equal(path, BYTES_LIT("/version"));
    if (self->examiner && peer_examiner_serve(self->examiner, exchange, path))
        return;
    if (!members && !version) {
        peer_serve_text(self, exchange, 404, "404 page not found");
        return;
    }
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("GET")))
        peer_serve_method_not_allowed(exchange, "GET");
    else if (members)
        peer_serve_members(self, exchange);
    else
        serve_version(self, exchange);
}
