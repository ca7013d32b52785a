/* The search for an issuer, among certificates that the input describes and this target signs. A
 * leaf may pass only if signatures lead from it to a trusted certificate.
 *
 * Each step (steps.h) begins a certificate or adds to it. The first one that is shown is the leaf.
 *
 *     c  K S SUBJECT ISSUER   is shown, has the key with the digit K, and is signed by key S
 *     t  K S SUBJECT ISSUER   the same, but trusted     a  T NAME    an alternative name
 *     v  N                    the version               p  T NAME    a permitted subtree
 *     n  BYTES                the serial number         x  T NAME    an excluded subtree
 *     u  TIME                 the end of its validity   e  X DER     the extension 2.5.29.X
 *     y  TAG                  the type of its names     E  X DER     the same, but critical
 *     r                       revoke it                 h  HOST      the leaf is this server's
 *
 * T is a kind of name (RFC 5280, section 4.2.1.6): 1 mail, 2 DNS, 6 URI, 7 IP address. */
#include "base/arena.h"
#include "steps.h"
#include "tls/verify.h"

#define KEYS            4
#define CERTS_MAX       10
#define INPUT_BYTES_MAX 4096 /* so that each length fits two bytes */
#define ED25519         BYTES_LIT("\x30\5\6\3\x2b\x65\x70")
#define NOTHING         BYTES_LIT("")
#define ZERO            BYTES_LIT("\0")

enum { INTEGER = 2, BITS, OCTETS, OID = 6, UTF8 = 12, TIME = 24, SEQUENCE = 0x30, SET };
enum { PRIMITIVE_FIELD = 0x80, FIELD = 0xa0 };

struct draft {
    uint8_t key, signer, version, name_type;
    struct bytes subject, issuer, serial, until, names, permitted, excluded, extensions;
    bool is_trusted, is_revoked, is_reached;
};

static struct arena arena;

/* ── DER ────────────────────────────────────────────────────────────────────────────────────── */

static struct bytes join(const struct bytes *parts, size_t count)
{
    AUTO(buf_done) struct buf all = {0};
    for (size_t i = 0; i < count; i++)
        append(&all, parts[i]);
    return arena_copy(&arena, buf_bytes(&all));
}

#define JOIN(...)                       \
    join((struct bytes[]){__VA_ARGS__}, \
         sizeof((struct bytes[]){__VA_ARGS__}) / sizeof(struct bytes))

static struct bytes der(unsigned tag, struct bytes contents)
{
    AUTO(buf_done) struct buf head = {0};
    size_t len_bytes = contents.len < 256 ? 1 : 2;
    append_number(&head, tag, 1);
    if (contents.len >= 128)
        append_number(&head, 0x80 | len_bytes, 1);
    append_number(&head, contents.len, len_bytes);
    return JOIN(buf_bytes(&head), contents);
}

static struct bytes optional(unsigned tag, struct bytes contents)
{
    return contents.len ? der(tag, contents) : NOTHING;
}

static struct bytes common_name(uint8_t type, struct bytes text)
{
    struct bytes pair = JOIN(der(OID, BYTES_LIT("\x55\4\3")), der(type, text));
    return der(SEQUENCE, der(SET, der(SEQUENCE, pair)));
}

static struct bytes general_name(struct bytes text)
{
    unsigned kind = take_digit(&text);
    return der(PRIMITIVE_FIELD | kind, text);
}

static struct bytes extension(uint8_t number, bool is_critical, struct bytes value)
{
    const uint8_t id[] = {0x55, 29, number};
    if (value.len == 0)
        return NOTHING;
    return der(SEQUENCE, JOIN(der(OID, bytes_of(id, sizeof(id))),
                              is_critical ? BYTES_LIT("\1\1\xff") : NOTHING, der(OCTETS, value)));
}

/* ── Certificates ───────────────────────────────────────────────────────────────────────────── */

/* Fixed keys and Ed25519 make an input repeat exactly. */
static EVP_PKEY *key_of(uint8_t number)
{
    static EVP_PKEY *keys[KEYS];
    const uint8_t secret[32] = {number};
    if (!keys[number])
        keys[number] = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof(secret));
    return keys[number];
}

static struct bytes signed_part(const struct draft *self)
{
    uint8_t key[32];
    size_t len = sizeof(key);
    CHECK(EVP_PKEY_get_raw_public_key(key_of(self->key), key, &len));
    struct bytes key_bits = der(BITS, JOIN(ZERO, bytes_of(key, len)));
    struct bytes key_info = der(SEQUENCE, JOIN(ED25519, key_bits));
    struct bytes dates = JOIN(der(TIME, BYTES_LIT("20000101000000Z")), der(TIME, self->until));
    struct bytes trees =
        JOIN(optional(FIELD, self->permitted), optional(FIELD | 1, self->excluded));
    struct bytes extensions =
        JOIN(extension(17, false, optional(SEQUENCE, self->names)),
             extension(30, true, optional(SEQUENCE, trees)), self->extensions);
    return der(SEQUENCE,
               JOIN(der(FIELD, der(INTEGER, bytes_of(&self->version, 1))),
                    der(INTEGER, self->serial), ED25519, common_name(self->name_type, self->issuer),
                    der(SEQUENCE, dates), common_name(self->name_type, self->subject), key_info,
                    optional(FIELD | 3, optional(SEQUENCE, extensions))));
}

