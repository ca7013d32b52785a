/* STS and a container's agent. No request is signed: a token is the proof. It never travels in the
 * URL, because servers log those. Its file is read each time, because Kubernetes replaces it. */
#include "objects/s3_issuer.h"

#include "base/check.h"
#include "io/text_file.h"
#include "objects/s3_sign.h"
#include "objects/s3_xml.h"
#include "objects/secret_file.h"
#include "objects/transport.h"

struct answer {
    long status;
    size_t len;
    uint8_t body[S3_ISSUED_BYTES_MAX];
};

static size_t on_body(char *data, size_t one, size_t len, void *ctx)
{
    struct answer *self = ctx;
    if (len > sizeof self->body - self->len)
        return 0;
    memcpy(self->body + self->len, data, len);
    self->len += len;
    return len;
}

static int on_progress(void *issue, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    return s3_issue_must_end(issue);
}

/* Posts the form to STS. Without one, it asks an agent, which no proxy could reach. */
static err ask(struct s3_issue *self, const char *url, const char *ca_bundle, const char *form,
               const struct curl_slist *headers, struct answer *answer)
{
    char *reason = arena_alloc(self->arena, CURL_ERROR_SIZE);
    CURL *curl = curl_easy_init();
    CHECK(curl);
    uint64_t now_ms = clock_mono_ms();
    transport_configure(curl, url, ca_bundle,
                        self->deadline_ms > now_ms ? self->deadline_ms - now_ms : 1, reason);
    if (form)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, form);
    else
        curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, self);
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &answer->status);
    curl_easy_cleanup(curl);
    if (code == CURLE_WRITE_ERROR)
        return s3_issue_fail(self, ERR_ACCESS, "the answer is too long");
    if (code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_OPERATION_TIMEDOUT)
        return s3_issue_fail(self, ERR_UNREACHABLE, "no answer in time");
    if (code != CURLE_OK)
        return s3_issue_fail(self, transport_may_pass(code) ? ERR_UNREACHABLE : ERR_ACCESS,
                             *reason ? reason : curl_easy_strerror(code));
    return OK;
}

static err read_token(struct s3_issue *self, const char *path, struct bytes *ret_token)
{
    struct bytes text;
    err result = io_text_read(path, self->arena, &text);
    if (!err_ok(result)) /* the variable may hold the token itself */
        return s3_issue_fail(
            self, ERR_ACCESS,
            arena_printf(self->arena, "cannot read the token file: %s", err_text(result)));
    if (!secret_file_trim(text).len) /* it may be half written */
        return s3_issue_fail(self, ERR_UNREACHABLE, arena_printf(self->arena, "%s is empty", path));
    *ret_token = secret_file_trim(text);
    return OK;
}

/* ── A container's agent ── */

/* An agent explains a failure in JSON or in plain text, and may quote the token there. */
static err check_agent(struct s3_issue *self, const struct answer *answer, struct bytes token)
{
    struct bytes body = bytes_of(answer->body, answer->len);
    const struct json *object;
    if (answer->status == 200) {
        if (!err_ok(json_read(body, S3_ISSUED_DEPTH_MAX, self->arena, &object)))
            return s3_issue_fail(self, ERR_ACCESS, "the answer is no JSON");
        s3_issue_take_json(self, object, "Token");
        return OK;
    }
    if (answer->status < 400 || (token.len && memmem(body.data, body.len, token.data, token.len)))
        body.len = 0;
    return s3_issue_fail(
        self, answer->status >= 500 || answer->status == 429 ? ERR_UNREACHABLE : ERR_ACCESS,
        arena_printf(self->arena, "HTTP status %ld%s%.300s", answer->status, body.len ? ", " : "",
                     arena_copy_str(self->arena, secret_file_trim(body))));
}

err s3_issue_by_container(struct s3_issue *self, const struct s3_container *container,
                          const char *ca_bundle)
{
    struct bytes token = secret_file_trim(bytes_str(container->token ? container->token : ""));
    if (container->token_file)
        TRY(read_token(self, container->token_file, &token));
    for (size_t i = 0; i < token.len; i++)
        if (token.data[i] < ' ' || token.data[i] > '~')
            return s3_issue_fail(self, ERR_ACCESS,
                                 "the authorization token must be one line of ASCII");
    const struct curl_slist header = {
        arena_printf(self->arena, "Authorization: %s", arena_copy_str(self->arena, token))};
    struct answer *answer = ARENA_NEW(self->arena, struct answer);
    TRY(ask(self, container->url, ca_bundle, NULL, token.len ? &header : NULL, answer));
    return check_agent(self, answer, token);
}

/* ── STS ── */

static err check_sts(struct s3_issue *self, const struct answer *answer)
{
    struct s3_document document = s3_document_empty;
    bool is_xml =
        err_ok(s3_document_read(bytes_of(answer->body, answer->len), self->arena, &document));
    if (answer->status == 200 && is_xml &&
        strcmp(document.root, "AssumeRoleWithWebIdentityResponse") == 0) {
        self->credentials = document.credentials;
        self->expiration = document.expiration;
        return OK;
    }
    /* STS also calls a good token invalid, if it could not fetch the keys of its provider. */
    bool may_pass = answer->status >= 500 || answer->status == 429 ||
                    strcmp(document.code, "Throttling") == 0 ||
                    strcmp(document.code, "InvalidIdentityToken") == 0 ||
                    strcmp(document.code, "ExpiredTokenException") == 0 ||
                    strcmp(document.code, "IDPCommunicationError") == 0;
    const char *what =
        *document.code ? arena_printf(self->arena, "%.64s: %.300s", document.code, document.message)
                       : "not an answer of STS";
    return s3_issue_fail(self, may_pass ? ERR_UNREACHABLE : ERR_ACCESS,
                         arena_printf(self->arena, "HTTP status %ld, %s", answer->status, what));
}

err s3_issue_by_web_identity(struct s3_issue *self, const struct s3_web_identity *identity,
                             const char *ca_bundle)
{
    struct arena *arena = self->arena;
    struct bytes token = BYTES_NONE;
    TRY(read_token(self, identity->token_file, &token));
    const char *form =
        arena_printf(arena,
                     "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=%s&"
                     "WebIdentityToken=%s",
                     s3_escape(identity->session_name, "", arena),
                     s3_escape(arena_copy_str(arena, token), "", arena));
    if (identity->role)
        form = arena_printf(arena, "%s&RoleArn=%s", form, s3_escape(identity->role, "", arena));
    struct answer *answer = ARENA_NEW(arena, struct answer);
    TRY(ask(self, identity->url, ca_bundle, form, NULL, answer));
    return check_sts(self, answer);
}
