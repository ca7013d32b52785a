#include "io/reverse.h"

#include "base/check.h"
#include "io/lookup.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>

#define BLANKS " \t\r\n"

struct question {
    struct bytes ip;
    bool (*matches)(const void *ctx, const char *name);
    const void *ctx;
};

static bool offer(const struct question *question, char *name)
{
    size_t len = strlen(name);
    if (len > 0 && name[len - 1] == '.')
        name[len - 1] = '\0';
    return question->matches(question->ctx, name);
}

/* *ret_listed: the file has a name for the address. */
static bool ask_hosts_file(const struct question *question, bool *ret_listed)
{
    FILE *file = fopen(_PATH_HOSTS, "re");
    char *line = NULL, *rest;
    size_t cap = 0;
    bool found = false;
    *ret_listed = false;
    while (file && !found && getline(&line, &cap, file) > 0) {
        struct io_address address;
        line[strcspn(line, "#")] = '\0';
        char *word = strtok_r(line, BLANKS, &rest);
        if (!word || !err_ok(io_address_parse(word, 0, &address)) ||
            !bytes_equal(io_address_ip(&address), question->ip))
            continue;
        while (!found && (word = strtok_r(NULL, BLANKS, &rest))) {
            *ret_listed = true;
            found = offer(question, word);
        }
    }
    free(line);
    if (file)
        (void)fclose(file);
    return found;
}

/* RFC 1035, section 3.5, and RFC 3596, section 2.5. */
static void pointer_name(struct bytes ip, char ret_name[NS_MAXDNAME])
{
    size_t len = 0;
    for (size_t i = ip.len; i-- > 0;) {
        unsigned byte = ip.data[i];
        len += (size_t)(ip.len == 4 ? snprintf(ret_name + len, NS_MAXDNAME - len, "%u.", byte)
                                    : snprintf(ret_name + len, NS_MAXDNAME - len, "%x.%x.",
                                               byte & 15, byte >> 4));
    }
    (void)snprintf(ret_name + len, NS_MAXDNAME - len, "%s.arpa.", ip.len == 4 ? "in-addr" : "ip6");
}

static unsigned get_be16(const uint8_t *at)
{
    return (unsigned)at[0] << 8 | at[1];
}

/* Moves behind a name and `fixed` more bytes. False: the message ends before. */
static bool skip_entry(struct bytes *rest, size_t fixed)
{
    int len = dn_skipname(rest->data, bytes_end(*rest));
    if (len < 0 || rest->len < (size_t)len + fixed)
        return false;
    *rest = bytes_skip(*rest, (size_t)len + fixed);
    return true;
}

/* RFC 1035, section 4.1. The resolver has checked that the message answers our one question. */
static bool search_answer(const struct question *question, struct bytes message)
{
    struct bytes rest = bytes_skip(message, NS_HFIXEDSZ);
    if (!skip_entry(&rest, NS_QFIXEDSZ))
        return false;
    for (unsigned left = get_be16(message.data + 6); left > 0; left--) {
        char name[NS_MAXDNAME];
        if (!skip_entry(&rest, NS_RRFIXEDSZ))
            return false;
        unsigned type = get_be16(rest.data - NS_RRFIXEDSZ), len = get_be16(rest.data - 2);
        if (len > rest.len)
            return false;
        /* A dot inside a label comes out escaped, and must not pass for the border of a domain. */
        if (type == ns_t_ptr &&
            dn_expand(message.data, bytes_end(message), rest.data, name, sizeof(name)) > 0 &&
            !strchr(name, '\\') && offer(question, name))
            return true;
        rest = bytes_skip(rest, len);
    }
    return false;
}

static bool ask_dns(const struct question *question)
{
    char name[NS_MAXDNAME];
    uint8_t *answer = malloc(NS_MAXMSG);
    CHECK(answer);
    pointer_name(question->ip, name);
    int len = res_query(name, ns_c_in, ns_t_ptr, answer, NS_MAXMSG);
    bool found = len >= NS_HFIXEDSZ && len <= NS_MAXMSG &&
                 search_answer(question, bytes_of(answer, (size_t)len));
    free(answer);
    return found;
}

bool io_reverse_any_name(struct bytes ip, bool (*matches)(const void *ctx, const char *name),
                         const void *ctx)
{
    const struct question question = {.ip = ip, .matches = matches, .ctx = ctx};
    bool listed;
    if (ask_hosts_file(&question, &listed))
        return true;
    /* The system goes first: it knows whether DNS counts at all, and which other sources do. */
    char text[INET6_ADDRSTRLEN], first[256];
    struct io_address address;
    return !listed && inet_ntop(ip.len == 4 ? AF_INET : AF_INET6, ip.data, text, sizeof(text)) &&
           err_ok(io_address_parse(text, 0, &address)) &&
           err_ok(io_lookup_name_now(&address, first)) &&
           (offer(&question, first) || ask_dns(&question));
}
