/* Gives a snapshot the users and roles of its moment.
 *
 * No watch shows changes of users, so only bases hold them. The archiver asks for the auth
 * revision, stores the answer with its next object, and takes a base if it has risen. An answer
 * does not say when a change was made: it can be late by an outage, and merging keeps only an
 * hour's last one. So if a change may lie between the base and the goal, only the operator can
 * choose. With the old users, one who was deleted could read later keys. The new ones may hold the
 * very accident that the restore is to undo.
 *
 * Thread: the program's. */
#pragma once

#include "pitr/snapshot_maker.h"

/* After the image is built. Refuses if the operator must choose and has not, or if no later base
 * has the new users. Returns an exit code. */
int snapshot_users_choose(struct snapshot_maker *self);
