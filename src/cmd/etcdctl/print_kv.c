#include "auth/v2_keys.h"
#include "base/number.h"
#include "cli/text.h"
#include "etcdctl/print.h"

#include <inttypes.h>

/* ---- simple ----------------------------------------------------------------------------- */

bool print_hides_key(const struct ctl *ctl, ProtobufCBinaryData first, ProtobufCBinaryData key)
{
    const struct mvcc_span span = mvcc_span_of(bytes_of_field(key), BYTES_NONE);
    return ctl->format == FORMAT_SIMPLE && !ctl->options.hex &&
           bytes_compare(bytes_of_field(first), V2_KEYS_BEGIN) < 0 && v2_keys_overlap(&span);
}

size_t print_drop_hidden(const struct ctl *ctl, ProtobufCBinaryData first,
                         Etcdserverpb__RangeResponse *response)
{
    size_t count = response->n_kvs;
    response->n_kvs = 0;
    for (size_t i = 0; i < count; i++)
        if (!print_hides_key(ctl, first, response->kvs[i]->key))
            response->kvs[response->n_kvs++] = response->kvs[i];
    return count - response->n_kvs;
}

static void simple_line(const struct ctl *ctl, ProtobufCBinaryData what)
{
    if (ctl->options.hex)
        text_hex(stdout, bytes_of_field(what));
    else
        print_bytes(what);
    (void)putchar('\n');
}

void print_kv_simple(const struct ctl *ctl, const Mvccpb__KeyValue *kv)
{
    simple_line(ctl, kv->key);
    simple_line(ctl, kv->value);
}

static void simple_range(const struct ctl *ctl, const Etcdserverpb__RangeResponse *response,
                         bool value_only)
{
    for (size_t i = 0; i < response->n_kvs; i++)
        if (value_only)
            simple_line(ctl, response->kvs[i]->value);
        else
            print_kv_simple(ctl, response->kvs[i]);
}

static void simple_put(const struct ctl *ctl, const Etcdserverpb__PutResponse *response)
{
    (void)puts("OK");
    if (response->prev_kv)
        print_kv_simple(ctl, response->prev_kv);
}

static void simple_delete(const struct ctl *ctl, const Etcdserverpb__DeleteRangeResponse *response)
{
    (void)printf("%" PRId64 "\n", response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++)
        print_kv_simple(ctl, response->prev_kvs[i]);
}

/* ---- fields ----------------------------------------------------------------------------- */

/* A list has millions of these rows, which printf would make slow. */
#define ROW_BYTES_MAX 64

static char *put_name(char *at, const char *prefix, const char *name)
{
    *at++ = '"';
    at = mempcpy(at, prefix, strlen(prefix));
    at = mempcpy(at, name, strlen(name));
    return mempcpy(at, "\" : ", strlen("\" : "));
}

static void fields_bytes(const char *prefix, const char *name, ProtobufCBinaryData value)
{
    char row[ROW_BYTES_MAX];
    (void)fwrite(row, 1, (size_t)(put_name(row, prefix, name) - row), stdout);
    text_quote(stdout, bytes_of_field(value));
    (void)putchar('\n');
}

static void fields_number(const char *prefix, const char *name, int64_t number)
{
    char row[ROW_BYTES_MAX], *end = number_put_signed(put_name(row, prefix, name), number);
    *end++ = '\n';
    (void)fwrite(row, 1, (size_t)(end - row), stdout);
}

void print_kv_fields(const struct ctl *ctl, const char *prefix, const Mvccpb__KeyValue *kv)
{
    fields_bytes(prefix, "Key", kv->key);
    fields_number(prefix, "CreateRevision", kv->create_revision);
    fields_number(prefix, "ModRevision", kv->mod_revision);
    fields_number(prefix, "Version", kv->version);
    fields_bytes(prefix, "Value", kv->value);
    if (ctl->options.hex)
        (void)printf("\"%sLease\" : %016" PRIx64 "\n", prefix, (uint64_t)kv->lease);
    else
        fields_number(prefix, "Lease", kv->lease);
}

