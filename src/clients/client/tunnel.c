#include "client/tunnel.h"

#include "base/check.h"
#include "base/number.h"
#include "base/percent.h"
#include "base/url.h"
#include "wire/base64.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define DEFAULT_PORT     443 /* that of gRPC, whatever the scheme */
#define ANSWER_BYTES_MAX 16384

/* ---- The environment --------------------------------------------------------------------- */

/* A copy; "" if neither is set. */
static char *variable_copy(const char *name, const char *other_name)
{
    const char *value = secure_getenv(name);
    if (!value || !value[0])
        value = secure_getenv(other_name);
    char *copy = strdup(value ? value : "");
    CHECK(copy);
    return copy;
}

/* Cuts "host", "host:port", "[host]:port" or a bare IPv6 address apart, in place. Returns the host,
 * or NULL if the port is no number. Without a port, *port stays. */
static char *split_port(char *text, uint16_t *port)
{
    struct bytes host, digits;
    if (!url_split_host_port(bytes_str(text), &host, &digits))
        return text;
    if (digits.len && !url_read_port(digits, port))
        return NULL;
    text += text[0] == '[';
    text[host.len] = '\0';
    return text;
}

static bool network_holds(const char *network, const char *prefix, struct bytes ip)
{
    struct io_address address;
    uint64_t bits = 8 * ip.len;
    if (!err_ok(io_address_parse(network, 0, &address)) || io_address_ip(&address).len != ip.len ||
        (prefix && !err_ok(number_read_unsigned(prefix, 10, &bits))) || bits > 8 * ip.len)
        return false;
    for (size_t bit = 0; bit < bits; bit++)
        if ((io_address_ip(&address).data[bit / 8] ^ ip.data[bit / 8]) & (0x80 >> bit % 8))
            return false;
    return true;
}

/* "a.b" covers itself and what lies below it; ".a.b" and "*.a.b" only what lies below. */
static bool domain_holds(const char *domain, const char *host)
{
    if (strncmp(domain, "*.", 2) == 0)
        domain++;
    size_t len = strlen(domain), host_len = strlen(host);
    return len > 0 && len <= host_len && strcasecmp(host + host_len - len, domain) == 0 &&
           (len == host_len || domain[0] == '.' || host[host_len - len - 1] == '.');
}

/* ip is empty if the endpoint has a name. */
static bool entry_holds(char *entry, const struct endpoint *to, struct bytes ip)
{
    if (strcmp(entry, "*") == 0)
        return true;
    char *prefix = entry;
    uint16_t port = to->port;
    const char *host = split_port(strsep(&prefix, "/"), &port);
    if (!host || port != to->port)
        return false;
    return ip.len > 0 ? network_holds(host, prefix, ip) : !prefix && domain_holds(host, to->host);
}

static bool is_exempt(const struct endpoint *to)
{
    struct io_address address;
    struct bytes ip = {0};
    if (to->unix_socket || !to->host[0] || strcmp(to->host, "localhost") == 0)
        return true;
    if (err_ok(io_address_parse(to->host, 0, &address)))
        ip = io_address_ip(&address);
    if (network_holds("127.0.0.0", "8", ip) || network_holds("::1", NULL, ip))
        return true;
    char *list = variable_copy("NO_PROXY", "no_proxy"), *rest;
    char *entry = strtok_r(list, ", \t\n", &rest);
    while (entry && !entry_holds(entry, to, ip))
        entry = strtok_r(NULL, ", \t\n", &rest);
    bool is_listed = entry != NULL;
    free(list);
    return is_listed;
}

/* ---- The request ------------------------------------------------------------------------- */

static void append_escaped(struct buf *out, const char *host)
{
    CHECK(err_ok(buf_reserve(out, 3 * strlen(host) + 1)));
    out->len += percent_encode(bytes_str(host), "%" PERCENT_PUNCTUATION, out->data + out->len);
}

/* user_info is "user" or "user:password", as a URL escapes them. */
static void append_authorization(struct buf *out, const char *user_info)
{
    struct buf AUTO(buf_done) plain = {0};
    CHECK(err_ok(buf_append(&plain, bytes_str(user_info))));
    plain.len = percent_decode(buf_bytes(&plain), plain.data);
    if (!strchr(user_info, ':'))
        CHECK(err_ok(buf_append(&plain, BYTES_LIT(":"))));
    CHECK(err_ok(buf_printf(out, "Proxy-Authorization: Basic ")) &&
          err_ok(base64_write(buf_bytes(&plain), out)) && err_ok(buf_printf(out, "\r\n")));
}

