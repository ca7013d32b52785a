/* What the examples share: they connect with etcdctl's environment variables. */
#pragma once

#include <coracle.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(enum coracle_status status)
{
    if (status == CORACLE_OK)
        return;
    fprintf(stderr, "error: %s\n", coracle_error());
    exit(1);
}

static struct coracle *connect_from_environment(void)
{
    /* Without ETCDCTL_PASSWORD, ETCDCTL_USER is NAME:PASSWORD. */
    const char *login = getenv("ETCDCTL_USER"), *password = getenv("ETCDCTL_PASSWORD");
    char *user = login ? strdup(login) : NULL;
    char *colon = user && !password ? strchr(user, ':') : NULL;
    if (colon) {
        *colon = '\0';
        password = colon + 1;
    }
    const struct coracle_options options = {
        .size = sizeof(options),
        .endpoints = getenv("ETCDCTL_ENDPOINTS"),
        .ca_file = getenv("ETCDCTL_CACERT"),
        .cert_file = getenv("ETCDCTL_CERT"),
        .key_file = getenv("ETCDCTL_KEY"),
        .user = user,
        .password = password,
        .request_timeout_ms = 30000,
    };
    struct coracle *client;
    check(coracle_open(&options, &client));
    free(user);
    return client;
}
