/* Each key is a transaction of its own, "if it has not changed, write it", nested in one that
 * carries a batch. So a key that somebody has just written is left alone, and its batch goes on.
 *
 * The batches of a round are sent together, so that the members sync once for many of them. */
#include "etcdctl/key_writer.h"

#include "base/units.h"
#include "etcdserverpb.pb-c.h"
#include "tool/command.h"
#include "wire/binary.h"

#define BATCH_KEYS_MAX  127 /* the default of --max-txn-ops, less one for the nested operation */
#define BATCH_BYTES_MAX (1 << 20)
#define PUT_BYTES       32 /* about what a guarded put adds to its keys and value */
#define ROUND_BATCHES   (KEY_WRITER_ROUND_EDITS / BATCH_KEYS_MAX)

/* ── Leases ── */

static int ask_lease(struct key_writer *self, int64_t lease, bool *ret_has_ended)
{
    static bool answers[] = {false, true}; /* the map holds pointers */
    bool *has_ended = map_get(&self->leases, (uint64_t)lease);
    if (!has_ended) {
        Etcdserverpb__LeaseTimeToLiveRequest request =
            ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        const ProtobufCMessage *response;
        request.id = lease;
        int code = ctl_call(self->ctl, &client_lease_time_to_live, &request.base, &response);
        if (code)
            return code;
        has_ended = &answers[((const Etcdserverpb__LeaseTimeToLiveResponse *)response)->ttl < 0];
        map_put(&self->leases, (uint64_t)lease, has_ended);
    }
    *ret_has_ended = *has_ended;
    return CTL_OK;
}

int key_writer_decide(struct key_writer *self, const struct key_rule *rule, struct key_case *key,
                      enum key_action *ret_action)
{
    key->target_lease_ended = true;
    *ret_action = key_action_of(rule, key);
    if (*ret_action != KEY_LEASE_ENDED)
        return CTL_OK;
    int code = ask_lease(self, key->target.lease, &key->target_lease_ended);
    *ret_action = key_action_of(rule, key);
    return code;
}

/* ── Batches ── */

struct guarded_write {
    struct key_edit *key;
    Etcdserverpb__Compare unchanged, *compares[1];
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest deletion;
    Etcdserverpb__RequestOp write_op, *ops[1];
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__RequestOp txn_op;
};

struct batch {
    struct arena arena;
    struct guarded_write writes[BATCH_KEYS_MAX];
    size_t count, bytes;
    bool is_answered;
    struct client_result result;
};

static void guarded_write_init(struct guarded_write *self, struct key_edit *key)
{
    *self = (struct guarded_write){
        .key = key,
        .unchanged = ETCDSERVERPB__COMPARE__INIT,
        .compares = {&self->unchanged},
        .put = ETCDSERVERPB__PUT_REQUEST__INIT,
        .deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT,
        .write_op = ETCDSERVERPB__REQUEST_OP__INIT,
        .ops = {&self->write_op},
        .txn = ETCDSERVERPB__TXN_REQUEST__INIT,
        .txn_op = ETCDSERVERPB__REQUEST_OP__INIT,
    };
    self->unchanged.key = self->put.key = self->deletion.key = field_of_bytes(key->key);
    self->unchanged.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    self->unchanged.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    self->unchanged.mod_revision = key->mod_revision;
    self->put.value = field_of_bytes(key->value);
    self->put.lease = key->lease;
    if (key->action == KEY_DELETE) {
        self->write_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        self->write_op.request_delete_range = &self->deletion;
    } else {
        self->write_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        self->write_op.request_put = &self->put;
    }
    self->txn.n_compare = self->txn.n_success = 1;
    self->txn.compare = self->compares;
    self->txn.success = self->ops;
    self->txn_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    self->txn_op.request_txn = &self->txn;
}

static bool is_pending(const struct key_writer *writer, const struct key_edit *edit)
{
    return !edit->written_at &&
           (edit->action == KEY_DELETE || (key_action_puts(edit->action) && !writer->is_full));
}

