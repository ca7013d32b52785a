/* What answers are made of inside: for the answer*.c files only. */
#pragma once

#include "front/answer.h"
#include "front/front_internal.h"

/* Keys looked at in one slice. */
#define ANSWER_BUDGET 2000
/* Values up to this size are checked at once, and whenever they are shown. Larger ones are checked
 * piece by piece in measuring, and again before their last byte is shown. */
#define WHOLE_BYTES ((size_t)64 << 10)

struct answer_item {
    uint64_t seq;
    uint32_t blob_bytes;
    uint32_t followers; /* further items, which lie framed behind `stripped` */
    uint64_t len;       /* framed, with the followers */
    /* A KeyValue of blob_bytes that was made from the index; NULL: the item is read from the log.
     * Lent until the next item is given. The ring owns a copy. */
    uint8_t *stripped;
};

/* What measuring has found out about an item of a walk, for sending. */
struct answer_note {
    uint64_t item;
    struct bytes bytes;
    struct answer_note *next;
};

/* Where sending stands: in a part, and of a walk so many items and so many bytes of the next. */
struct answer_place {
    struct answer_part *part;
    uint64_t items;  /* of a walk: through */
    uint64_t offset; /* of the literal, or of the next item */
};

struct answer_part {
    struct bytes literal;
    struct answer_walk *walk; /* or this */
    struct answer_part *next;
};

struct answer {
    struct request *request;
    bool of_write; /* what it answers has been applied */
    struct answer_walk *walks, *last_walk;
    struct answer_walk *measuring; /* being measured */
    struct mvcc_range range;       /* its walk, then the walk of the part being sent */
    bool range_open;
    bool is_large;           /* see answer_stays_small */
    bool has_fetched;        /* measuring has waited for the disk */
    bool item_open;          /* the range has given it, and it is being looked at */
    struct answer_item item; /* this one */
    struct mvcc_check check; /* of it; later of the value that is being shown */
    size_t looked_at;        /* keys since the last item */
    struct mvcc_pin pin;
    struct buf stripped; /* of the item that was given last */
    void (*compose)(struct answer *self, void *ctx);
    void *ctx;
    struct answer_part *parts, *last_part;
    struct buf tail;   /* see answer_end_with */
    size_t walk_bytes; /* of all walks */
    size_t list_bytes; /* kept for them and the tail, and counted by the connection */
    size_t len;
    /* Sending. Shown items wait in the ring until they are taken; then they are dropped. */
    struct answer_place taken, shown;
    struct answer_item *ring;
    unsigned ring_cap, ring_first, ring_count; /* cap: a power of two */
    unsigned ring_shown;                       /* of ring_count */
    struct answer_part *filling;               /* the walk that the ring is filled from */
    uint64_t given;                            /* its items that were given out */
    const struct answer_note *gap;             /* its next one */
    struct answer_json *json;                  /* NULL: not as JSON, or small */
};

/* ── answer_walk.c ── */

/* Whether the answer, which has grown to this size, is still to be copied. A no is final, also if
 * the crowd that caused it goes: measuring has then dropped what copying needs. */
bool answer_stays_small(struct answer *self, size_t bytes);
/* Sums up the walk's items. *ret_done false: the budget is used up; call again. */
err answer_walk_measure(struct answer *self, struct answer_walk *walk, const struct mvcc_view *view,
                        unsigned *budget, bool *ret_done);
/* Frees what the walk has kept. */
void answer_walk_forget(struct answer *self, struct answer_walk *walk);
/* The next item of a part's walk. *ret_found false: the budget is used up. */
err answer_next_item(struct answer *self, struct answer_part *part, const struct mvcc_view *view,
                     unsigned *budget, struct answer_item *ret_item, bool *ret_found);
/* Adds followers to the stripped item that was given last, and gives it a copy of their bytes and
 * its own, which the caller frees. */
void answer_item_extend(struct answer *self, unsigned *budget, struct answer_item *item);
/* The KeyValue that stands for an item; whole, but for its value where keys alone are shown. */
err answer_item_blob(struct answer *self, const struct answer_walk *walk,
                     const struct mvcc_view *view, const struct answer_item *item,
                     struct bytes *ret_blob);
/* Before an answer is sent in pieces: checks the values that measuring has left unchecked. */
err answer_check_start(struct answer *self, const struct mvcc_view *view);
/* Ends the request with an error, which never says that an applied write was refused. */
void answer_fail(struct answer *self, err e);

/* ── answer_json.c: a large answer of the gateway, made as its client reads ── */

/* Walks are to be composed as marks. Before compose. */
void answer_json_begin(struct answer *self);
/* After compose: its job, until all is sent. */
bool answer_json_run(struct request *request);
void answer_json_done(struct answer_json *self);
