#include "objects/s3_request.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/seed.h"
#include "objects/s3_credentials.h"
#include "objects/secret_file.h"
#include "objects/transport.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#define ANSWER_BYTES_MAX     (8 << 20) /* 1,000 keys of 1 KiB, each byte escaped */
#define PAUSE_FIRST_MS       50
#define PAUSE_MAX_MS         4000
#define PAUSE_SLICE_MS       100
#define SLOWEST_BYTES_PER_MS 64
/* A slow request waits for 10 s, 40 s, 160 s and 10 minutes. With one long wait, a dead connection
 * would also cost 10 minutes. */
#define SLOW_WAITS         4
#define SLOW_GROWTH        4
#define SLOW_PATIENCES_MAX 20

struct s3_client {
    CURL *curl; /* keeps the connection */
    const struct s3_settings *settings;
    const struct objects_settings *limits;
    uint64_t slow_ms; /* how long the last attempt at a request that may be slow took */
};

/* What lasts through all attempts of a request. */
struct transfer {
    struct s3_client *client;
    struct s3_request *request;
    uint64_t taken_bytes;
    const char *taken_etag; /* the version of the object that `take` has begun to receive */
    bool was_refused;       /* with issued credentials */
};

struct attempt {
    struct transfer *transfer;
    struct arena arena;
    struct curl_slist *headers;
    struct buf answer;
    bool has_body_begun;
    uint64_t skip_bytes; /* that `take` has already, from a server that ignores Range */
    curl_off_t moved_bytes;
    uint64_t moved_at_ms;
    uint64_t silence_max_ms;
    err aborted; /* why a callback has ended the attempt */
    bool has_issued_credentials;
    bool may_pass;
    char curl_reason[CURL_ERROR_SIZE];
};

struct s3_client *s3_client_new(const struct s3_settings *settings,
                                const struct objects_settings *limits)
{
    transport_start();
    struct s3_client *self = malloc(sizeof *self);
    CHECK(self);
    *self = (struct s3_client){curl_easy_init(), settings, limits};
    CHECK(self->curl);
    return self;
}

void s3_client_free(struct s3_client *self)
{
    if (self)
        curl_easy_cleanup(self->curl);
    free(self);
}

static bool must_stop(const struct transfer *self)
{
    const atomic_bool *stop = self->client->limits->stop;
    return stop && *stop && !self->request->only_once;
}

/* ── Receiving ── */

