#include "front/audit.h"

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "front/service.h"
#include "observe/audit_log.h"
#include "wire/json_excerpt.h"
#include "wire/txn.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

struct audit_record {
    struct buf text;
    struct json_writer json;
};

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

static void put_text(struct json_writer *json, const char *name, struct bytes text)
{
    text.len = MIN(text.len, JSON_EXCERPT_FIELD_BYTES);
    json_put_string(json, name, text);
}

static void put_time(struct json_writer *json)
{
    uint64_t now_ns = clock_wall_ns();
    time_t seconds = (time_t)(now_ns / NS_PER_S);
    struct tm parts;
    char date[32] = "";
    if (gmtime_r(&seconds, &parts))
        (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &parts);
    json_put_quoted(json, "ts", "%s.%06uZ", date, (unsigned)(now_ns % NS_PER_S / 1000));
}

static void begin(struct request *request, const ProtobufCMessage *message)
{
    if (request->audit)
        return;
    struct audit_record *record = request->audit = calloc(1, sizeof(*record));
    CHECK(record);
    struct json_writer *json = &record->json;
    *json = (struct json_writer){&record->text, WIRE_JSON_GATEWAY};
    json_begin_object(json, NULL);
    put_time(json);
    put_text(json, "address", bytes_str(request->conn ? request->conn->audit_address : ""));
    if (!request->method) { /* the query may hold a value, so only the path is taken */
        put_text(json, "method", http_exchange_method(request->exchange));
        put_text(json, "path", request->path);
        return;
    }
    json_put_text(json, "method", request->method->name);
    if (message &&
        !json_put_excerpt(json, "request", message, recorded_fields, audit_log_record_bytes))
        json_put_bool(json, "truncated", true);
}

static void finish(struct request *request, struct bytes result)
{
    struct audit_record *record = TAKE(request->audit);
    put_text(&record->json, "user", request->access.caller.name);
    put_text(&record->json, "result", result);
    json_end_object(&record->json);
    CHECK(err_ok(record->json.failure));
    audit_log_write(buf_bytes(&record->text));
    request->audited = true;
    buf_done(&record->text);
    free(record);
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
