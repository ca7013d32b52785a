/* Metrics that a member of etcd exports and that never move in a member of ours. They exist so that
 * dashboards and alert rules find every name. Thread: the starting one. */
#pragma once

void constant_metrics_register(void);
