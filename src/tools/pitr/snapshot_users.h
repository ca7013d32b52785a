/* Gives a snapshot the users and roles of its moment.
 *
 * No watch shows changes of users, so only bases hold them. The archiver asks for the auth revision
 * after each object of changes, and takes a base if that has risen. If it has risen between the
 * base and the goal, the goal gets the users of the next base. With those of its own base, a
 * deleted user could read keys that were written after the deletion. If it has risen between the
 * two questions around the goal, only the operator knows the order: the change may be the very
 * accident that the restore is to undo.
 *
 * Thread: the program's. */
#pragma once

#include "pitr/snapshot_maker.h"

/* After the image is built. Refuses if the order is unknown, or if the users have changed and no
 * later base has them. Returns an exit code. */
int snapshot_users_choose(struct snapshot_maker *self);
