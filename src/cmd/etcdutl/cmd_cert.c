/* cert create, renew and revoke: a small certificate authority in one directory.
 *
 *     ca.crt .key .crl        signs the members' client ports (NAME.crt) and the clients (NAME.crt)
 *     peer-ca.crt .key .crl   signs the members' peer ports (NAME-peer.crt)
 *     issued.txt              what they have signed (issued.h)
 *
 * There are two authorities because the peer port knows no users or roles. If it trusted the
 * clients' authority, every client could pose as a member. */
#include "etcdutl/etcdutl.h"

#include "etcdutl/issued.h"
#include "tls/issue.h"
#include "tls/reason.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#define AUTHORITY_DAYS 3650
#define NAME_BYTES_MAX 64 /* of a common name: RFC 5280, appendix A.1 */
#define PEER_SUFFIX    "-peer"
#define BACKUP_SUFFIX  "-backup"

#define O         struct cert_options
#define DAYS_FLAG INT_FLAG(O, days, "days", "825", "days of validity; CAs get at least 3650")
const struct flag cert_create_flags[] = {
    {"clients", 0, FLAG_STRINGS, "", offsetof(O, clients),
     "names of clients, separated by commas; with authentication, these are user names"},
    DAYS_FLAG,
    {0},
};
const struct flag cert_renew_flags[] = {DAYS_FLAG, {0}};
#undef O

enum authority { FOR_CLIENTS, FOR_PEERS, AUTHORITIES };

static const char *const authority_names[AUTHORITIES] = {"ca", "peer-ca"};

struct office {
    struct arena *arena;
    const char *dir;
    int lock; /* the directory: two revocations at once would lose one */
    uint64_t days;
    struct tls_contents authorities[AUTHORITIES];
    struct issued issued;
    bool is_open;
    struct tls_reason why;
};

static const char *path_of(struct office *self, const char *name, const char *ending)
{
    return arena_printf(self->arena, "%s/%s.%s", self->dir, name, ending);
}

static bool exists(struct office *self, const char *name, const char *ending)
{
    return access(path_of(self, name, ending), F_OK) == 0;
}

static uint64_t authority_days(const struct office *self)
{
    return self->days > AUTHORITY_DAYS ? self->days : AUTHORITY_DAYS;
}

/* ---- The authorities --------------------------------------------------------------------- */

static err make(struct office *self, const char *name, const struct tls_order *order)
{
    const char *cert = path_of(self, name, "crt"), *key = path_of(self, name, "key");
    if (!exists(self, name, "key"))
        TRY(tls_issue(order, cert, key, &self->why));
    else if (!err_ok(tls_issue_finish(cert, key, &self->why)))
        return TLS_REFUSE(&self->why, "%s exists without %s; remove it to get a new pair", key,
                          cert);
    (void)printf("Wrote %s and %s\n", cert, key);
    return OK;
}

static bool has_issued(struct office *self)
{
    struct strings names;
    if (!err_ok(etcdutl_cert_names(self->dir, self->arena, &names)))
        return true;
    for (unsigned i = 0; i < names.count; i++)
        if (strcmp(names.items[i], authority_names[FOR_CLIENTS]) != 0 &&
            strcmp(names.items[i], authority_names[FOR_PEERS]) != 0)
            return true;
    return false;
}

/* The list is the only record of what has been revoked. With an empty one, or with another
 * authority's, a revoked certificate would be renewed, and members would let it in again. */
static err load_list(struct office *self, struct tls_contents *authority, const char *path)
{
    struct tls_file AUTO(tls_file_done) crl = {0};
    if (access(path, F_OK) != 0)
        return TLS_REFUSE(&self->why,
                          "%s is missing, and with it the record of revoked certificates; copy it "
                          "back from a member or a backup",
                          path);
    TRY(tls_file_read(&crl, path, &self->why));
    TRY(tls_contents_parse_crls(authority, &crl, &self->why));
    for (int i = 0; i < sk_X509_CRL_num(authority->crls); i++)
        if (X509_CRL_verify(sk_X509_CRL_value(authority->crls, i), authority->key) == 1)
            return OK;
    return TLS_REFUSE(&self->why,
                      "%s belongs to another authority; copy the right one back from a member or a "
                      "backup",
                      path);
}

