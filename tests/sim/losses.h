/* The profile `losses`: see losses.c. Except where it says so, sim->losses must be set. The
 * profiles that swap disks use its starts and claims. */
#pragma once

#include "datadir/replacement.h"
#include "datadir/replacement_mark.h"
#include "datadir/startup.h"
#include "sim.h"

void losses_plan(struct sim *sim);
void losses_start(struct sim *sim);
/* Also in other profiles. */
void losses_free(struct sim *sim);
void losses_event(struct sim *sim);
/* The part of that event in which asked members work on claims. */
void losses_run_claims(struct sim *sim);
/* As the server, when it finds that its log cannot be trusted. */
void losses_write_doubt(struct node *member, enum replacement_step step, struct bytes caller_urls);
/* Connected members tell each other of their files. */
void losses_probe(struct sim *sim);
void losses_check_last(struct sim *sim);

/* As the server's try to start: startup_open, with its replacement. The
 * member may have a new ID afterwards. */
err losses_open(struct node *member, struct startup_config *startup, const char **ret_reason);
/* Ends a process that waits between two such tries. */
void losses_end_process(const struct node *member);
/* Whether a start may fail so, and is to be tried again. Also in other profiles. */
bool losses_excuse(const struct node *member, err e);
/* Also in other profiles. */
bool losses_wants_vote(const struct node *member);
/* The ID that a successor has replaced; 0 if this run began as none. */
uint64_t losses_replaced_id(const struct node *member);
/* After each pass. Also in other profiles. */
void losses_look(struct node *member);

/* In member_ask.c: a claim's barrier, or with `claim` its decision. losses_replied answers. */
void member_serve_claim(struct node *self, uint64_t serial, const struct replace_claim *claim);
void losses_replied(struct sim *sim, uint64_t serial, err error);
