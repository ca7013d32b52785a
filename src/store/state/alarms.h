/* Thread: any. */
#pragma once

#include "state/state.h"

/* Whether an alarm of this type names the member. member_id 0: whether any is raised. */
bool alarms_has(const struct alarms *self, enum alarm_type type, uint64_t member_id);