static const char *answer_header(const struct transfer *self, const char *name)
{
    struct curl_header *header;
    if (curl_easy_header(self->client->curl, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return "";
    return arena_copy_str(self->request->arena, bytes_str(header->value));
}

static long answer_status(const struct transfer *self)
{
    long status = 0;
    curl_easy_getinfo(self->client->curl, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

/* Whether this body continues the bytes that `take` has received. */
static bool begin_body(struct attempt *self)
{
    struct transfer *transfer = self->transfer;
    const char *etag = answer_header(transfer, "etag");
    self->has_body_begun = true;
    if (transfer->taken_bytes && strcmp(etag, transfer->taken_etag) != 0)
        return false;
    transfer->taken_etag = etag;
    if (answer_status(transfer) != 206) {
        self->skip_bytes = transfer->taken_bytes;
        return true;
    }
    const char *start = arena_printf(&self->arena, "bytes %" PRIu64 "-", transfer->taken_bytes);
    return bytes_has_prefix(bytes_str(answer_header(transfer, "content-range")), bytes_str(start));
}

static err receive(struct attempt *self, struct bytes piece)
{
    struct transfer *transfer = self->transfer;
    struct s3_request *request = transfer->request;
    if (!request->take || answer_status(transfer) / 100 != 2) {
        request->reason = "the answer is too long";
        return err_ok(buf_append(&self->answer, piece)) ? OK : ERR_IO;
    }
    if (!self->has_body_begun && !begin_body(self)) {
        request->reason = "it changed while it was read";
        return ERR_IO;
    }
    size_t skipped = piece.len < self->skip_bytes ? piece.len : self->skip_bytes;
    self->skip_bytes -= skipped;
    transfer->taken_bytes += piece.len - skipped;
    request->reason = "its content was refused";
    return piece.len > skipped ? request->take(request->ctx, bytes_skip(piece, skipped)) : OK;
}

static size_t on_body(char *data, size_t one, size_t len, void *ctx)
{
    struct attempt *self = ctx;
    self->aborted = receive(self, bytes_of(data, len));
    return err_ok(self->aborted) ? len : 0;
}

/* libcurl calls this at least once a second. */
static int on_progress(void *ctx, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    struct attempt *self = ctx;
    uint64_t now_ms = clock_mono_ms();
    if (down + up != self->moved_bytes) {
        self->moved_bytes = down + up;
        self->moved_at_ms = now_ms;
    }
    return must_stop(self->transfer) || now_ms - self->moved_at_ms > self->silence_max_ms;
}

/* ── Sending ── */

static void add_header_line(struct attempt *self, const char *line)
{
    self->headers = curl_slist_append(self->headers, line);
    CHECK(self->headers);
}

static err sign(struct attempt *self, struct s3_message *message)
{
    const struct transfer *transfer = self->transfer;
    const struct s3_settings *settings = transfer->client->settings;
    struct s3_credentials credentials;
    const char *reason;
    err result = s3_credentials_get(settings, transfer->client->limits, transfer->was_refused,
                                    &self->arena, &credentials, &reason);
    if (!err_ok(result)) {
        transfer->request->reason = arena_copy_str(transfer->request->arena, bytes_str(reason));
        self->may_pass = err_is(result, ERR_UNREACHABLE);
        return must_stop(transfer) ? ERR_CANCELED : ERR_ACCESS;
    }
    self->has_issued_credentials = credentials.are_issued;
    bool needs_slash = *message->path || !*settings->bucket_path;
    message->path = arena_printf(&self->arena, "%s%s%s", settings->bucket_path,
                                 needs_slash ? "/" : "", message->path);
    s3_message_add(message, "host", settings->host);
    if (transfer->taken_bytes)
        s3_message_add(message, "range",
                       arena_printf(&self->arena, "bytes=%" PRIu64 "-", transfer->taken_bytes));
    s3_message_sign(message, &credentials, settings->region, time(NULL), &self->arena);
    for (size_t i = 0; i < message->header_count; i++)
        add_header_line(self, arena_printf(&self->arena, "%s: %s", message->headers[i].name,
                                           message->headers[i].value));
    /* Empty values take away what libcurl would add. */
    add_header_line(self, "Content-Type:");
    add_header_line(self, "Expect:");
    return OK;
}

/* Sent bytes wait unseen in the kernel's buffer, and joining parts takes some servers minutes. */
static uint64_t silence_max_ms(const struct transfer *self)
{
    const struct s3_request *request = self->request;
    uint64_t patience_ms = self->client->limits->patience_ms;
    if (request->only_once)
        return 2000;
    if (request->probe_query)
        return MIN(MAX(patience_ms / 3, SLOW_GROWTH * self->client->slow_ms),
                   SLOW_PATIENCES_MAX * patience_ms);
    if (strcmp(request->message.method, "POST") == 0 && request->message.body.len)
        return 10 * patience_ms;
    return patience_ms / 3 + request->message.body.len / SLOWEST_BYTES_PER_MS;
}

static void configure(struct attempt *self, const struct s3_message *message)
{
    const struct s3_settings *settings = self->transfer->client->settings;
    CURL *curl = self->transfer->client->curl;
    curl_easy_reset(curl);
    transport_configure(
        curl,
        arena_printf(&self->arena, "%s://%s%s%s%s", settings->scheme, settings->host, message->path,
                     *message->query ? "?" : "", message->query),
        settings->ca_bundle, self->transfer->client->limits->patience_ms / 3, self->curl_reason);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, message->method);
    curl_easy_setopt(curl, CURLOPT_NOBODY, (long)(strcmp(message->method, "HEAD") == 0));
    if (strcmp(message->method, "PUT") == 0 || strcmp(message->method, "POST") == 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)message->body.len);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS,
                         message->body.len ? (const char *)message->body.data : "");
    }
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, self->headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, self);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, self);
}

/* ── Checking ── */

static err check_connection(struct attempt *self, CURLcode code)
{
    struct s3_request *request = self->transfer->request;
    bool is_late = code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_OPERATION_TIMEDOUT;
    const char *what = *self->curl_reason ? self->curl_reason : curl_easy_strerror(code);
    request->reason = arena_printf(request->arena, "%s: %s", self->transfer->client->settings->host,
                                   is_late ? "no answer in time" : what);
    long sent_bytes = 0;
    curl_easy_getinfo(self->transfer->client->curl, CURLINFO_REQUEST_SIZE, &sent_bytes);
    request->was_silent = is_late && sent_bytes && !must_stop(self->transfer);
    self->may_pass = transport_may_pass(code);
    return ERR_UNREACHABLE;
}

