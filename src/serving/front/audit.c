#include "front/audit.h"

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "front/service.h"
#include "observe/audit_log.h"
#include "wire/json.h"
#include "wire/json_excerpt.h"
#include "wire/txn.h"

#include <stdlib.h>
#include <time.h>

/* A method that is not named here is recorded. A snapshot changes nothing, but takes all data. */
static const char *const reading_methods[] = {
    "Range",      "RangeStream", "Watch",     "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases",
    "MemberList", "Status",      "Hash",      "HashKV",         "AuthStatus",      "UserGet",
    "UserList",   "RoleGet",     "RoleList",  "Leader",         "Observe",         "Check",
    "List",       "Top",         "DiskUsage", "History",        "Health",
};

static const char *const recorded_fields[] = {
    "key",      "range_end", "lease",    "ID",       "revision", "name",  "user",    "role",
    "permType", "peerURLs",  "targetID", "memberID", "action",   "alarm", "version", NULL,
};

static bool is_recorded(const struct method *method, const ProtobufCMessage *message)
{
    if (method->rule == AUTH_RULE_TXN)
        return wire_txn_first_change((const Etcdserverpb__TxnRequest *)message, true) != NULL;
    if (method->rule == AUTH_RULE_ALARM)
        return ((const Etcdserverpb__AlarmRequest *)message)->action !=
               ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    for (size_t i = 0; i < COUNT(reading_methods); i++)
        if (strcmp(method->name, reading_methods[i]) == 0)
            return false;
    return true;
}

static err write_text(const char *name, struct bytes text, struct buf *out)
{
    TRY(buf_append(out, BYTES_LIT(",\"")));
    TRY(buf_append(out, bytes_str(name)));
    TRY(buf_append(out, BYTES_LIT("\":")));
    if (text.len > WIRE_EXCERPT_FIELD_BYTES)
        text.len = WIRE_EXCERPT_FIELD_BYTES;
    return wire_json_write_string(text, WIRE_JSON_GATEWAY, out);
}

static err write_time(struct buf *out)
{
    uint64_t now_ns = clock_wall_ns();
    time_t seconds = (time_t)(now_ns / NS_PER_S);
    struct tm parts;
    char date[32] = "";
    if (gmtime_r(&seconds, &parts))
        (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &parts);
    return buf_printf(out, "{\"ts\":\"%s.%06uZ\"", date, (unsigned)(now_ns % NS_PER_S / 1000));
}

static err write_beginning(const struct request *request, const ProtobufCMessage *message,
                           struct buf *out)
{
    TRY(write_time(out));
    TRY(write_text("address", bytes_str(request->conn ? request->conn->audit_address : ""), out));
    if (!request->method) { /* the query may hold a value, so only the path is taken */
        TRY(write_text("method", http_exchange_method(request->exchange), out));
        return write_text("path", request->path, out);
    }
    TRY(write_text("method", bytes_str(request->method->name), out));
    if (!message)
        return OK;
    bool whole;
    TRY(buf_append(out, BYTES_LIT(",\"request\":")));
    TRY(wire_json_write_excerpt(message, recorded_fields, audit_log_record_bytes, out, &whole));
    return whole ? OK : buf_append(out, BYTES_LIT(",\"truncated\":true"));
}

static void begin(struct request *request, const ProtobufCMessage *message)
{
    if (request->audit)
        return;
    request->audit = calloc(1, sizeof(*request->audit));
    CHECK(request->audit && err_ok(write_beginning(request, message, request->audit)));
}

static void finish(struct request *request, struct bytes result)
{
    struct buf *record = request->audit;
    CHECK(err_ok(write_text("user", request->access.caller.name, record)) &&
          err_ok(write_text("result", result, record)) &&
          err_ok(buf_append(record, BYTES_LIT("}"))));
    audit_log_write(buf_bytes(record));
    request->audited = true;
    buf_done(record);
    free(TAKE(request->audit));
}

void audit_connection(struct front_conn *conn)
{
    struct io_address remote;
    char text[IO_ADDRESS_TEXT_BYTES_MAX] = "";
    if (!audit_log_record_bytes)
        return;
    if (err_ok(io_socket_peer(&conn->base.socket, &remote)))
        io_address_text(&remote, text);
    conn->audit_address = strdup(text);
    CHECK(conn->audit_address);
}

void audit_call(struct request *request, const ProtobufCMessage *message)
{
    if (audit_log_record_bytes && is_recorded(request->method, message))
        begin(request, message);
}

void audit_refusal(struct request *request, const ProtobufCMessage *message, err why)
{
    if (!audit_log_record_bytes)
        return;
    begin(request, message);
    finish(request, bytes_str(err_text(why)));
}

void audit_failure(struct request *request, err e)
{
    bool refused = err_is(e, ERR_PERMISSION_DENIED) || err_is(e, ERR_USER_EMPTY) ||
                   err_is(e, ERR_INVALID_AUTH_TOKEN) || err_is(e, ERR_AUTH_OLD_REVISION);
    if (refused && !request->audited && (request->method || request->exchange))
        audit_refusal(request, NULL, e);
}

void audit_page(struct request *request)
{
    struct bytes method = http_exchange_method(request->exchange);
    if (audit_log_record_bytes && !bytes_equal(method, BYTES_LIT("GET")) &&
        !bytes_equal(method, BYTES_LIT("HEAD")))
        begin(request, NULL);
}

void audit_end(struct request *request, struct bytes result)
{
    if (request->audit)
        finish(request, result);
}

void audit_close(struct request *request)
{
    if (!request->audit)
        return;
    unsigned status =
        request->exchange && !request->method ? http_exchange_status(request->exchange) : 0;
    finish(request, bytes_str(status == 0         ? "unknown"
                              : status / 100 == 2 ? "ok"
                                                  : http_status_text(status)));
}
