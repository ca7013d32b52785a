/* The queue behind locks and elections. Each contender puts a key under the lock's name. The
 * contender whose key was created first holds the lock, or leads.
 *
 *     lock_queue_new ─> _make_lease ─> _make_key ─> _wait ─> then
 *                                                     └─ the client leaves: its key is deleted
 *
 * A contender watches only the key just before its own, so a release wakes only one. It finds the
 * older keys without a linearizable read: its own key was applied here, and so were they.
 *
 * Errors of the inner steps reach the client with their text but the code Unknown. etcd's do too,
 * because its lock service is itself a client of etcd.
 *
 * Thread: the front's, inside a guard.  Owns: nothing outside of the request's arena. */
#pragma once

#include "front/service.h"
#include "mvcc/range.h"

#define LOCK_QUEUE_LEASE_TTL_S 60 /* of a lease that the client does not bring */

struct contender {
    struct bytes prefix;   /* NAME/ */
    struct bytes end;      /* of the range of its keys */
    struct bytes key;      /* NAME/LEASE */
    int64_t lease;         /* 0: none yet */
    int64_t create;        /* the key's create revision: its place */
    int64_t made_revision; /* of the change that made the key, or of the look that found it */
    bool was_there;        /* the key was found, not made, */
    uint64_t own_seq;      /* with this change as its newest */
    bool stood_in_line;    /* there was an older key */
    bool changed;          /* what lock_queue_change wanted was done */
    int64_t revision;      /* of lock_queue_change */
    bool only_own_create;  /* taking the key away asks for its create revision */
    /* What the last search has seen. A search takes slices, so the newest view may be later, and a
     * watch that began there could miss the deletion of the key that was found. */
    int64_t searched_revision;

    /* inside */
    bool queued;     /* the key is taken away when the request goes */
    bool made_lease; /* the client has brought none */
    bool searching;
    struct mvcc_range walk;
    struct mvcc_pin pin;
    uint64_t found_seq;
    void (*then)(struct request *request);
    void (*waited)(struct request *request);
    void (*found)(struct request *request, uint64_t seq);
};

/* Makes a contender and stores it in request->data. */
struct contender *lock_queue_new(struct request *request, struct bytes name, int64_t lease);
/* The same for a contender that is the first field of the caller's own struct. */
void lock_queue_init(struct contender *self, struct request *request, struct bytes name,
                     int64_t lease);
/* A caller that replaces request->release must call this from its own. */
void lock_queue_release(struct request *request);
/* Fails the request, and deletes its key if that still waits in the queue. */
void lock_queue_fail(struct request *request, err e);
/* Takes a lease where the client brought none, then names the key. */
void lock_queue_make_lease(struct request *request, void (*then)(struct request *request));
/* Puts the key, unless it is there. */
void lock_queue_make_key(struct request *request, struct bytes value,
                         void (*then)(struct request *request));
/* Until the contender's key is the oldest of the prefix. Fails the request if that key is gone. */
void lock_queue_wait(struct request *request, void (*then)(struct request *request));
/* From now on the key stays, even if the client leaves. */
void lock_queue_keep_key(struct request *request);

/* Puts or deletes `key` if its create revision is `create`; self->changed and ->revision say what
 * came of it. value.data NULL: deletes. */
void lock_queue_change(struct request *request, struct bytes key, int64_t create,
                       struct bytes value, void (*then)(struct request *request));

/* The value with a non-NULL pointer, so that lock_queue_change does not take it for a deletion. */
static inline struct bytes lock_queue_value(ProtobufCBinaryData data)
{
    return data.len ? bytes_of(data.data, data.len) : BYTES_LIT("");
}

/* The key of the prefix that was created first, as of the guard's view; `found` receives the seq of
 * its newest change, 0: there is none. */
void lock_queue_find_first(struct request *request,
                           void (*found)(struct request *request, uint64_t seq));
/* Defers `then` until after the running job or local watch has returned. */
void lock_queue_later(struct request *request, void (*then)(struct request *request));
/* The `refuse` hook of locks and elections. A key that waits goes when the request is freed. */
void lock_queue_refuse(struct request *request, const ProtobufCMessage *message, err why);
