/* Which services a member offers to its clients. */
#pragma once

#include "config/config.h"

/* Registers the services and their metrics with the front. Before the first front is made. */
void member_services_register(const struct config *config);
