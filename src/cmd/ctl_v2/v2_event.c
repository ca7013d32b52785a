#include "ctl_v2/v2_keys.h"

#include "base/buf.h"
#include "base/check.h"
#include "wire/json.h"

#include <inttypes.h>
#include <string.h>

/* ---- reading ---------------------------------------------------------------------------- */

/* The depth is bounded by the parser's. */
static void node_read(const struct json *object, struct arena *arena, struct v2_node *node)
{
    const struct json *nodes = json_get(object, "nodes");
    node->key = v2_json_string(object, "key", arena);
    node->value = v2_json_string(object, "value", arena);
    node->expiration = v2_json_string(object, "expiration", arena);
    node->dir = json_get(object, "dir")->kind == JSON_TRUE;
    node->created = json_uint64(json_get(object, "createdIndex"));
    node->modified = json_uint64(json_get(object, "modifiedIndex"));
    node->ttl = json_int64(json_get(object, "ttl"));
    node->has_nodes = nodes->kind == JSON_ARRAY;
    node->node_count = (unsigned)json_array_count(nodes);
    node->nodes = ARENA_ARRAY(arena, struct v2_node, node->node_count);
    for (unsigned i = 0; i < node->node_count; i++)
        node_read(&nodes->items[i], arena, &node->nodes[i]);
}

static const struct v2_node *node_of(const struct json *object, const char *name,
                                     struct arena *arena)
{
    const struct json *value = json_get(object, name);
    if (value->kind != JSON_OBJECT)
        return NULL;
    struct v2_node *node = ARENA_NEW(arena, struct v2_node);
    node_read(value, arena, node);
    return node;
}

static int invalid(void)
{
    return v2_error(V2_SERVER_ERROR,
                    "client: response is invalid json. The endpoint is probably not valid etcd "
                    "cluster endpoint");
}

static int error_tell(const struct json *object, struct arena *arena)
{
    const struct json *code = json_get(object, "errorCode");
    if (code->kind == JSON_ABSENT)
        return invalid();
    return v2_error(V2_SERVER_ERROR, "%" PRId64 ": %s (%s) [%" PRIu64 "]", json_int64(code),
                    v2_json_string(object, "message", arena),
                    v2_json_string(object, "cause", arena), json_uint64(json_get(object, "index")));
}

int v2_event_read(const struct client_page *page, struct arena *arena, struct v2_event *ret_event)
{
    static const struct v2_node none = {.key = "", .value = "", .expiration = ""};
    const struct json *object = v2_json_read(page->body, arena);
    if (page->status != 200 && page->status != 201)
        return error_tell(object, arena);
    if (object->kind == JSON_ABSENT)
        return page->body.len ? invalid()
                              : v2_error(V2_SERVER_ERROR, "client: response body is empty");
    const struct v2_node *node = node_of(object, "node", arena);
    *ret_event = (struct v2_event){
        .action = v2_json_string(object, "action", arena),
        .node = node ? node : &none,
        .before = node_of(object, "prevNode", arena),
        .index = page->header.len ? arena_copy_str(arena, page->header) : "0",
    };
    return V2_OK;
}

/* ---- printing --------------------------------------------------------------------------- */

static void put_field(struct buf *out, const char *name, const char *text)
{
    CHECK(err_ok(buf_printf(out, "\"%s\":", name)));
    CHECK(err_ok(wire_json_write_string(bytes_str(text), WIRE_JSON_GO, out)));
}

static void put_node(struct buf *out, const struct v2_node *node)
{
    if (!node) {
        CHECK(err_ok(buf_append(out, BYTES_LIT("null"))));
        return;
    }
    CHECK(err_ok(buf_append(out, BYTES_LIT("{"))));
    put_field(out, "key", node->key);
    CHECK(err_ok(buf_printf(out, node->dir ? ",\"dir\":true," : ",")));
    put_field(out, "value", node->value);
    CHECK(err_ok(buf_printf(out, ",\"nodes\":%s", node->has_nodes ? "[" : "null")));
    for (unsigned i = 0; i < node->node_count; i++) {
        CHECK(err_ok(buf_append(out, i ? BYTES_LIT(",") : BYTES_NONE)));
        put_node(out, &node->nodes[i]);
    }
    CHECK(err_ok(buf_printf(out, "%s,\"createdIndex\":%" PRIu64 ",\"modifiedIndex\":%" PRIu64,
                            node->has_nodes ? "]" : "", node->created, node->modified)));
    if (node->expiration[0]) {
        CHECK(err_ok(buf_append(out, BYTES_LIT(","))));
        put_field(out, "expiration", node->expiration);
    }
    if (node->ttl)
        CHECK(err_ok(buf_printf(out, ",\"ttl\":%" PRId64, node->ttl)));
    CHECK(err_ok(buf_append(out, BYTES_LIT("}"))));
}

static void print_json(const struct v2_event *event)
{
    struct buf AUTO(buf_done) out;
    buf_init(&out, 0);
    CHECK(err_ok(buf_append(&out, BYTES_LIT("{"))));
    put_field(&out, "action", event->action);
    CHECK(err_ok(buf_append(&out, BYTES_LIT(",\"node\":"))));
    put_node(&out, event->node);
    CHECK(err_ok(buf_append(&out, BYTES_LIT(",\"prevNode\":"))));
    put_node(&out, event->before);
    CHECK(err_ok(buf_append(&out, BYTES_LIT("}\n"))));
    (void)fwrite(out.data, 1, out.len, stdout);
}

static void print_extended(const struct v2_event *event, bool deleted)
{
    const struct v2_node *node = event->node;
    (void)printf("Key: %s\nCreated-Index: %" PRIu64 "\nModified-Index: %" PRIu64 "\n", node->key,
                 node->created, node->modified);
    if (event->before)
        (void)printf("PrevNode.Value: %s\n", event->before->value);
    (void)printf("TTL: %" PRId64 "\nIndex: %s\n", node->ttl, event->index);
    if (!deleted)
        (void)printf("\n%s\n", node->value);
}

void v2_event_print(const struct v2 *self, const struct v2_event *event)
{
    bool deleted = strcmp(event->action, "delete") == 0;
    if (strcmp(self->output, "simple") == 0) {
        if (deleted)
            (void)printf("PrevNode.Value: %s\n", event->before ? event->before->value : "");
        else
            (void)puts(event->node->value);
    } else if (strcmp(self->output, "extended") == 0) {
        print_extended(event, deleted);
    } else {
        print_json(event);
    }
}