enum { ANY_5XX = 5 };

/* The first row that fits counts. A status of 0 and a code of NULL fit all. */
static const struct verdict {
    long status;
    const char *code;
    enum err_code error;
    bool may_pass;
} verdicts[] = {
    {404, "NoSuchKey", ERR_NOT_FOUND_, false},
    {404, "NoSuchBucket", ERR_UNREACHABLE_, false},
    {412, NULL, ERR_EXISTS_, false},
    {0, "PreconditionFailed", ERR_EXISTS_, false},
    {0, "QuotaExceeded", ERR_DISK_FULL_, false}, /* Ceph, with 403 */
    {0, "XMinioAdminBucketQuotaExceeded", ERR_DISK_FULL_, false},
    {507, NULL, ERR_DISK_FULL_, false},
    {0, "ExpiredToken", ERR_ACCESS_, false},
    {0, "InvalidToken", ERR_ACCESS_, false},
    {0, "TokenRefreshRequired", ERR_ACCESS_, false},
    {0, "ExpiredRequest", ERR_ACCESS_, false}, /* R2 */
    {401, NULL, ERR_ACCESS_, false},
    {403, NULL, ERR_ACCESS_, false},
    {501, NULL, ERR_UNSUPPORTED_, false},
    {0, "NotImplemented", ERR_UNSUPPORTED_, false}, /* Aliyun OSS and GCS, with 400 */
    {400, "IncompleteBody", ERR_IO_, true},
    {400, "ClientDisconnect", ERR_IO_, true}, /* R2 */
    {400, "RequestTimeout", ERR_IO_, true},
    {400, "BadDigest", ERR_IO_, true},
    {400, "XAmzContentSHA256Mismatch", ERR_IO_, true},
    {409, "ConditionalRequestConflict", ERR_IO_, true},
    {409, "OperationAborted", ERR_IO_, true},
    {200, NULL, ERR_IO_, true}, /* with an error in its body, or with broken XML */
    {408, NULL, ERR_IO_, true},
    {429, NULL, ERR_IO_, true},
    {499, NULL, ERR_IO_, true}, /* the server thinks that we hung up */
    {502, NULL, ERR_UNREACHABLE_, true},
    {503, NULL, ERR_UNREACHABLE_, true},
    {504, NULL, ERR_UNREACHABLE_, true},
    {ANY_5XX, NULL, ERR_IO_, true},
    {0, NULL, ERR_IO_, false},
};

static err check_answer(struct attempt *self)
{
    struct s3_request *request = self->transfer->request;
    struct s3_document *document = &request->document;
    request->status = answer_status(self->transfer);
    request->etag = answer_header(self->transfer, "etag");
    request->put_id = answer_header(self->transfer, S3_PUT_ID_HEADER);
    bool is_xml = err_ok(s3_document_read(buf_bytes(&self->answer), request->arena, document));
    if (request->status / 100 == 2 &&
        (request->root ? strcmp(document->root, request->root) == 0 : !self->answer.len))
        return OK;

    const char *region = answer_header(self->transfer, "x-amz-bucket-region");
    const char *what = is_xml && *document->code ? arena_printf(request->arena, "%.64s: %.300s",
                                                                document->code, document->message)
                                                 : "not an answer of S3";
    request->reason = arena_printf(request->arena, "HTTP status %ld, %s", request->status, what);
    if (*region && strcmp(region, self->transfer->client->settings->region) != 0)
        request->reason =
            arena_printf(request->arena, "%s (set AWS_REGION=%.40s)", request->reason, region);
    if (request->completes_upload && strcmp(document->code, "ConditionalRequestConflict") == 0)
        return ERR_AGAIN;
    const struct verdict *row = verdicts;
    while (
        (row->status && row->status != request->status && row->status != request->status / 100) ||
        (row->code && strcmp(row->code, document->code) != 0))
        row++;
    self->may_pass = row->may_pass;
    /* Each provider has its own code for a token that has ended, so any refusal gets one repeat. */
    if (row->error == ERR_ACCESS_ && self->has_issued_credentials && !self->transfer->was_refused)
        self->may_pass = self->transfer->was_refused = true;
    return (err){(int)row->error};
}

