/* libcoracle for tests: library_shell ENDPOINTS TIMEOUT_MS [USER PASSWORD CA CERT KEY]
 * Each line of stdin is a call, and gets the line "STATUS TEXT". */
#include "library/coracle.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WATCHES_MAX 1024
#define PATIENCE_MS 60000

static struct coracle *client;
static struct coracle_watch *watches[WATCHES_MAX];
static size_t watch_count;
static struct coracle_lock *lock;
static char answer[4096];

/* Reads so many changes of one watch, and names their versions. */
static enum coracle_status read_changes(struct coracle_watch *watch, size_t count)
{
    for (size_t len = 0; count > 0;) {
        struct coracle_result *result;
        enum coracle_status status = coracle_watch_next(watch, PATIENCE_MS, &result);
        if (status != CORACLE_OK)
            return status;
        for (size_t i = 0; i < coracle_result_count(result) && count > 0; i++, count--)
            len += (size_t)snprintf(answer + len, sizeof(answer) - len, "%" PRId64 " ",
                                    coracle_result_entry(result, i)->version);
        coracle_result_free(result);
    }
    return CORACLE_OK;
}

static enum coracle_status run(const char *verb, const char *word, size_t number)
{
    const struct coracle_bytes key = coracle_text(word);
    struct coracle_result *result = NULL;
    if (strcmp(verb, "put") == 0)
        return coracle_put(client, key, coracle_text("v"), 0, NULL);
    if (strcmp(verb, "watch") == 0)
        return coracle_watch_open(client, key, CORACLE_EXACT, 0, &watches[watch_count++]);
    if (strcmp(verb, "changes") == 0)
        return read_changes(watches[strtoul(word, NULL, 10)], number);
    if (strcmp(verb, "lock") == 0)
        return coracle_lock_acquire(client, word, coracle_text("v"), (int64_t)number, -1, &lock);
    if (strcmp(verb, "hold") == 0)
        return coracle_lock_hold(lock, (int64_t)number);
    enum coracle_status status = coracle_get(client, key, CORACLE_EXACT, &result);
    coracle_result_free(result);
    return status;
}

int main(int argc, char **argv)
{
    struct coracle_options options = {.size = sizeof(options),
                                      .endpoints = argv[1],
                                      .request_timeout_ms = strtol(argv[2], NULL, 10)};
    if (argc == 8) {
        options.user = argv[3];
        options.password = argv[4];
        options.ca_file = argv[5];
        options.cert_file = argv[6];
        options.key_file = argv[7];
    }
    if (coracle_open(&options, &client) != CORACLE_OK)
        return 1;
    for (char line[256]; fgets(line, sizeof(line), stdin);) {
        char *rest = line;
        const char *verb = strsep(&rest, " \n"), *word = strsep(&rest, " \n");
        answer[0] = 0;
        enum coracle_status status = run(verb, word, strtoul(rest, NULL, 10));
        (void)printf("%d %s\n", status, status == CORACLE_OK ? answer : coracle_error());
        (void)fflush(stdout);
    }
    while (watch_count > 0)
        coracle_watch_close(watches[--watch_count]);
    coracle_lock_release(lock);
    coracle_close(client);
    return 0;
}
