/* The pages /members and /version of the peer port. */
#include "peer/peers_internal.h"

#include "state/version_page.h"

#define JSON           "application/json"
#define PAGE_BYTES_MAX ((size_t)4 << 20)

void peer_serve_members(struct peers *self, struct http_exchange *exchange)
{
    const struct replica_view *view = self->handler.view(self->ctx);
    AUTO(buf_done) struct buf page = {.limit = PAGE_BYTES_MAX};
    if (err_ok(membership_put_page(view->members, &page)))
        peer_serve_body_at(self, exchange, view->applied_index, JSON, buf_bytes(&page));
    else
        peer_serve_text(self, exchange, 500, "the list of members is too long");
}

static void serve_version(struct peers *self, struct http_exchange *exchange)
{
    const struct replica_view *view = self->handler.view(self->ctx);
    AUTO(buf_done) struct buf body = {0};
    CHECK(err_ok(version_page_write(self->server_version_text, view->version, view->storage_version,
                                    &body)));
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
