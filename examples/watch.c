/* Prints the keys below a prefix, and then every change. The library resumes the watch when a
 * member dies. To resume after this program has ended, pass the last revision that it printed. */
#include "connect.h"

#include <inttypes.h>

static int64_t print_and_free(struct coracle_result *result)
{
    for (size_t i = 0; i < coracle_result_count(result); i++) {
        const struct coracle_entry *entry = coracle_result_entry(result, i);
        if (entry->version == 0)
            printf("%s deleted\n", entry->key.data);
        else
            printf("%s = %s\n", entry->key.data, entry->value.data);
    }
    int64_t revision = coracle_result_revision(result);
    printf("revision %" PRId64 "\n", revision);
    fflush(stdout);
    coracle_result_free(result);
    return revision;
}

/* Returns if the changes that come next have been compacted. */
static void follow(struct coracle *client, struct coracle_bytes prefix, int64_t after)
{
    struct coracle_watch *watch = NULL;
    struct coracle_result *changes;
    enum coracle_status status =
        coracle_watch_open(client, prefix, CORACLE_PREFIX, after + 1, &watch);
    while (status == CORACLE_OK) {
        status = coracle_watch_next(watch, CORACLE_FOREVER, &changes);
        if (status == CORACLE_OK)
            print_and_free(changes);
    }
    coracle_watch_close(watch);
    if (status != CORACLE_COMPACTED)
        check(status);
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fputs("usage: watch PREFIX [REVISION]\n", stderr);
        return 2;
    }
    struct coracle *client = connect_from_environment();
    struct coracle_bytes prefix = coracle_text(argv[1]);
    if (argc > 2)
        follow(client, prefix, strtoll(argv[2], NULL, 10));
    for (;;) {
        struct coracle_result *all;
        check(coracle_get(client, prefix, CORACLE_PREFIX, &all));
        puts("all keys:");
        follow(client, prefix, print_and_free(all));
    }
}
