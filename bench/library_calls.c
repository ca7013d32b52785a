/* Calls a member through libcoracle, for the rows of cells/library.go.
 *
 *     library-calls ENDPOINT
 *
 * Each line of stdin is "VERB KEY SIZE TIMES". The answer is the number of entries received. */
#include "library/coracle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_TTL_S 60

static char text[2 << 20];

static void must(enum coracle_status status)
{
    if (status != CORACLE_OK) {
        (void)fprintf(stderr, "%s\n", coracle_error());
        exit(1);
    }
}

static size_t count_and_free(struct coracle_result *result)
{
    size_t count = coracle_result_count(result);
    coracle_result_free(result);
    return count;
}

static size_t watch_from_start(struct coracle *client, struct coracle_bytes prefix, size_t wanted)
{
    struct coracle_watch *watch;
    size_t count = 0;
    must(coracle_watch_open(client, prefix, CORACLE_PREFIX, 1, &watch));
    while (count < wanted) {
        struct coracle_result *result;
        must(coracle_watch_next(watch, CORACLE_FOREVER, &result));
        count += count_and_free(result);
    }
    coracle_watch_close(watch);
    return count;
}

static size_t call(struct coracle *client, const char *verb, const char *name, size_t size)
{
    const struct coracle_bytes key = coracle_text(name), value = {text, size};
    if (strcmp(verb, "watch") == 0)
        return watch_from_start(client, key, size);
    if (strcmp(verb, "get") == 0) {
        struct coracle_result *result;
        must(coracle_get(client, key, CORACLE_PREFIX, &result));
        return count_and_free(result);
    }
    if (strcmp(verb, "put") == 0) {
        must(coracle_put(client, key, value, 0, NULL));
    } else if (strcmp(verb, "txn") == 0) {
        struct coracle_txn *txn = coracle_txn_new();
        coracle_txn_if_unchanged(txn, coracle_text("/none"), 0);
        coracle_txn_put(txn, key, value, 0);
        must(coracle_txn_commit(client, txn, NULL));
        coracle_txn_free(txn);
    } else {
        struct coracle_lock *lock;
        must(coracle_lock_acquire(client, name, value, LEASE_TTL_S, CORACLE_FOREVER, &lock));
        coracle_lock_release(lock);
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct coracle *client;
    if (argc != 2)
        return 2;
    memset(text, 'v', sizeof(text));
    const struct coracle_options options = {.size = sizeof(options), .endpoints = argv[1]};
    must(coracle_open(&options, &client));
    for (char line[256]; fgets(line, sizeof(line), stdin);) {
        char *rest = line;
        const char *verb = strsep(&rest, " "), *key = strsep(&rest, " ");
        if (!rest)
            return 2;
        size_t size = strtoul(rest, &rest, 10), times = strtoul(rest, NULL, 10), entries = 0;
        if (size > sizeof(text))
            return 2;
        while (times-- > 0)
            entries += call(client, verb, key, size);
        (void)printf("%zu\n", entries);
        (void)fflush(stdout);
    }
    coracle_close(client);
    return 0;
}
