#include "tls/providers.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>

err tls_providers_check(const char **ret_reason)
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    if (EVP_Digest("", 0, digest, NULL, EVP_sha1(), NULL) &&
        EVP_Digest("", 0, digest, NULL, EVP_sha256(), NULL))
        return OK;
    ERR_clear_error();
    *ret_reason = EVP_default_properties_is_fips_enabled(NULL)
                      ? "OpenSSL is set to fips=yes, but has no FIPS provider; activate one in "
                        "openssl.cnf (static programs cannot), or name another file in OPENSSL_CONF"
                      : "OpenSSL has no provider of SHA-1 and SHA-256; activate the default "
                        "provider in openssl.cnf, or name another file in OPENSSL_CONF";
    return ERR_USAGE;
}

void tls_providers_keep_at_exit(void)
{
#ifdef OPENSSL_INIT_NO_ATEXIT
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
#endif
}
