/* Tells what Coracle makes of certificates and key files, for certificates_test.py.
 *
 *     certificates_tool PORT
 *
 * Reads one case a line: ROLE, CA, CERT, KEY, CRL, HOST and CN, separated by tabs. For the roles
 * "serve" and "dial" it connects to the port and shakes hands. Any other role is a method that
 * signs tokens, and CERT is its public key. Answers each line with a verdict. */
#include "base/check.h"
#include "credentials/jwt_key.h"
#include "io/address.h"
#include "tls/engine.h"

#include <unistd.h>

enum { ROLE, CA, CERT, KEY, CRL, HOST, CN, FIELDS };

/* Returns the first message of the other end. */
static err converse(struct tls_engine *engine, int fd, char *message, size_t cap, size_t *ret_len)
{
    uint8_t scratch[4096];
    for (struct bytes input = {0};;) {
        err e = ERR_AGAIN;
        if (!engine->established) {
            tls_engine_feed(engine, input);
            input.len = 0;
            e = tls_engine_handshake(engine);
        }
        if (engine->established)
            e = tls_engine_decrypt(engine, input, message, cap, ret_len);
        if (engine->output.len > 0)
            (void)send(fd, engine->output.data, engine->output.len, MSG_NOSIGNAL);
        buf_clear(&engine->output);
        if (!err_is(e, ERR_AGAIN))
            return e;
        ssize_t n = read(fd, scratch, sizeof(scratch));
        if (n <= 0)
            return ERR_CLOSED;
        input = bytes_of(scratch, (size_t)n);
    }
}

static void check_handshake(char **fields, int fd)
{
    const char *const names[] = {fields[CN][0] ? fields[CN] : NULL, NULL};
    const struct tls_settings settings = {.ca_file = fields[CA],
                                          .cert_file = fields[CERT],
                                          .key_file = fields[KEY],
                                          .crl_file = fields[CRL],
                                          .allowed_names = names};
    struct tls_context *context;
    struct tls_refusal refusal;
    if (!err_ok(tls_context_new(&settings, &context, &refusal))) {
        printf("unusable %s\n", refusal.reason.text);
        return;
    }
    struct tls_engine engine;
    char message[64];
    size_t len = 0;
    tls_engine_init(&engine, context, strcmp(fields[ROLE], "dial") ? NULL : fields[HOST], false);
    if (err_ok(converse(&engine, fd, message, sizeof(message), &len)))
        printf("accepted %.*s\n", (int)len, message);
    else
        printf("refused %s\n", engine.remote.failure ? engine.remote.failure : "EOF");
    tls_engine_done(&engine);
    tls_context_free(context);
}

static void check_token_keys(char **fields)
{
    const struct token_options options = {.sign_method = bytes_str(fields[ROLE]),
                                          .private_key_file = bytes_str(fields[KEY]),
                                          .public_key_file = bytes_str(fields[CERT])};
    struct buf AUTO(buf_done) why = {0};
    struct jwt_key key;
    if (!err_ok(jwt_key_init(&key, &options, &why))) {
        printf("unusable %.*s\n", (int)why.len, why.data);
        return;
    }
    printf("accepted keys\n");
    jwt_key_done(&key);
}

int main(int argc, char **argv)
{
    struct io_address address;
    CHECK(argc == 2 &&
          err_ok(io_address_parse("127.0.0.1", (uint16_t)strtoul(argv[1], NULL, 10), &address)));
    for (char line[8192]; fgets(line, sizeof(line), stdin); (void)fflush(stdout)) {
        char *fields[FIELDS], *rest = line;
        for (unsigned i = 0; i < FIELDS; i++)
            fields[i] = strsep(&rest, "\t\n");
        CHECK(fields[FIELDS - 1]);
        if (strcmp(fields[ROLE], "serve") != 0 && strcmp(fields[ROLE], "dial") != 0) {
            check_token_keys(fields);
            continue;
        }
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        CHECK(fd >= 0 && connect(fd, (struct sockaddr *)&address.storage, address.len) == 0);
        check_handshake(fields, fd);
        (void)close(fd);
    }
    return 0;
}