/* Takes pending edits from `first` on, and returns where the next batch begins. */
static struct key_edit *batch_fill(struct batch *self, const struct key_writer *writer,
                                   struct key_edit *first, const struct key_edit *end)
{
    struct key_edit *edit = first;
    arena_reset(&self->arena);
    self->count = self->bytes = 0;
    for (; edit < end && self->count < writer->batch_keys_max; edit++) {
        if (!is_pending(writer, edit))
            continue;
        size_t bytes = PUT_BYTES + 2 * edit->key.len + edit->value.len;
        if (self->count && self->bytes + bytes > writer->batch_bytes_max)
            break;
        self->bytes += bytes;
        guarded_write_init(&self->writes[self->count++], edit);
    }
    return edit;
}

static void on_answer(void *ctx, const struct client_result *result)
{
    struct batch *self = ctx;
    self->result = *result;
    self->is_answered = true;
}

/* A single key goes without nesting, which passes any limit on operations. */
static void batch_send(struct batch *self, struct ctl *ctl)
{
    Etcdserverpb__RequestOp *ops[BATCH_KEYS_MAX];
    Etcdserverpb__TxnRequest outer = ETCDSERVERPB__TXN_REQUEST__INIT;
    for (size_t i = 0; i < self->count; i++)
        ops[i] = &self->writes[i].txn_op;
    outer.n_success = self->count;
    outer.success = ops;
    const struct client_request request = {
        .method = &client_kv_txn,
        .message = self->count > 1 ? &outer.base : &self->writes[0].txn.base,
        .timeout_ms = ctl_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .arena = &self->arena,
        .done = on_answer,
        .ctx = self,
    };
    self->is_answered = false;
    (void)client_call_start(ctl->client, &request);
}

static int batch_record(struct batch *self, struct key_writer *writer)
{
    bool has_written = false;
    const Etcdserverpb__TxnResponse *response = (const void *)self->result.response;
    if (!response->header || response->header->revision <= 0)
        return ctl_fail(CTL_ERROR, "the answer to a transaction has no revision");
    for (size_t i = 0; i < self->count; i++) {
        const Etcdserverpb__TxnResponse *own = response;
        if (self->count > 1) {
            if (i >= response->n_responses || response->responses[i]->response_case !=
                                                  ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN)
                return ctl_fail(CTL_ERROR, "the answer does not fit the transaction");
            own = response->responses[i]->response_txn;
        }
        self->writes[i].key->written_at = own->succeeded ? response->header->revision : 0;
        if (!own->succeeded)
            self->writes[i].key->action = KEY_CHANGED;
        has_written |= own->succeeded;
    }
    writer->revision_count += has_written;
    return CTL_OK;
}

static bool says(const struct client_result *result, err error)
{
    return bytes_equal(result->text, bytes_str(err_text(error)));
}

static bool is_too_large(const struct client_result *result)
{
    const struct bytes by_grpc = BYTES_LIT("larger than max");
    return says(result, ERR_REQUEST_TOO_LARGE) ||
           (result->status == GRPC_RESOURCE_EXHAUSTED && result->text.len &&
            memmem(result->text.data, result->text.len, by_grpc.data, by_grpc.len));
}

/* A lease has ended since we asked about it. Returns whether that explains the failure. */
static bool drop_ended_leases(struct batch *self, struct key_writer *writer)
{
    bool is_explained = false;
    for (size_t i = 0; i < self->count; i++)
        (void)map_remove(&writer->leases, (uint64_t)self->writes[i].key->lease);
    for (size_t i = 0; i < self->count; i++) {
        struct key_edit *edit = self->writes[i].key;
        bool has_ended = false;
        if (edit->lease && ask_lease(writer, edit->lease, &has_ended))
            return false;
        edit->action = has_ended ? KEY_LEASE_ENDED : edit->action;
        is_explained |= has_ended;
    }
    return is_explained;
}

static void lower(size_t *limit, size_t to)
{
    *limit = to < *limit ? to : *limit;
}

