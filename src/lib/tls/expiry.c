#include "tls/expiry.h"

#include "base/metrics.h"

#define GAUGE(side, kind)                                                                   \
    {                                                                                       \
        "coracle_tls_certificate_expiry_seconds", "Seconds until the certificate expires.", \
            METRIC_GAUGE, "certificate=\"" kind "\",side=\"" side "\""                      \
    }
#define GAUGES(side) \
    GAUGE(side, "own"), GAUGE(side, "dial"), GAUGE(side, "ca"), GAUGE(side, "remote")

static struct metric gauges[TLS_SIDES][TLS_EXPIRY_KINDS] = {{GAUGES("client")}, {GAUGES("peer")}};

void tls_expiry_set(enum tls_side side, enum tls_expiry_kind kind, int64_t seconds_left)
{
    metric_set(&gauges[side][kind], seconds_left);
    metric_register(&gauges[side][kind]);
}

bool tls_expiry_get(enum tls_side side, enum tls_expiry_kind kind, int64_t *ret_seconds_left)
{
    if (!atomic_load(&gauges[side][kind].registered))
        return false;
    *ret_seconds_left = metric_read(&gauges[side][kind]).value;
    return true;
}
