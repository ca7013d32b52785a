/* Members' peer URLs as one text, joined by commas.
 * Thread: any.  Owns: nothing; results lie in the arena. */
#pragma once

#include "state/members.h"

const char *text_list_join(struct text_list self, struct arena *arena);
/* Takes only what a new member may have: 1 to MEMBER_URLS_MAX URLs that base/url.h reads, without
 * blanks or control characters. Each keeps its spelling. Fails: ERR_SYNTAX. */
err member_urls_parse(struct bytes text, struct arena *arena, struct text_list *ret_urls);
/* The peer URLs of all members but one, as far as member_urls_parse would take them together. */
struct text_list membership_urls_of_others(const struct membership *self, uint64_t except_id,
                                           struct arena *arena);