/* NULL if OpenSSL cannot read the result. */
static X509 *issue(const struct draft *self)
{
    struct bytes part = signed_part(self);
    uint8_t signature[64];
    size_t len = sizeof(signature);
    EVP_MD_CTX *signing = EVP_MD_CTX_new();
    CHECK(EVP_DigestSignInit(signing, NULL, NULL, NULL, key_of(self->signer)) &&
          EVP_DigestSign(signing, signature, &len, part.data, part.len));
    EVP_MD_CTX_free(signing);
    struct bytes bits = der(BITS, JOIN(ZERO, bytes_of(signature, len)));
    return tls_cert_decode(der(SEQUENCE, JOIN(part, ED25519, bits)));
}

static void list_as_revoked(struct tls_contents *lists, X509 *cert)
{
    X509_CRL *list = X509_CRL_new();
    X509_REVOKED *entry = X509_REVOKED_new();
    CHECK(X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert)) &&
          X509_CRL_set_issuer_name(list, X509_get_issuer_name(cert)) &&
          X509_CRL_add0_revoked(list, entry) && sk_X509_CRL_push(lists->crls, list));
}

/* ── Steps ──────────────────────────────────────────────────────────────────────────────────── */

static struct draft draft_of(struct bytes text, bool is_trusted)
{
    struct draft self = {.version = X509_VERSION_3,
                         .name_type = UTF8,
                         .serial = BYTES_LIT("\1"),
                         .until = BYTES_LIT("99991231235959Z"),
                         .is_trusted = is_trusted};
    self.key = take_digit(&text) % KEYS;
    self.signer = take_digit(&text) % KEYS;
    self.subject = take_until(&text, BYTES_LIT(" "));
    self.issuer = text;
    return self;
}

static void amend(struct draft *self, uint8_t kind, struct bytes rest)
{
    switch (kind) {
    case 'v':
        self->version = (uint8_t)(take_digit(&rest) - 1);
        break;
    case 'n':
        self->serial = rest;
        break;
    case 'u':
        self->until = rest;
        break;
    case 'y':
        self->name_type = take_byte(&rest);
        break;
    case 'r':
        self->is_revoked = true;
        break;
    case 'a':
        self->names = JOIN(self->names, general_name(rest));
        break;
    case 'p':
        self->permitted = JOIN(self->permitted, der(SEQUENCE, general_name(rest)));
        break;
    case 'x':
        self->excluded = JOIN(self->excluded, der(SEQUENCE, general_name(rest)));
        break;
    default: {
        uint8_t number = take_byte(&rest);
        self->extensions = JOIN(self->extensions, extension(number, kind == 'E', rest));
    }
    }
}

/* ── The verdict ────────────────────────────────────────────────────────────────────────────── */

static bool leads_to_trust(struct draft *from, struct draft *drafts, size_t count)
{
    from->is_reached = true;
    for (struct draft *next = drafts; next < drafts + count; next++) {
        if (next->is_trusted && next->key == from->key && bytes_equal(next->subject, from->subject))
            return true;
        if (!next->is_reached && next->key == from->signer &&
            bytes_equal(next->subject, from->issuer) && leads_to_trust(next, drafts, count))
            return true;
    }
    return false;
}

static void check(struct draft *drafts, size_t count, const char *host)
{
    static const struct tls_settings settings;
    AUTO(tls_contents_done) struct tls_contents shown = {.certs = sk_X509_new_null()};
    AUTO(tls_contents_done) struct tls_contents own = {.certs = sk_X509_new_null()};
    AUTO(tls_contents_done) struct tls_contents accepted = {0};
    own.crls = sk_X509_CRL_new_null();
    struct draft *leaf = NULL;
    for (struct draft *draft = drafts; draft < drafts + count; draft++) {
        X509 *cert = issue(draft);
        if (!cert)
            return;
        CHECK(sk_X509_push(draft->is_trusted ? own.certs : shown.certs, cert));
        if (draft->is_revoked)
            list_as_revoked(&own, cert);
        if (!leaf && !draft->is_trusted)
            leaf = draft;
    }
    if (!leaf)
        return;
    const struct tls_rules rules = {
        .settings = &settings, .trusted = own.certs, .revoked = &own, .host = host};
    struct tls_reason reason = {""};
    if (tls_verify(&rules, shown.certs, &accepted.certs, &reason) == X509_V_OK)
        CHECK(!leaf->is_revoked && leads_to_trust(leaf, drafts, count));
    else
        CHECK(reason.text[0] && !strpbrk(reason.text, "\r\n\033"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct draft drafts[CERTS_MAX];
    size_t count = 0;
    const char *host = NULL;
    arena_init(&arena, 0);
    for (struct bytes in = bytes_of(data, size <= INPUT_BYTES_MAX ? size : 0); in.len;) {
        struct bytes step = take_until(&in, STEP_SEPARATOR);
        uint8_t kind = take_byte(&step);
        if ((kind == 'c' || kind == 't') && count < CERTS_MAX)
            drafts[count++] = draft_of(step, kind == 't');
        else if (kind == 'h')
            host = arena_copy_str(&arena, step);
        else if (count)
            amend(&drafts[count - 1], kind, step);
    }
    check(drafts, count, host);
    arena_done(&arena);
    return 0;
}
