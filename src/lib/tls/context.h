/* The certificates and rules of one side of a program: a member's client side, its peer side, or a
 * tool. A context serves connections in both directions.
 *
 * A context reads four groups of files: its certificate with its key, a second such pair for
 * dialling, the trusted authorities, and the revocation list. Each handshake first looks whether a
 * file has changed. Each group is replaced by itself, and only if its new files are good: a broken
 * key neither stops new connections nor keeps a new revocation list from taking effect.
 *
 * Sessions are never resumed, so every connection goes through every check (tls/verify.h).
 * Thread: any.  Owns: a copy of its settings, and the only copy of each key. */
#pragma once

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

/* Why something failed, as one line for people. It holds no control characters. */
struct tls_reason {
    char text[768];
};

/* NULL and "" both mean "not set". Lists end with NULL. Files are PEM; a CRL may be DER, too. */
struct tls_settings {
    const char *cert_file, *key_file;           /* the chain, leaf first; needed to accept */
    const char *dial_cert_file, *dial_key_file; /* shown when dialling; not set: the pair above */
    const char *ca_file; /* not set: the system's authorities. Set: clients need a certificate */
    const char *crl_file;
    bool require_client_cert;         /* even without ca_file */
    bool refuse_common_name;          /* its own certificate must have none */
    bool skip_server_verify;          /* believe any server that is dialled */
    const char *server_name;          /* expected of servers in place of the host that is dialled */
    const char *const *allowed_names; /* the other end needs one of these common names */
    const char *const *allowed_hosts; /* its certificate must be valid for one of these hosts */
    const char *const *cipher_suites; /* for TLS 1.2, by IANA's or Go's names */
    const char *min_version, *max_version; /* "TLS1.2" or "TLS1.3" */
};

enum tls_group { TLS_GROUP_CERT, TLS_GROUP_DIAL_CERT, TLS_GROUP_CA, TLS_GROUP_CRL, TLS_GROUPS };

struct tls_refusal {
    enum tls_group group; /* whose files are at fault; TLS_GROUPS: no file is */
    struct tls_reason reason;
};

struct tls_context;
struct tls_late_list;

/* Reads the files. Fails: ERR_USAGE, and fills *ret_refusal. */
err tls_context_new(const struct tls_settings *settings, struct tls_context **ret_context,
                    struct tls_refusal *ret_refusal);
/* Clears the keys from memory. All connections of the context must be closed. NULL is legal. */
void tls_context_free(struct tls_context *self);

/* The state of one group of files. */
struct tls_group_status {
    const char *file, *key_file; /* the context's texts; NULL: not set */
    uint64_t loads;              /* how often files were taken into use; 1 after the start */
    uint64_t changes;            /* how often the files were found changed */
    struct tls_reason fault;     /* why the files on the disk are not in use; "": they are */
    bool key_is_exposed;         /* all users of the machine may read the key file */
    unsigned damaged_blocks;     /* that were skipped in the file of certificates in use */
    int64_t not_after_s;         /* of the most urgent certificate in use (tls/expiry.h) */
    int64_t notice_s;            /* of that certificate */
    char subject[256];           /* of that certificate */
};

/* Takes the group's files into use if they have changed. A new revocation
 * list ends the open connections whose certificate it lists. Waits for the disk. */
void tls_context_poll(struct tls_context *self, enum tls_group which,
                      struct tls_group_status *ret_status);
/* The Unix time at which the first verified certificate of an open connection expires; 0 if no
 * such connection is open. */
int64_t tls_context_remote_not_after_s(struct tls_context *self);
/* Brings the list of late clients (tls/late_clients.h) up to date. Visits all open connections. */
void tls_context_poll_clients(struct tls_context *self);
/* As of that poll and the handshakes since. */
void tls_context_late_clients(struct tls_context *self, struct tls_late_list *ret_list);
