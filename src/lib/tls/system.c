#include "tls/system.h"

#include "base/array.h"
#include "base/check.h"
#include "wire/pem.h"

#include <dirent.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* Those of several distributions, because a static program runs on any of them. */
static const char *const bundles[] = {
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/tls/cacert.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
};
#define FOLDERS "/etc/ssl/certs:/etc/pki/tls/certs"

struct collection {
    STACK_OF(X509) * certs;
    struct buf digests; /* of the blocks that were seen */
};

/* A folder holds most certificates three times, and parsing is what takes the time. */
static bool is_new(struct collection *self, struct bytes der)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256(der.data, der.len, digest));
    for (size_t at = 0; at < self->digests.len; at += sizeof(digest))
        if (memcmp(self->digests.data + at, digest, sizeof(digest)) == 0)
            return false;
    return err_ok(buf_append(&self->digests, bytes_of(digest, sizeof(digest))));
}

/* Returns whether the file could be read. */
static bool add_file(struct collection *self, const char *path)
{
    struct tls_file AUTO(tls_file_done) file = {0};
    struct tls_reason unused;
    if (!err_ok(tls_file_read(&file, path, &unused)))
        return false;
    struct pem_reader AUTO(pem_reader_done) reader;
    pem_reader_init(&reader, bytes_of(file.data, file.len));
    for (struct pem_block block; pem_reader_next(&reader, &block);) {
        if (!bytes_equal(block.label, BYTES_LIT("CERTIFICATE")) || block.has_headers ||
            !is_new(self, block.der))
            continue;
        X509 *cert = tls_cert_decode(block.der);
        if (cert)
            CHECK(sk_X509_push(self->certs, cert));
    }
    return true;
}

static void add_folder(struct collection *self, const char *folder)
{
    DIR *entries = opendir(folder);
    if (!entries)
        return;
    for (const struct dirent *entry; (entry = readdir(entries));) {
        char path[PATH_MAX];
        struct stat info;
        if (snprintf(path, sizeof(path), "%s/%s", folder, entry->d_name) < (int)sizeof(path) &&
            stat(path, &info) == 0 && S_ISREG(info.st_mode)) /* a pipe would wait for ever */
            (void)add_file(self, path);
    }
    (void)closedir(entries);
}

const char *tls_system_bundle(void)
{
    const char *chosen = secure_getenv("SSL_CERT_FILE");
    if (chosen && chosen[0])
        return chosen;
    for (size_t i = 0; i < COUNT(bundles); i++)
        if (access(bundles[i], R_OK) == 0)
            return bundles[i];
    return NULL;
}

void tls_system_authorities_load(struct tls_contents *contents)
{
    const char *bundle = tls_system_bundle(), *chosen = secure_getenv("SSL_CERT_DIR");
    struct collection found = {.certs = sk_X509_new_null()};
    char *folders = strdup(chosen && chosen[0] ? chosen : FOLDERS);
    CHECK(found.certs && folders);
    buf_init(&found.digests, 0);
    if (bundle)
        (void)add_file(&found, bundle);
    for (char *rest = folders; rest;)
        add_folder(&found, strsep(&rest, ":"));
    free(folders);
    buf_done(&found.digests);
    contents->certs = found.certs;
}
