/* A member's message, kept once however many clients it is sent to.
 * Thread: the loop's; there is one proxy in a process.  Owns: its bytes; counted. */
#pragma once

#include "rpc/call.h"

struct payload {
    size_t refs;
    size_t len;
    const uint8_t *data;
    void *adopted; /* NULL: the bytes follow this struct */
};

struct payload *payload_new(struct bytes message);
/* Takes over `memory`, from malloc, in which the message lies. */
struct payload *payload_adopt(void *memory, struct bytes message);
struct payload *payload_ref(struct payload *self);
/* NULL is legal. */
void payload_unref(struct payload *self);

static inline struct bytes payload_bytes(const struct payload *self)
{
    return bytes_of(self->data, self->len);
}

/* Sends one message: head, which is copied, and then part, which lies in the payload. Until it is
 * written, part counts in the held_bytes of the call's client_conn. */
void payload_send(struct payload *self, struct rpc_call *call, struct bytes head,
                  struct bytes part);
/* SIZE_MAX, unless many clients do not read. Parts up to this size are then copied, so that each
 * stalled client does not keep a whole payload. */
size_t payload_part_bytes_max(const struct rpc_call *call);
/* Answers a unary call with the whole payload. */
void payload_answer(struct payload *self, struct rpc_call *call);

/* Of all payloads. */
size_t payload_memory_bytes(void);
/* True while all payloads together take more than their bound. The proxy then keeps nothing more
 * for clients that do not read. */
bool payload_memory_is_short(void);
