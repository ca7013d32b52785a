/* The go_* metrics that etcd's runtime exports. Dashboards and alerts select members by these
 * names, so all of them exist. Those with a counterpart in a C process (threads, memory) report it;
 * those of Go's garbage collector and allocator are 0. Thread: the starting one. */
#pragma once

void runtime_metrics_register(void);