static void write_request(struct buf *out, const struct endpoint *to, const char *user_info)
{
    CHECK(err_ok(buf_printf(out, "CONNECT ")));
    append_escaped(out, to->authority);
    CHECK(err_ok(buf_printf(out, " HTTP/1.1\r\nHost: ")));
    append_escaped(out, to->authority);
    CHECK(err_ok(buf_printf(out, "\r\n")));
    if (user_info)
        append_authorization(out, user_info);
    CHECK(err_ok(buf_printf(out, "\r\n")));
}

/* url is [scheme://][user[:password]@]host[:port][/...]. As in Go, any other text is no proxy. */
static struct tunnel *tunnel_by(char *url, const struct endpoint *to)
{
    char *scheme_end = strstr(url, "://"), *authority = scheme_end ? scheme_end + 3 : url;
    authority[strcspn(authority, "/?#")] = '\0';
    char *at = strrchr(authority, '@');
    if (at)
        *at = '\0';
    uint16_t port = DEFAULT_PORT;
    const char *host = split_port(at ? at + 1 : authority, &port);
    if (!host || !host[0] || strlen(host) >= ENDPOINT_HOST_BYTES_MAX)
        return NULL;
    struct tunnel *self = calloc(1, sizeof(*self));
    CHECK(self);
    memcpy(self->host, host, strlen(host) + 1);
    self->port = port;
    write_request(&self->request, to, at ? authority : NULL);
    return self;
}

struct tunnel *tunnel_new(const struct endpoint *to)
{
    char *url = variable_copy("HTTPS_PROXY", "https_proxy");
    struct tunnel *self = is_exempt(to) ? NULL : tunnel_by(url, to);
    free(url);
    return self;
}

void tunnel_free(struct tunnel *self)
{
    if (self)
        buf_done(&self->request);
    free(self);
}

/* ---- The handshake ----------------------------------------------------------------------- */

/* Fails: ERR_AGAIN if some of it is left. */
static err send_request(struct tunnel *self, struct io_socket *socket)
{
    while (self->sent < self->request.len) {
        const struct iovec rest = {self->request.data + self->sent, self->request.len - self->sent};
        size_t len;
        TRY(io_transport_plain.write(socket, &rest, 1, &len));
        self->sent += len;
    }
    return OK;
}

/* Reads single bytes, because what follows the answer belongs to the tunnel. */
static err receive_answer(struct tunnel *self, struct io_socket *socket)
{
    while (self->line_ends < 2 && self->received < ANSWER_BYTES_MAX) {
        char c;
        size_t len;
        TRY(io_transport_plain.read(socket, &c, 1, &len));
        if (self->received < sizeof(self->status) - 1)
            self->status[self->received] = isprint((unsigned char)c) ? c : '\0';
        self->received++;
        self->line_ends = c == '\n' ? self->line_ends + 1 : c == '\r' ? self->line_ends : 0;
    }
    const char *code = self->status + strcspn(self->status, " ");
    bool stands = self->line_ends == 2 && strncmp(self->status, "HTTP/1.", 7) == 0 &&
                  (strcmp(code, " 200") == 0 || strncmp(code, " 200 ", 5) == 0);
    return stands ? OK : ERR_ACCESS;
}

static void on_handshake(struct io_socket *socket)
{
    struct tunnel *self = socket->transport_state;
    err e = send_request(self, socket);
    bool is_sent = err_ok(e);
    if (is_sent)
        e = receive_answer(self, socket);
    if (err_is(e, ERR_AGAIN)) {
        io_socket_handshake_wait(socket, is_sent ? IO_READY_READ : IO_READY_WRITE);
        return;
    }
    if (err_ok(e)) {
        socket->transport = &io_transport_plain;
        socket->transport_state = NULL;
    }
    if (err_ok(e) && self->then.context)
        tls_socket_dial(socket, &self->then);
    else
        io_socket_handshake_end(socket, e);
}

/* The socket's owner neither reads nor writes before the tunnel stands. */
static const struct io_transport transport = {.handshake = on_handshake};

void tunnel_dial(struct tunnel *self, struct io_socket *socket, const struct tls_dial *then)
{
    self->then = then ? *then : (struct tls_dial){0};
    self->sent = self->received = self->line_ends = 0;
    memset(self->status, 0, sizeof(self->status));
    socket->transport = &transport;
    socket->transport_state = self;
    io_socket_handshake(socket, 0);
}

const char *tunnel_refusal(const struct io_socket *socket)
{
    if (socket->transport != &transport || !err_is(socket->error, ERR_ACCESS))
        return NULL;
    const struct tunnel *self = socket->transport_state;
    return self->status;
}
