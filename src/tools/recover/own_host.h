/* What a member's host shows to `etcdctl recover`: its stopped data, the folders that were set
 * aside there, and the members that answer at their peer ports, which need no login.
 *
 * It runs within `etcd doctor`, because it takes the service's user and loads the member's store.
 * Thread: the main one.  Owns: nothing; all lies in the host's arena. */
#pragma once

#include "doctor/host.h"
#include "recover/facts.h"

/* `known` names more hosts to ask. Returns only what it has found. Without a member's settings,
 * that is nothing. */
Recoverpb__Facts *own_host_look(struct host *host, const Recoverpb__Facts *known);
