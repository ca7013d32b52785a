/* objects_shell PATIENCE_MS PLACE put[-whole] NAME | fill FOLDER COUNT | get NAME | list FOLDER
 * AFTER | list-sparse FOLDER STEM | delete NAME.... Objects pass through stdin and stdout. SIGTERM
 * asks it to stop. */
#include "base/check.h"
#include "objects/objects.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static atomic_bool stop;

static void on_signal(int number)
{
    stop = true;
}

static err put(struct objects *objects, const char *name)
{
    AUTO(objects_upload_freep) struct objects_upload *upload = NULL;
    TRY(objects_upload_new(objects, name, &upload));
    uint8_t piece[100000];
    for (size_t len; (len = fread(piece, 1, sizeof piece, stdin));)
        TRY(objects_upload_write(upload, bytes_of(piece, len)));
    return objects_upload_finish(upload);
}

static err put_whole(struct objects *objects, const char *name)
{
    AUTO(buf_done) struct buf content = {0};
    uint8_t piece[100000];
    for (size_t len; (len = fread(piece, 1, sizeof piece, stdin));)
        TRY(buf_append(&content, bytes_of(piece, len)));
    return objects_put(objects, name, buf_bytes(&content));
}

static err fill(struct objects *objects, const char *folder, long count)
{
    for (long i = 0; i < count; i++) {
        char name[OBJECTS_NAME_BYTES_MAX];
        snprintf(name, sizeof name, "%s/%06ld", folder, i);
        TRY(objects_put(objects, name, BYTES_LIT("x")));
    }
    return OK;
}

static err print_piece(void *ctx, struct bytes piece)
{
    return fwrite(piece.data, 1, piece.len, stdout) == piece.len ? OK : ERR_CLOSED;
}

static err print_entry(void *ctx, const struct objects_entry *entry)
{
    printf("%s%s\t%" PRIu64 "\t%" PRId64 "\n", entry->name, entry->is_folder ? "/" : "",
           entry->size_bytes, entry->modified_s);
    return OK;
}

static err run(struct objects *objects, const char *verb, char **words)
{
    TRY(objects_open(objects));
    if (strcmp(verb, "put") == 0)
        return put(objects, words[0]);
    if (strcmp(verb, "put-whole") == 0)
        return put_whole(objects, words[0]);
    if (strcmp(verb, "fill") == 0)
        return fill(objects, words[0], strtol(words[1], NULL, 10));
    if (strcmp(verb, "get") == 0)
        return objects_get(objects, words[0], print_piece, NULL);
    if (strcmp(verb, "list") == 0)
        return objects_list(objects, words[0], words[1], print_entry, NULL);
    if (strcmp(verb, "list-sparse") == 0)
        return objects_list_sparse(objects, words[0], words[1], "", print_entry, NULL);
    size_t count = 0;
    while (words[count])
        count++;
    return objects_delete_many(objects, (const char *const *)words, count);
}

int main(int argc, char **argv)
{
    CHECK(argc >= 5);
    signal(SIGTERM, on_signal);
    signal(SIGPIPE, SIG_IGN);
    const struct objects_settings settings = {
        .for_writing = strcmp(argv[3], "put") == 0 || strcmp(argv[3], "fill") == 0,
        .patience_ms = strtoull(argv[1], NULL, 10),
        .stop = &stop,
    };
    AUTO(objects_freep) struct objects *objects = objects_new(argv[2], &settings);
    err result = run(objects, argv[3], argv + 4);
    if (!err_ok(result))
        fprintf(stderr, "%s: %s\n", err_name(result), objects_failure(objects));
    return !err_ok(result);
}
