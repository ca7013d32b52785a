/* With --tls, each raft message that arrives has passed through the production TLS engines of its
 * two members, with certificates at both ends. Ciphertext comes in pieces of any size. A member
 * that has restarted needs a new handshake. The seed chooses between TLS 1.2 and 1.3.
 *
 * Checks: the receiver gets exactly the bytes that were sent, and never a whole message from
 * ciphertext with a flipped bit. Such a link is closed, and its message is lost.
 *
 * Keys and signatures are not seeded. Nothing that members see depends on them. */
#pragma once

#include "sim.h"

struct tls_links *tls_links_new(struct sim *sim);
/* NULL is legal. */
void tls_links_free(struct tls_links *self);
/* Returns whether the message has arrived. */
bool tls_links_carry(struct tls_links *self, const struct node *from, const struct node *to,
                     struct bytes message);