static void fields_range(const struct ctl *ctl, const Etcdserverpb__RangeResponse *response)
{
    print_fields_header(ctl, response->header);
    for (size_t i = 0; i < response->n_kvs; i++)
        print_kv_fields(ctl, "", response->kvs[i]);
    (void)printf("\"More\" : %s\n", response->more ? "true" : "false");
    (void)printf("\"Count\" : %" PRId64 "\n", response->count);
}

static void fields_put(const struct ctl *ctl, const Etcdserverpb__PutResponse *response)
{
    print_fields_header(ctl, response->header);
    if (response->prev_kv)
        print_kv_fields(ctl, "Prev", response->prev_kv);
}

static void fields_delete(const struct ctl *ctl, const Etcdserverpb__DeleteRangeResponse *response)
{
    print_fields_header(ctl, response->header);
    (void)printf("\"Deleted\" : %" PRId64 "\n", response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++)
        print_kv_fields(ctl, "Prev", response->prev_kvs[i]);
}

/* ---- a txn's answers -------------------------------------------------------------------- */

static void simple_op(const struct ctl *ctl, const Etcdserverpb__ResponseOp *op)
{
    (void)putchar('\n');
    if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE)
        simple_range(ctl, op->response_range, false);
    else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT)
        simple_put(ctl, op->response_put);
    else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE)
        simple_delete(ctl, op->response_delete_range);
}

static void fields_op(const struct ctl *ctl, const Etcdserverpb__ResponseOp *op)
{
    if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE)
        fields_range(ctl, op->response_range);
    else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT)
        fields_put(ctl, op->response_put);
    else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE)
        fields_delete(ctl, op->response_delete_range);
}

static void simple_txn(const struct ctl *ctl, const Etcdserverpb__TxnResponse *response)
{
    (void)puts(response->succeeded ? "SUCCESS" : "FAILURE");
    for (size_t i = 0; i < response->n_responses; i++)
        simple_op(ctl, response->responses[i]);
}

static void fields_txn(const struct ctl *ctl, const Etcdserverpb__TxnResponse *response)
{
    print_fields_header(ctl, response->header);
    (void)printf("\"Succeeded\" : %s\n", response->succeeded ? "true" : "false");
    for (size_t i = 0; i < response->n_responses; i++)
        fields_op(ctl, response->responses[i]);
}

/* ---- by form ---------------------------------------------------------------------------- */

int print_range(const struct ctl *ctl, const Etcdserverpb__RangeResponse *response, bool value_only)
{
    if (ctl->format == FORMAT_SIMPLE)
        simple_range(ctl, response, value_only);
    else if (ctl->format == FORMAT_FIELDS)
        fields_range(ctl, response);
    else
        return print_other(ctl, &response->base);
    return CTL_OK;
}

int print_put(const struct ctl *ctl, const Etcdserverpb__PutResponse *response)
{
    if (ctl->format == FORMAT_SIMPLE)
        simple_put(ctl, response);
    else if (ctl->format == FORMAT_FIELDS)
        fields_put(ctl, response);
    else
        return print_other(ctl, &response->base);
    return CTL_OK;
}

int print_delete(const struct ctl *ctl, const Etcdserverpb__DeleteRangeResponse *response)
{
    if (ctl->format == FORMAT_SIMPLE)
        simple_delete(ctl, response);
    else if (ctl->format == FORMAT_FIELDS)
        fields_delete(ctl, response);
    else
        return print_other(ctl, &response->base);
    return CTL_OK;
}

int print_txn(const struct ctl *ctl, const Etcdserverpb__TxnResponse *response)
{
    if (ctl->format == FORMAT_SIMPLE)
        simple_txn(ctl, response);
    else if (ctl->format == FORMAT_FIELDS)
        fields_txn(ctl, response);
    else
        return print_other(ctl, &response->base);
    return CTL_OK;
}
