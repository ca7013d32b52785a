/* The metrics of the memory that clients take, for each bound of conns/bounds.h. */
#pragma once

#include "conns/bounds.h"
#include "mvcc/range.h"

/* Both are lent for as long as metrics are read. Thread: the main one, before the fronts start. */
void bounds_metrics_use(const struct bounds *bounds, struct mvcc_sort_budget *sort_budget);
