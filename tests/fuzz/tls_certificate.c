/* Any bytes as a file of certificates or revocations, and as the certificates of the other end. The
 * last one is trusted here, so that the checks behind the chain see a lone certificate. Mutations
 * break signatures, so longer paths are left to tls_chain.c. */
#include "base/check.h"
#include "tls/verify.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(STACK_OF(X509) * shown, const char *host)
{
    static const char *const names[] = {"m", NULL}, *const hosts[] = {"::1", "b.a.test", NULL};
    static const struct tls_settings settings = {.allowed_names = names, .allowed_hosts = hosts};
    STACK_OF(X509) *trusted = sk_X509_new_null();
    CHECK(sk_X509_push(trusted, sk_X509_value(shown, sk_X509_num(shown) - 1)));
    const struct tls_rules rules = {.settings = &settings, .trusted = trusted, .host = host};
    STACK_OF(X509) *chain = NULL;
    struct tls_reason reason = {""};
    struct buf AUTO(buf_done) dns_names;
    buf_init(&dns_names, 0);
    struct io_address from;
    CHECK(err_ok(io_address_parse("127.0.0.2", 1, &from)));
    if (tls_verify(&rules, shown, &chain, &reason) != X509_V_OK ||
        !err_ok(tls_verify_address(sk_X509_value(shown, 0), &from, &dns_names, &reason)))
        CHECK(reason.text[0] && !strpbrk(reason.text, "\r\n\033"));
    sk_X509_pop_free(chain, X509_free);
    sk_X509_free(trusted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    const struct tls_file file = {.path = "file", .data = (uint8_t *)(uintptr_t)data, .len = size};
    struct tls_contents AUTO(tls_contents_done) contents = {0};
    struct tls_reason reason;
    if (err_ok(tls_contents_parse_crls(&contents, &file, &reason)))
        return 0;
    if (!err_ok(tls_contents_parse_certs(&contents, &file, &reason))) {
        const uint8_t *end = data + size;
        for (X509 *cert; (cert = d2i_X509(NULL, &data, end - data));)
            CHECK(sk_X509_push(contents.certs, cert));
    }
    if (sk_X509_num(contents.certs) <= 0)
        return 0;
    check(contents.certs, NULL);
    check(contents.certs, "b.a.test");
    return 0;
}
