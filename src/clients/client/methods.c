#include "client/client.h"
#include "coraclepb.pb-c.h"
#include "etcdserverpb.pb-c.h"

#define X(name_, path_, response_, read_)                               \
    const struct client_method client_##name_ = (struct client_method){ \
        .path = (path_), .response = &response_##__descriptor, .read = (read_)};
#include "client/method_table.h"
#undef X
