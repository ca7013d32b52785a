#include "front/turns.h"

#include "base/bug.h"
#include "base/check.h"

/* Large messages that are uploaded together are complete in any order. They wait in the order of
 * their calls, or an overtaken one could miss its deadline. A long queue must cost no more, so a
 * request passes at most this many. */
#define PASSED_MAX 32

void turns_init(struct turns *self)
{
    list_init(&self->by_age);
    for (unsigned i = 0; i < TURN_CLASSES; i++)
        list_init(&self->classes[i]);
    self->age_lead_bytes = 0;
}

void turns_conn_init(struct turns_conn *self)
{
    *self = (struct turns_conn){0};
    list_init(&self->waiting);
    list_init(&self->node);
}

static struct turn *first_of(const struct turns_conn *conn)
{
    return LIST_ENTRY(conn->waiting.next, struct turn, of_conn);
}

/* A connection keeps its place for as long as it keeps its class. */
static void classify(struct turns *self, struct turns_conn *conn)
{
    if (list_empty(&conn->waiting)) {
        list_remove(&conn->node);
        return;
    }
    unsigned class = 63 - (unsigned)__builtin_clzll(conn->held_bytes + first_of(conn)->bytes);
    if (class == conn->class && !list_empty(&conn->node))
        return;
    conn->class = class;
    list_remove(&conn->node);
    list_push(&self->classes[class], &conn->node);
}

/* node_offset: where the nodes of this queue lie in a turn. */
static void insert_by_age(struct list *queue, struct turn *turn, size_t node_offset)
{
    struct list *before = queue->prev;
    for (unsigned passed = 0; before != queue && passed < PASSED_MAX; passed++) {
        const struct turn *other = (const void *)((const char *)before - node_offset);
        if (other->begin_ns <= turn->begin_ns)
            break;
        before = before->prev;
    }
    list_push_front(before, (struct list *)(void *)((char *)turn + node_offset));
}

void turns_join(struct turns *self, struct turns_conn *conn, struct turn *turn)
{
    CHECK(turn->bytes > 0);
    turn->conn = conn;
    insert_by_age(&self->by_age, turn, offsetof(struct turn, by_age));
    insert_by_age(&conn->waiting, turn, offsetof(struct turn, of_conn));
    classify(self, conn);
}

struct turn *turns_next(const struct turns *self)
{
    if (turns_empty(self))
        return NULL;
    if (self->age_lead_bytes <= 0 || BUG(credit_by_age))
        return LIST_ENTRY(self->by_age.next, struct turn, by_age);
    const struct list *class = self->classes;
    while (list_empty(class))
        class++;
    return first_of(LIST_ENTRY(class->next, struct turns_conn, node));
}

void turns_give(struct turns *self, const struct turn *turn)
{
    self->age_lead_bytes += self->age_lead_bytes > 0 ? -(int64_t)turn->bytes : (int64_t)turn->bytes;
    list_remove(&turn->conn->node); /* it goes behind the others of its class */
}

void turns_leave(struct turns *self, struct turn *turn)
{
    list_remove(&turn->by_age);
    list_remove(&turn->of_conn);
    classify(self, turn->conn);
}

void turns_count_held(struct turns *self, struct turns_conn *conn, size_t bytes)
{
    conn->held_bytes += bytes;
    if (!list_empty(&conn->waiting))
        classify(self, conn);
}
