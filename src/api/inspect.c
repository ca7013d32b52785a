/* coraclepb.Inspect: an operator's questions to one member. */
#include "api/services.h"
#include "coraclepb.pb-c.h"

static const struct method methods[] = {
    {0},
};

const struct service inspect_service = {.name = "coraclepb.Inspect", .methods = methods};
