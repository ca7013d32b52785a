/* A claim (replica/replacing.h) on the wire. All numbers are in hex.
 *
 *     lost member ── POST /members/replace ──────────> asked member
 *                    X-Etcd-Cluster-ID, X-Server-From: the old ID, X-PeerURLs,
 *                    X-Coracle-Successor: the new ID or 0, X-Coracle-Number
 *                 <─ GET /members/replace/NUMBER ─────  at the claimed URLs
 *                 ── 200, X-Server-From: the old ID ──>
 *                 <─ 200 and the members, or 412 and the text of an error
 *
 * etcd answers the POST with 404.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "replica/replacing.h"
#include "rpc/http.h"

#define CLAIM_PATH    "/members/replace"
#define CLAIM_HEADERS 5
/* A process that waits without any data says so in its 503. */
#define EMPTY_HEADER "X-Coracle-Empty"
/* Likewise, if it has a store of its own. The value is peer_lobby_facts.lone_id. */
#define LONE_HEADER "X-Coracle-Lone"

/* The texts lie in the arena. */
void claim_write(const struct replace_claim *claim, struct arena *arena,
                 struct http_header ret_headers[CLAIM_HEADERS]);
/* Names of headers are in any case. The URLs lie in the arena. Fails: ERR_SYNTAX. */
err claim_read(const struct http_header *headers, size_t count, struct arena *arena,
               struct replace_claim *ret_claim);

/* What an answer other than 200 means. Never OK. */
err claim_refusal_read(unsigned status, struct bytes body);
