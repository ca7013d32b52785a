/* Answers that hold lists of stored KeyValues, of any size, without a buffer of their size.
 *
 * An answer consists of literal bytes and walks. A walk is a range of keys at one seq. A message
 * begins with its length, so each walk is measured first, in slices. Then the caller composes the
 * answer from literals and walks. A small answer is copied into a buffer and sent. A large one
 * becomes a data source, which reads the values when the socket takes them.
 *
 * Values are checked as they are copied or sent, because a slow client leaves them time to be
 * damaged. gRPC cannot give an error's text inside a message, so measuring checks the values of a
 * large answer too. It leaves out the middle of a long list, unless the store is known to be
 * damaged: the reset of that call lets the client repeat it, and the repetition gets the text.
 *
 * A walk of keys alone takes them from the index, and reads no value.
 *
 *     answer_new ─> answer_walk… ─> answer_start ──measure──> compose() ─> answer_literal,
 *                                                             answer_splice… ──> sent
 *
 * Thread: the front's, inside a guard.  Owns: memory in the request's arena, the walks' own memory
 * and a pin; all are freed with the request. */
#pragma once

#include "front/service.h"
#include "mvcc/range.h"

struct answer;

struct answer_walk {
    struct mvcc_range_options options;
    uint64_t seq;
    uint32_t field; /* number of the repeated or single KeyValue in its message */
    /* Known once measured. */
    uint64_t bytes; /* framed: tag, length, KeyValue for each */
    uint64_t items;
    uint64_t unchecked; /* the first items, measured while the answer could still be a small one */
    uint64_t count;
    struct bytes last_key; /* of the item that has reached the limit, unless the walk is sorted */
    bool more;
    bool has_left_checks; /* to sending, of items in `seqs` */
    unsigned shares;      /* of the front's remembering_walks */
    struct answer_walk *next;
    /* So that sending need not look at more than it sends: */
    struct buf encoded;       /* all of a walk of keys alone, */
    struct answer_item *kept; /* or the items, where they are few, */
    struct buf seqs;          /* or their seqs and lengths (answer_walk.c), */
    struct answer_notes {
        struct answer_note *first, *last;
    } gaps; /* or keys to go on at, behind many that are not given */
};

/* Whether an answer of this size is copied. While many clients do not read, only the smallest are:
 * one connection can ask for thousands before the first is sent. */
bool answer_is_small(const struct request *request, size_t bytes);

struct answer *answer_new(struct request *request);
/* For a write that has been applied. Any later error says so, because the client must not believe
 * that the write was refused. */
struct answer *answer_new_of_write(struct request *request);
/* Takes over a pin that is at or below the seqs of all walks, and leaves *pin empty. To take a new
 * pin and drop the old one is not safe: the core looks at one pin after the other, and could miss
 * both. */
void answer_take_pin(struct answer *self, struct mvcc_pin *pin);
/* options' bytes must live as long as the request. */
struct answer_walk *answer_walk(struct answer *self, const struct mvcc_range_options *options,
                                uint64_t seq, uint32_t field);
/* Ends the message with tail, the encoded elements of its last field, which is a repeated one.
 * Takes the buffer and leaves it empty. Call it before answer_start. */
void answer_end_with(struct answer *self, struct buf *tail);
/* Measures, then calls compose, then sends. compose adds parts in order. */
void answer_start(struct answer *self, void (*compose)(struct answer *self, void *ctx), void *ctx);

/* For compose: n bytes to be written by the caller. */
uint8_t *answer_literal(struct answer *self, size_t n);
void answer_splice(struct answer *self, struct answer_walk *walk);
struct request *answer_request(const struct answer *self);

/* A key as keys_only shows it. */
struct wire_kv answer_strip(const struct wire_kv *kv);
