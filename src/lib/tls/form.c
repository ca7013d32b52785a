#include "tls/form.h"

#include "base/bytes.h"
#include "tls/cert.h"
#include "tls/constraints.h"

#include <openssl/core_names.h>
#include <openssl/rsa.h>

#define RSA_BITS_MIN          1024
#define RSA_BITS_MAX          8192
#define RSA_EXPONENT_BITS_MAX 31
#define EXTENSIONS_MAX        256 /* the search for duplicates takes quadratic time */

/* ---- Names ------------------------------------------------------------------------------- */

static bool is_ascii(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] > 0x7f)
            return false;
    return true;
}

static bool consists_of(struct bytes text, const char *allowed)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '\0' || !strchr(allowed, text.data[i]))
            return false;
    return true;
}

static bool fits_its_type(const ASN1_STRING *value)
{
    const struct bytes text = tls_string_bytes(value);
    switch (ASN1_STRING_type(value)) {
    case V_ASN1_PRINTABLESTRING:
        return consists_of(text,
                           "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                           "0123456789 '()+,-./:=?*&");
    case V_ASN1_NUMERICSTRING:
        return consists_of(text, "0123456789 ");
    case V_ASN1_IA5STRING:
        return is_ascii(text);
    case V_ASN1_UTF8STRING: /* OpenSSL has decoded these */
    case V_ASN1_BMPSTRING:
    case V_ASN1_T61STRING:
        return true;
    default:
        return false;
    }
}

static bool name_is_sound(const X509_NAME *name)
{
    for (int i = 0; i < X509_NAME_entry_count(name); i++)
        if (!fits_its_type(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i))))
            return false;
    return true;
}

static bool alternative_name_is_sound(const GENERAL_NAME *name)
{
    struct bytes text;
    if (!tls_general_name_bytes(name, &text))
        return true;
    if (name->type == GEN_IPADD)
        return text.len == 4 || text.len == 16;
    return is_ascii(text) && (name->type != GEN_URI || tls_uri_is_valid(text));
}

/* *ret_known: how many are of a kind that Go reads. */
static bool alternative_names_are_sound(const X509 *cert, unsigned *ret_known)
{
    int found;
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, &found, NULL);
    bool sound = names || found == -1;
    struct bytes unused;
    *ret_known = 0;
    for (int i = 0; sound && i < sk_GENERAL_NAME_num(names); i++) {
        sound = alternative_name_is_sound(sk_GENERAL_NAME_value(names, i));
        *ret_known += tls_general_name_bytes(sk_GENERAL_NAME_value(names, i), &unused);
    }
    GENERAL_NAMES_free(names);
    return sound;
}

/* ---- Keys -------------------------------------------------------------------------------- */

static int key_algorithm(const X509 *cert)
{
    ASN1_OBJECT *algorithm = NULL;
    (void)X509_PUBKEY_get0_param(&algorithm, NULL, NULL, NULL, X509_get_X509_PUBKEY(cert));
    return OBJ_obj2nid(algorithm);
}

static const char *check_curve(const X509 *cert)
{
    const uint8_t *point;
    const void *parameter;
    X509_ALGOR *algorithm;
    int len, type;
    if (!X509_PUBKEY_get0_param(NULL, &point, &len, &algorithm, X509_get_X509_PUBKEY(cert)))
        return "malformed subjectPublicKey";
    X509_ALGOR_get0(NULL, &type, &parameter, algorithm);
    if (type != V_ASN1_OBJECT)
        return "invalid ECDSA parameters: the curve is spelled out instead of named";
    int curve = OBJ_obj2nid(parameter);
    if (curve != NID_X9_62_prime256v1 && curve != NID_secp384r1 && curve != NID_secp521r1 &&
        curve != NID_secp224r1)
        return "unsupported elliptic curve";
    return len > 0 && point[0] == POINT_CONVERSION_UNCOMPRESSED
               ? NULL
               : "failed to unmarshal elliptic curve point: it is compressed";
}

/* The upper bound also limits what a stranger's signatures cost to check. */
static const char *check_rsa(const EVP_PKEY *key)
{
    if (EVP_PKEY_get_bits(key) < RSA_BITS_MIN)
        return "RSA keys must have at least 1024 bits";
    BIGNUM *exponent = NULL;
    bool is_small = EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) &&
                    BN_num_bits(exponent) <= RSA_EXPONENT_BITS_MAX;
    BN_free(exponent);
    return is_small ? NULL : "invalid RSA public exponent";
}

static const char *check_key(const X509 *cert)
{
    const EVP_PKEY *key = X509_get0_pubkey(cert);
    int algorithm = key ? key_algorithm(cert) : NID_undef;
    if (algorithm == NID_rsaEncryption)
        return check_rsa(key);
    if (algorithm == NID_X9_62_id_ecPublicKey || algorithm == NID_ED25519)
        return NULL;
    return "unknown public key algorithm: only RSA, ECDSA and Ed25519 are supported";
}

/* ---- Extensions -------------------------------------------------------------------------- */