static err load_authority(struct office *self, enum authority which, bool may_begin_list)
{
    struct tls_contents *authority = &self->authorities[which];
    const char *name = authority_names[which], *crl_path = path_of(self, name, "crl");
    tls_contents_done(authority);
    TRY(tls_contents_load(authority, path_of(self, name, "crt"), path_of(self, name, "key"),
                          &self->why));
    if (may_begin_list && !exists(self, name, "crl"))
        TRY(tls_issue_crl(authority, NULL, crl_path, &self->why));
    return load_list(self, authority, crl_path);
}

/* An authority may be new, or brought from elsewhere into a directory without certificates. */
static err open_authority(struct office *self, enum authority which, bool create)
{
    const char *name = authority_names[which];
    bool is_new = create && !exists(self, name, "crt");
    bool is_adopted = create && !is_new && !exists(self, name, "crl") && !has_issued(self);
    /* The time tells the old authority from the new one while it is being replaced. */
    const struct tls_order order = {.role = TLS_ROLE_AUTHORITY,
                                    .common_name = arena_printf(self->arena, "etcd %s %s", name,
                                                                tls_time_text(time(NULL)).text),
                                    .days = authority_days(self)};
    if (is_new && exists(self, name, "crl") && !exists(self, name, "key"))
        return TLS_REFUSE(&self->why, "%s exists without its authority; remove it to get a new one",
                          path_of(self, name, "crl"));
    if (is_new)
        TRY(make(self, name, &order));
    TRY(load_authority(self, which, is_new || is_adopted));
    if (is_adopted)
        (void)printf("Wrote %s, which revokes nothing\n", path_of(self, name, "crl"));
    return OK;
}

/* Loads NAME.crt and finds the authority that has signed it. The signature is checked, because
 * renewing signs whatever the file says.
 * Fails: ERR_MISMATCH if it is a stranger's; ERR_USAGE. */
static err load_signed(struct office *self, const char *name, struct tls_contents *contents,
                       enum authority *ret_issuer)
{
    const char *path = path_of(self, name, "crt");
    TRY(tls_contents_load(contents, path, NULL, &self->why));
    for (enum authority which = 0; which < AUTHORITIES; which++) {
        if (self->authorities[which].key &&
            X509_verify(sk_X509_value(contents->certs, 0), self->authorities[which].key) == 1) {
            *ret_issuer = which;
            return OK;
        }
    }
    tls_reason_set(&self->why, "%s is not signed by an authority of %s", path, self->dir);
    return ERR_MISMATCH;
}

/* Adds the directory's certificates to the record, also those that an earlier release or another
 * tool has made. A file that is damaged, or a stranger's, must not stop the work on the others. */
static err record_present(struct office *self)
{
    struct strings names;
    if (!err_ok(etcdutl_cert_names(self->dir, self->arena, &names)))
        return TLS_REFUSE(&self->why, "cannot list %s", self->dir);
    for (unsigned i = 0; i < names.count; i++) {
        struct tls_contents AUTO(tls_contents_done) contents = {0};
        enum authority issuer;
        if (!err_ok(load_signed(self, names.items[i], &contents, &issuer)))
            continue;
        X509 *cert = sk_X509_value(contents.certs, 0);
        if (!X509_check_ca(cert))
            issued_add(&self->issued, authority_names[issuer], names.items[i], cert);
    }
    /* `create` succeeds in a read-only directory if all that it is asked for exists. */
    return access(self->dir, W_OK) == 0 ? issued_save(&self->issued, &self->why) : OK;
}

