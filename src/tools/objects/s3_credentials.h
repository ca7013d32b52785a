/* The credentials for the next request. Stored ones are read anew each time, because another
 * program may replace them. Issued ones are shared by all handles of the process:
 *
 *  1. They are renewed when half of their time has passed, so clocks may differ by the other half.
 *  2. If that fails, they stay in use, and the next attempt comes after half of the remaining time.
 *  3. If the server refuses them, they are renewed at once, but only once in ten seconds.
 *  4. An urgent handle renews them only if no other has tried for half of the remaining time. So a
 *     silent issuer does not hold up a follower's changes.
 *
 * Thread: any. While one thread renews, the others wait only if they have no usable credentials. */
#pragma once

#include "objects/objects.h"
#include "objects/s3_settings.h"

/* `were_refused`: the server has refused the credentials of the last attempt.
 * Fails: ERR_UNREACHABLE if another attempt could succeed; else ERR_ACCESS. */
err s3_credentials_get(const struct s3_settings *settings, const struct objects_settings *limits,
                       bool were_refused, struct arena *arena,
                       struct s3_credentials *ret_credentials, const char **ret_reason);