static const char *check_extensions(const X509 *cert)
{
    if (X509_get_ext_count(cert) > EXTENSIONS_MAX)
        return "malformed extensions: there are too many";
    for (int i = 0; i < X509_get_ext_count(cert); i++) {
        const ASN1_OBJECT *kind = X509_EXTENSION_get_object(X509_get_ext(cert, i));
        int nid = OBJ_obj2nid(kind);
        if (X509_get_ext_by_OBJ(cert, kind, i) >= 0)
            return "certificate contains duplicate extension";
        if (X509_EXTENSION_get_critical(X509_get_ext(cert, i)) &&
            (nid == NID_subject_key_identifier || nid == NID_authority_key_identifier ||
             nid == NID_info_access))
            return "key identifier or authority info access incorrectly marked critical";
    }
    return NULL;
}

static bool is_understood(const X509 *cert, int extension_nid)
{
    unsigned known;
    switch (extension_nid) {
    case NID_subject_alt_name:
        return alternative_names_are_sound(cert, &known) && known > 0;
    case NID_name_constraints:
        return tls_constraints_kinds(cert) < TLS_CONSTRAINTS_OTHER;
    case NID_key_usage:
    case NID_ext_key_usage:
    case NID_basic_constraints:
    case NID_crl_distribution_points:
    case NID_certificate_policies:
    case NID_policy_constraints:
    case NID_policy_mappings:
    case NID_inhibit_any_policy:
        return true;
    default:
        return false;
    }
}

/* ---- The checks -------------------------------------------------------------------------- */

const char *tls_form_check_syntax(const X509 *cert)
{
    unsigned unused;
    if (X509_get_version(cert) < X509_VERSION_1 || X509_get_version(cert) > X509_VERSION_3)
        return "invalid version";
    if (ASN1_STRING_type(X509_get0_serialNumber(cert)) == V_ASN1_NEG_INTEGER)
        return "negative serial number";
    if (!name_is_sound(X509_get_subject_name(cert)) || !name_is_sound(X509_get_issuer_name(cert)))
        return "invalid RDNSequence: a name has characters that its type of string forbids";
    const char *fault = check_extensions(cert);
    if (fault)
        return fault;
    if (!alternative_names_are_sound(cert, &unused))
        return "invalid subject alternative name";
    if (tls_constraints_kinds(cert) == TLS_CONSTRAINTS_MALFORMED)
        return "invalid NameConstraints extension";
    return key_algorithm(cert) == NID_X9_62_id_ecPublicKey ? check_curve(cert) : NULL;
}

const char *tls_form_check_shown(const X509 *cert)
{
    const EVP_PKEY *key = X509_get0_pubkey(cert);
    if (key && key_algorithm(cert) == NID_rsaEncryption && EVP_PKEY_get_bits(key) > RSA_BITS_MAX)
        return "certificate containing RSA key larger than 8192 bits";
    return tls_form_check_syntax(cert);
}

const char *tls_form_check_usable(const X509 *cert)
{
    const char *fault = tls_form_check_syntax(cert);
    if (fault)
        return fault;
    for (int i = -1; (i = X509_get_ext_by_critical(cert, 1, i)) >= 0;)
        if (!is_understood(cert, OBJ_obj2nid(X509_EXTENSION_get_object(X509_get_ext(cert, i)))))
            return "unhandled critical extension";
    return check_key(cert);
}

/* Go takes SHA-2 from 256 bits, the same digest for the mask, and a salt of the digest's length. */
static bool is_usual_pss(const X509_ALGOR *algorithm)
{
    RSA_PSS_PARAMS *pss =
        ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(RSA_PSS_PARAMS), algorithm->parameter);
    X509_ALGOR *mask = NULL;
    if (pss && pss->hashAlgorithm && pss->saltLength && pss->maskGenAlgorithm)
        mask =
            ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(X509_ALGOR), pss->maskGenAlgorithm->parameter);
    bool is_usual = mask && OBJ_cmp(mask->algorithm, pss->hashAlgorithm->algorithm) == 0;
    if (is_usual) {
        int digest = OBJ_obj2nid(mask->algorithm);
        long salt_bytes = ASN1_INTEGER_get(pss->saltLength);
        is_usual = (digest == NID_sha256 && salt_bytes == 32) ||
                   (digest == NID_sha384 && salt_bytes == 48) ||
                   (digest == NID_sha512 && salt_bytes == 64);
    }
    X509_ALGOR_free(mask);
    RSA_PSS_PARAMS_free(pss);
    return is_usual;
}

const char *tls_form_check_signature(const X509 *cert)
{
    const X509_ALGOR *algorithm;
    X509_get0_signature(NULL, &algorithm, cert);
    switch (OBJ_obj2nid(algorithm->algorithm)) {
    case NID_sha256WithRSAEncryption:
    case NID_sha384WithRSAEncryption:
    case NID_sha512WithRSAEncryption:
    case NID_ecdsa_with_SHA256:
    case NID_ecdsa_with_SHA384:
    case NID_ecdsa_with_SHA512:
    case NID_ED25519:
        return NULL;
    case NID_rsassaPss:
        if (is_usual_pss(algorithm))
            return NULL;
        return "cannot verify signature: RSA-PSS needs SHA-256, SHA-384 or SHA-512, and a salt as "
               "long as the digest";
    default:
        return "cannot verify signature: insecure or unknown algorithm, such as SHA-1";
    }
}