static err office_open(struct office *self, bool create)
{
    if (create)
        TRY(tls_make_directory(self->dir, &self->why));
    self->lock = open(self->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (self->lock < 0)
        return TLS_REFUSE(&self->why, "open %s: %m", self->dir);
    (void)flock(self->lock, LOCK_EX); /* NFS has none for directories */
    for (enum authority which = 0; which < AUTHORITIES; which++)
        TRY(open_authority(self, which, create));
    TRY(issued_load(&self->issued, path_of(self, "issued", "txt"), self->arena, &self->why));
    TRY(record_present(self));
    self->is_open = true;
    return OK;
}

/* ---- create ------------------------------------------------------------------------------ */

static err check_name(struct office *self, const char *name)
{
    size_t len = strlen(name), suffix_len = strlen(PEER_SUFFIX);
    bool plain = len > 0 && len <= NAME_BYTES_MAX && name[0] != '.';
    for (size_t i = 0; i < len; i++)
        plain = plain && (unsigned char)name[i] > ' ' && name[i] != '/' && name[i] != 0x7f;
    if (!plain)
        return TLS_REFUSE(&self->why,
                          "\"%s\" is no name: 1 to 64 bytes without blanks or slashes, and no dot "
                          "in front",
                          name);
    if (strcmp(name, authority_names[FOR_CLIENTS]) == 0 ||
        strcmp(name, authority_names[FOR_PEERS]) == 0 ||
        (len >= suffix_len && strcmp(name + len - suffix_len, PEER_SUFFIX) == 0))
        return TLS_REFUSE(&self->why, "the name \"%s\" is kept for other files", name);
    return OK;
}

static const char *with_host(struct arena *arena, const char *list, const char *host)
{
    bool listed = strstr(arena_printf(arena, ",%s,", list), arena_printf(arena, ",%s,", host));
    return listed ? list : arena_printf(arena, "%s,%s", list, host);
}

/* "NAME=HOST,HOST" gives two orders: for the client port and for the peer port. */
static err order_member(struct office *self, const char *text, struct tls_order ret_orders[2])
{
    const char *equals = strchr(text, '=');
    if (!equals || !equals[1])
        return TLS_REFUSE(&self->why,
                          "\"%s\": a member is written NAME=HOST,HOST; clients go in --clients",
                          text);
    const char *name = arena_copy_str(self->arena, bytes_of(text, (size_t)(equals - text)));
    TRY(check_name(self, name));
    struct strings hosts = strings_split(equals + 1, self->arena);
    for (unsigned i = 0; i < hosts.count; i++)
        if (!tls_host_is_valid(hosts.items[i]))
            return TLS_REFUSE(&self->why,
                              "\"%s\" is no host name or IP address (leave out scheme and port)",
                              hosts.items[i]);
    const char *with_local =
        with_host(self->arena, with_host(self->arena, equals + 1, "localhost"), "127.0.0.1");
    ret_orders[0] =
        (struct tls_order){TLS_ROLE_SERVER, name, strings_split(with_local, self->arena).items,
                           self->days, &self->authorities[FOR_CLIENTS]};
    ret_orders[1] = (struct tls_order){TLS_ROLE_SERVER, name, hosts.items, self->days,
                                       &self->authorities[FOR_PEERS]};
    return OK;
}

/* A certificate that exists must be as good as the one that was asked for. */
static err keep(struct office *self, const char *name, const struct tls_order *order)
{
    struct tls_contents AUTO(tls_contents_done) old = {0};
    enum authority issuer;
    TRY(load_signed(self, name, &old, &issuer));
    X509 *cert = sk_X509_value(old.certs, 0);
    const char *path = path_of(self, name, "crt"),
               *advice = "remove it and its key to get a new pair";
    if (tls_contents_revoke(&self->authorities[issuer], cert, NULL))
        return TLS_REFUSE(&self->why, "%s is revoked; %s", path, advice);
    for (const char *const *host = order->hosts; host && *host; host++)
        if (!tls_cert_has_host(cert, *host))
            return TLS_REFUSE(&self->why, "%s is not valid for %s; %s", path, *host, advice);
    if (!order->hosts && (X509_get_extended_key_usage(cert) & XKU_SSL_SERVER))
        return TLS_REFUSE(&self->why, "%s belongs to a member; give the client another name", path);
    (void)printf("Kept %s, valid until %s\n", path,
                 tls_time_text(tls_time_s(X509_get0_notAfter(cert))).text);
    return OK;
}

static err create(struct office *self, const struct cert_options *options, struct strings members)
{
    size_t count = 0;
    struct tls_order *orders =
        ARENA_ARRAY(self->arena, struct tls_order, 2 * members.count + options->clients.count);
    for (unsigned i = 0; i < members.count; i++, count += 2)
        TRY(order_member(self, members.items[i], &orders[count]));
    for (unsigned i = 0; i < options->clients.count; i++) {
        TRY(check_name(self, options->clients.items[i]));
        orders[count++] = (struct tls_order){TLS_ROLE_CLIENT, options->clients.items[i], NULL,
                                             self->days, &self->authorities[FOR_CLIENTS]};
    }
    TRY(office_open(self, true));
    for (const struct tls_order *order = orders; order < orders + count; order++) {
        bool for_peers = order->issuer == &self->authorities[FOR_PEERS];
        const char *name =
            arena_printf(self->arena, "%s%s", order->common_name, for_peers ? PEER_SUFFIX : "");
        TRY(exists(self, name, "crt") ? keep(self, name, order) : make(self, name, order));
    }
    return OK;
}

/* ---- renew and revoke -------------------------------------------------------------------- */

/* Fails: ERR_MISMATCH if the file is not one to renew; ERR_USAGE. */
static err renew_one(struct office *self, const char *name)
{
    struct tls_contents AUTO(tls_contents_done) old = {0};
    enum authority issuer;
    TRY(load_signed(self, name, &old, &issuer));
    X509 *cert = sk_X509_value(old.certs, 0);
    const char *path = path_of(self, name, "crt");
    bool is_bundle = sk_X509_num(old.certs) > 1;
    if (is_bundle || tls_contents_revoke(&self->authorities[issuer], cert, NULL)) {
        tls_reason_set(&self->why, "%s %s", path,
                       is_bundle ? "holds several certificates" : "is revoked");
        return ERR_MISMATCH;
    }
    uint64_t days = X509_check_ca(cert) ? authority_days(self) : self->days;
    TRY(tls_renew(cert, &self->authorities[issuer], days, path, &self->why));
    (void)printf("Renewed %s\n", path);
    return OK;
}

static bool is_known(struct office *self, const char *name)
{
    return issued_has(&self->issued, name) || exists(self, name, "crt");
}

static err revoke_recorded(struct office *self, const char *name, enum authority issuer)
{
    const char *crl_path = path_of(self, authority_names[issuer], "crl");
    bool found = false;
    for (size_t i = 0; i < self->issued.count; i++) {
        const struct issued_entry *entry = &self->issued.entries[i];
        if (strcmp(entry->name, name) != 0 ||
            strcmp(entry->authority, authority_names[issuer]) != 0)
            continue;
        TRY(tls_issue_crl(&self->authorities[issuer], entry->serial, crl_path, &self->why));
        TRY(load_authority(self, issuer, false));
        found = true;
    }
    if (found)
        (void)printf("Revoked %s in %s\n", path_of(self, name, "crt"), crl_path);
    return OK;
}

/* Revokes every certificate that has had this name. */
static err revoke_one(struct office *self, const char *name)
{
    for (enum authority which = 0; which < AUTHORITIES; which++)
        TRY(revoke_recorded(self, name, which));
    if (issued_has(&self->issued, name) && !exists(self, name, "crt"))
        return OK;
    struct tls_contents AUTO(tls_contents_done) present = {0};
    enum authority issuer;
    TRY(load_signed(self, name, &present, &issuer));
    X509 *cert = sk_X509_value(present.certs, 0);
    if (X509_check_ca(cert))
        return TLS_REFUSE(&self->why, "%s is an authority; replace it instead",
                          path_of(self, name, "crt"));
    if (tls_contents_revoke(&self->authorities[issuer], cert, NULL))
        return OK;
    /* The name is a path, such as old/app, so record_present has not seen the file. */
    issued_add(&self->issued, authority_names[issuer], name, cert);
    return revoke_recorded(self, name, issuer);
}

static err renew_or_skip(struct office *self, const char *name)
{
    err e = renew_one(self, name);
    if (!err_is(e, ERR_MISMATCH))
        return e;
    (void)printf("Skipped: %s\n", self->why.text);
    return OK;
}

/* A mistyped name must stop the command before it has changed the others. */
static err check_known(struct office *self, struct strings names)
{
    for (unsigned i = 0; i < names.count; i++)
        if (!is_known(self, names.items[i]))
            return TLS_REFUSE(&self->why, "there is no %s; nothing was changed",
                              path_of(self, names.items[i], "crt"));
    return OK;
}

/* A member's name stands for all certificates on its host. */
static err renew_named(struct office *self, struct strings names)
{
    for (unsigned i = 0; i < names.count; i++) {
        const char *peer = arena_printf(self->arena, "%s" PEER_SUFFIX, names.items[i]);
        const char *backup = arena_printf(self->arena, "%s" BACKUP_SUFFIX, names.items[i]);
        TRY(renew_one(self, names.items[i]));
        if (!exists(self, peer, "crt"))
            continue;
        TRY(renew_one(self, peer));
        if (exists(self, backup, "crt"))
            TRY(renew_or_skip(self, backup));
    }
    return OK;
}

static err renew(struct office *self, const struct cert_options *options, struct strings names)
{
    TRY(office_open(self, false));
    TRY(check_known(self, names));
    if (names.count > 0)
        return renew_named(self, names);
    if (!err_ok(etcdutl_cert_names(self->dir, self->arena, &names)))
        return TLS_REFUSE(&self->why, "cannot list %s", self->dir);
    for (unsigned i = 0; i < names.count; i++)
        TRY(renew_or_skip(self, names.items[i]));
    return OK;
}

/* A member's name stands for all keys on its host. */
static err revoke_named(struct office *self, const struct cert_options *options,
                        struct strings names)
{
    TRY(office_open(self, false));
    TRY(check_known(self, names));
    for (unsigned i = 0; i < names.count; i++) {
        const char *peer = arena_printf(self->arena, "%s" PEER_SUFFIX, names.items[i]);
        const char *backup = arena_printf(self->arena, "%s" BACKUP_SUFFIX, names.items[i]);
        TRY(revoke_one(self, names.items[i]));
        if (!is_known(self, peer))
            continue;
        TRY(revoke_one(self, peer));
        if (is_known(self, backup))
            TRY(revoke_one(self, backup));
    }
    return OK;
}

/* ---- The commands ------------------------------------------------------------------------ */

static int run(struct ctl *ctl, const struct cert_options *options, struct strings args,
               err (*work)(struct office *, const struct cert_options *, struct strings))
{
    if (args.count == 0)
        return ctl_fail(CTL_BAD_ARGS, "the directory of the certificates is missing");
    if (options->days < 1)
        return ctl_fail(CTL_BAD_ARGS, "--days must be 1 or more");
    struct office office = {
        .arena = &ctl->arena, .dir = args.items[0], .lock = -1, .days = (uint64_t)options->days};
    err e = work(&office, options, (struct strings){args.items + 1, args.count - 1});
    int code = err_ok(e) ? CTL_OK : ctl_fail(CTL_ERROR, "%s", office.why.text);
    /* Work that has failed may have signed some certificates too. */
    if (office.is_open && !err_ok(record_present(&office)))
        code = ctl_fail(CTL_ERROR, "%s", office.why.text);
    issued_done(&office.issued);
    for (enum authority which = 0; which < AUTHORITIES; which++)
        tls_contents_done(&office.authorities[which]);
    if (office.lock >= 0)
        (void)close(office.lock);
    return code;
}

int etcdutl_run_cert_create(struct ctl *ctl, const void *options, struct strings args)
{
    return run(ctl, options, args, create);
}

int etcdutl_run_cert_renew(struct ctl *ctl, const void *options, struct strings args)
{
    return run(ctl, options, args, renew);
}

int etcdutl_run_cert_revoke(struct ctl *ctl, const void *options, struct strings args)
{
    if (args.count < 2)
        return ctl_fail(CTL_BAD_ARGS, "cert revoke needs a directory and at least one name");
    return run(ctl, &(struct cert_options){.days = 1}, args, revoke_named);
}