/* Succeeds if the next round will not be refused in the same way. */
static int batch_adapt(struct batch *self, struct key_writer *writer)
{
    struct ctl *ctl = writer->ctl;
    const struct client_result *result = &self->result;
    bool has_put = false;
    for (size_t i = 0; i < self->count; i++)
        has_put |= key_action_puts(self->writes[i].key->action);
    if (has_put && says(result, ERR_NO_SPACE)) {
        writer->is_full = true;
    } else if (self->count > 1 && says(result, ERR_TOO_MANY_OPS)) {
        lower(&writer->batch_keys_max, self->count / 2);
    } else if (self->count > 1 && is_too_large(result)) {
        lower(&writer->batch_bytes_max, self->bytes / 2);
    } else if (is_too_large(result)) {
        /* A plain put has passed, but its condition needs space too. */
        self->writes[0].key->action = KEY_TOO_LARGE;
    } else if (!says(result, ERR_LEASE_NOT_FOUND) || !drop_ended_leases(self, writer)) {
        ctl_log_failure(ctl, client_kv_txn.path, result);
        return ctl_fail(CTL_ERROR, "%s", ctl_error_text(ctl, result));
    }
    return CTL_OK;
}

/* ── Rounds ── */

static int write_round(struct key_writer *self, struct key_edit *first, const struct key_edit *end)
{
    struct batch *batches = self->batches;
    size_t count = 0;
    io_loop_refresh(self->ctl->loop);
    for (size_t bytes = 0; count < ROUND_BATCHES && bytes < KEY_WRITER_ROUND_BYTES; count++) {
        first = batch_fill(&batches[count], self, first, end);
        if (!batches[count].count)
            break;
        batch_send(&batches[count], self->ctl);
        bytes += batches[count].bytes;
    }
    for (size_t i = 0; i < count; i++)
        while (!batches[i].is_answered)
            io_loop_run_once(self->ctl->loop, MS_PER_S);
    int code = CTL_OK;
    for (size_t i = 0; i < count && !code; i++)
        code = batches[i].result.status == GRPC_OK ? batch_record(&batches[i], self) : CTL_OK;
    for (size_t i = 0; i < count && !code; i++)
        if (batches[i].result.status != GRPC_OK)
            code = batch_adapt(&batches[i], self);
    return code;
}

int key_writer_write(struct key_writer *self, struct key_edit *edits, size_t count)
{
    int code = CTL_OK;
    for (size_t first = 0; first < count && !code;) {
        if (is_pending(self, &edits[first]))
            code = write_round(self, edits + first, edits + count);
        else
            first++;
    }
    return code;
}

/* Permissions and the quota are checked for both branches, and without a condition the second never
 * runs. */
int key_writer_check(struct key_writer *self, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end)
{
    struct batch *batch = self->batches;
    struct guarded_write *write = batch->writes;
    struct key_edit edits[] = {{bytes_of_field(key), .action = KEY_DELETE},
                               {bytes_of_field(key), .action = KEY_CREATE}};
    int code = CTL_OK;
    io_loop_refresh(self->ctl->loop);
    for (struct key_edit *edit = edits; edit < edits + COUNT(edits) && !code; edit++) {
        if (!is_pending(self, edit))
            break;
        (void)batch_fill(batch, self, edit, edit + 1);
        write->deletion.range_end = range_end;
        write->txn.n_compare = write->txn.n_success = 0;
        write->txn.n_failure = 1;
        write->txn.failure = write->ops;
        batch_send(batch, self->ctl);
        while (!batch->is_answered)
            io_loop_run_once(self->ctl->loop, MS_PER_S);
        code = batch->result.status == GRPC_OK ? CTL_OK : batch_adapt(batch, self);
    }
    return code;
}

void key_writer_init(struct key_writer *self, struct ctl *ctl)
{
    *self = (struct key_writer){.ctl = ctl,
                                .batches = ARENA_ARRAY(&ctl->arena, struct batch, ROUND_BATCHES),
                                .batch_keys_max = BATCH_KEYS_MAX,
                                .batch_bytes_max = BATCH_BYTES_MAX};
    map_init(&self->leases);
    for (size_t i = 0; i < ROUND_BATCHES; i++)
        arena_init(&self->batches[i].arena, 0);
}

void key_writer_done(struct key_writer *self)
{
    map_done(&self->leases);
    for (size_t i = 0; i < ROUND_BATCHES; i++)
        arena_done(&self->batches[i].arena);
}
