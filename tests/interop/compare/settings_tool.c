/* Says what we make of our settings, as programs/etcd37/settings does for etcd.
 *
 * The input is texts that each end with a zero byte: "A" and an argument, "E" and a variable, or an
 * empty one, which ends a spelling. Each answer is a line of JSON, with bytes as \u00XX. */
#include "base/log.h"
#include "config/cluster_list.h"
#include "config/config.h"
#include "state/ids.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define WORDS_MAX 64

static void put_text(const char *text)
{
    putchar('"');
    for (const unsigned char *at = (const unsigned char *)text; *at; at++)
        printf(*at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? "\\u%04x" : "%c", *at);
    putchar('"');
}

static void put_item(size_t index, const char *text)
{
    if (index)
        putchar(',');
    put_text(text);
}

static void put_urls(struct url_list urls, bool as_addresses)
{
    putchar('[');
    for (size_t i = 0; i < urls.count; i++)
        put_item(i, as_addresses ? urls.items[i].host_port : urls.items[i].text);
    putchar(']');
}

static void put_texts(struct str_list list)
{
    putchar('[');
    for (size_t i = 0; i < list.count; i++)
        put_item(i, list.items[i]);
    putchar(']');
}

static void put_gates(struct config_gates gates)
{
    size_t count = 0;
    putchar('[');
    for (unsigned gate = 0; gate < GATE_COUNT; gate++)
        if (gates.on[gate])
            put_item(count++, config_gate_name(gate));
    putchar(']');
}

#define PUT_STR(value)      put_text(value)
#define PUT_URLS(value)     put_urls(value, false)
#define PUT_UINT(value)     printf("%" PRIu64, value)
#define PUT_INT(value)      printf("%" PRId64, value)
#define PUT_BOOL(value)     printf("%s", (value) ? "true" : "false")
#define PUT_DURATION(value) PUT_INT(value)
#define PUT_STRS(value)     put_texts(value)
#define PUT_GATES(value)    put_gates(value)

/* What a member derives later in its start. */
struct derived {
    int64_t retention;
    const char *cluster;
    uint64_t cluster_id; /* 0: the list founds no cluster */
};

static err derive(struct config *config, struct derived *ret_derived, const char **ret_reason)
{
    int64_t period_ns, revisions;
    TRY(config_compaction(config, &config->arena, &period_ns, &revisions, ret_reason));
    *ret_derived = (struct derived){.retention = period_ns + revisions, .cluster = ""};
    if (config->discovery_srv[0] || config->discovery_endpoints.count)
        return OK;
    struct cluster_list list;
    TRY(cluster_list_parse(&config->arena, config->initial_cluster, &list, ret_reason));
    ret_derived->cluster = cluster_list_text(&config->arena, &list);
    *ret_reason = "duplicate url";
    if (cluster_list_has_duplicate(&list))
        return ERR_EXISTS;
    struct membership *members;
    err e = membership_parse_initial(bytes_str(ret_derived->cluster),
                                     bytes_str(config->initial_cluster_token), &members);
    if (!err_ok(e))
        return err_is(e, ERR_EXISTS) ? e : OK;
    uint64_t *ids = ARENA_ARRAY(&config->arena, uint64_t, members->count);
    for (size_t i = 0; i < members->count; i++)
        ids[i] = members->members[i].id;
    ret_derived->cluster_id = cluster_id_of(ids, members->count);
    membership_free(members);
    return OK;
}

/* A later key replaces an earlier one. */
static void put_meaning(const struct config *config, const struct derived *derived)
{
#define X(kind, field, flag, default_text, yaml, standing, help) \
    printf("\"" flag "\":");                                     \
    PUT_##kind(config->field);                                   \
    putchar(',');
#include "config/config_table.h"
#undef X
    printf("\"log-level\":%d,", (int)config->log.level);
    printf("\"auto-compaction-retention\":%" PRId64 ",", derived->retention);
    if (derived->cluster_id)
        printf("\"cluster-id\":%" PRIu64 ",", derived->cluster_id);
    printf("\"initial-cluster\":");
    put_text(derived->cluster);
    printf(",\"client-addresses\":");
    put_urls(config->listen_client_urls, true);
}

static void answer(int argc, char *const *argv, char *const *environment)
{
    struct config config;
    struct derived derived;
    const char *reason = "";
    putchar('{');
    if (config_load(&config, argc, argv, environment, &reason) == CONFIG_GO &&
        err_ok(derive(&config, &derived, &reason))) {
        put_meaning(&config, &derived);
    } else {
        printf("\"refused\":");
        put_text(reason);
    }
    puts("}");
    (void)fflush(stdout);
    config_done(&config);
}

int main(void)
{
    char *args[WORDS_MAX], *environment[WORDS_MAX], *word = NULL;
    int argc = 0, variables = 0;
    size_t capacity = 0;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 4096);
    while (getdelim(&word, &capacity, '\0', stdin) > 0 && argc + variables < WORDS_MAX) {
        if (word[0]) {
            char **to = word[0] == 'A' ? &args[argc++] : &environment[variables++];
            *to = arena_copy_str(&arena, bytes_str(word + 1));
            continue;
        }
        environment[variables] = NULL;
        answer(argc, args, environment);
        argc = variables = 0;
    }
    free(word);
    return 0;
}
