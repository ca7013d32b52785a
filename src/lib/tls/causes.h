/* The fixed part of each reason for a failed handshake that has a remedy of its own.
 *
 * A member reports only a reason's text to the doctor, which may be of another release. So these
 * parts never change. The first six are Go's. */
#pragma once

#define TLS_CAUSE_OTHER_NAMES     "certificate is valid for"
#define TLS_CAUSE_NO_NAMES        "not valid for any names"
#define TLS_CAUSE_UNTRUSTED       "signed by unknown authority"
#define TLS_CAUSE_UNTRUSTED_ALERT "unknown certificate authority"
#define TLS_CAUSE_EXPIRED         "certificate has expired"
#define TLS_CAUSE_EXPIRED_ALERT   "expired certificate"
#define TLS_CAUSE_PLAIN_SERVER    "http://"
#define TLS_CAUSE_PLAIN_MEMBER    "no peer TLS"