static void attempt_done(struct attempt *self)
{
    /* The handle must keep no pointer into this attempt. */
    curl_easy_reset(self->transfer->client->curl);
    curl_slist_free_all(self->headers);
    buf_done(&self->answer);
    secret_arena_done(&self->arena);
}

static void clear_answer(struct s3_request *request)
{
    request->status = 0;
    request->was_silent = false;
    request->etag = request->put_id = "";
    request->document = s3_document_empty;
}

static err attempt_run(struct attempt *self)
{
    struct s3_request *request = self->transfer->request;
    struct s3_message message = request->message;
    arena_init(&self->arena, 0);
    buf_init(&self->answer, ANSWER_BYTES_MAX);
    clear_answer(request);
    TRY(sign(self, &message));
    configure(self, &message);
    self->silence_max_ms = silence_max_ms(self->transfer);
    uint64_t begin_ms = self->moved_at_ms = clock_mono_ms();
    CURLcode code = curl_easy_perform(self->transfer->client->curl);
    uint64_t took_ms = clock_mono_ms() - begin_ms, *slow_ms = &self->transfer->client->slow_ms;
    TRY(self->aborted);
    err result = code == CURLE_OK ? check_answer(self) : check_connection(self, code);
    if (request->probe_query) /* a quick refusal says nothing about how long the work takes */
        *slow_ms = err_ok(result) ? took_ms : MAX(*slow_ms, took_ms);
    return result;
}

/* A random share of the pause keeps several clients from coming back together. */
static void pause_for(const struct transfer *self, uint64_t pause_ms)
{
    uint64_t until_ms = clock_mono_ms() + pause_ms / 2 + seed_new() % (pause_ms / 2);
    for (uint64_t now_ms; (now_ms = clock_mono_ms()) < until_ms && !must_stop(self);) {
        uint64_t slice_ms = until_ms - now_ms < PAUSE_SLICE_MS ? until_ms - now_ms : PAUSE_SLICE_MS;
        nanosleep(&(struct timespec){.tv_nsec = (long)slice_ms * 1000000}, NULL);
    }
}

static err repeat(struct s3_request *self, struct s3_client *client)
{
    struct transfer transfer = {.client = client, .request = self};
    uint64_t since_ms = clock_mono_ms(), pause_ms = PAUSE_FIRST_MS;
    clear_answer(self); /* a stop may come before the first attempt */
    for (unsigned attempts = 1; !must_stop(&transfer); attempts++) {
        uint64_t taken_bytes = transfer.taken_bytes;
        AUTO(attempt_done) struct attempt attempt = {.transfer = &transfer};
        err result = attempt_run(&attempt);
        if (!attempt.may_pass || self->only_once || (self->was_silent && self->probe_query))
            return result;
        if (transfer.taken_bytes > taken_bytes) {
            since_ms = clock_mono_ms();
            pause_ms = PAUSE_FIRST_MS;
        }
        /* A large part may have used up all patience in its first attempt. */
        if (attempts > 1 && clock_mono_ms() - since_ms >= client->limits->patience_ms)
            return result;
        pause_for(&transfer, pause_ms);
        pause_ms = 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
    }
    self->reason = "the program is stopping";
    return ERR_CANCELED;
}

/* Tells a slow request from an outage, whose end a long wait would miss. */
static bool is_server_away(struct s3_client *client, const struct s3_request *slow)
{
    struct s3_request probe = {.arena = slow->arena, .message = slow->message, .root = slow->root};
    probe.message.query = slow->probe_query;
    return err_is(repeat(&probe, client), ERR_UNREACHABLE);
}

err s3_request_run(struct s3_request *self, struct s3_client *client)
{
    err result = repeat(self, client);
    if (!self->probe_query)
        return result;
    for (unsigned waits = 1; self->was_silent && waits < SLOW_WAITS; waits++) {
        if (client->slow_ms >= SLOW_PATIENCES_MAX * client->limits->patience_ms ||
            is_server_away(client, self))
            break;
        result = repeat(self, client);
    }
    if (result.code)
        client->slow_ms = 0; /* an outage says nothing about the next listing */
    return result;
}
