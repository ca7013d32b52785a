#include "ctl_v2/v2_keys.h"

#include "base/buf.h"
#include "wire/json_writer.h"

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

static int error_report(const struct json *object, struct arena *arena)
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
        return error_report(object, arena);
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

static void put_node(struct json_writer *json, const char *name, const struct v2_node *node)
{
    if (!node) {
        json_put_null(json, name);
        return;
    }
    json_begin_object(json, name);
    json_put_text(json, "key", node->key);
    if (node->dir)
        json_put_bool(json, "dir", true);
    json_put_text(json, "value", node->value);
    if (node->has_nodes) {
        json_begin_array(json, "nodes");
        for (unsigned i = 0; i < node->node_count; i++)
            put_node(json, NULL, &node->nodes[i]);
        json_end_array(json);
    } else {
        json_put_null(json, "nodes");
    }
    json_put_uint(json, "createdIndex", node->created);
    json_put_uint(json, "modifiedIndex", node->modified);
    if (node->expiration[0])
        json_put_text(json, "expiration", node->expiration);
    if (node->ttl)
        json_put_int(json, "ttl", node->ttl);
    json_end_object(json);
}

static void print_json(const struct v2_event *event)
{
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "action", event->action);
    put_node(&json, "node", event->node);
    put_node(&json, "prevNode", event->before);
    json_end_object(&json);
    json_print_line(&json, stdout);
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
