#include "etcd/cmd_container_health.h"

#include "server/container_health.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Whether the container's command is a tool, such as `etcdctl make-mirror`. */
static bool runs_tool(void)
{
    char words[1024] = "";
    FILE *file = fopen("/proc/1/cmdline", "re");
    if (!file)
        return false;
    (void)!fread(words, 1, sizeof(words) - 2, file); /* an empty word follows the last */
    (void)fclose(file);
    const char *second = words + strlen(words) + 1;
    bool has_init = strcmp(second, "--") == 0; /* docker-init -- COMMAND */
    const char *name = basename(has_init ? second + sizeof("--") : words);
    return strcmp(name, "etcdctl") == 0 || strcmp(name, "etcdutl") == 0 ||
           strcmp(name, "etcd-backup") == 0;
}

int container_health_command_main(void)
{
    err e = container_health_ask();
    if (err_ok(e) || (err_is(e, ERR_NOT_FOUND) && runs_tool()))
        return 0;
    if (err_is(e, ERR_TIMEOUT)) {
        (void)fputs("etcd does not answer: it is loading its data, or hangs\n", stderr);
        return 1;
    }
    /* A request may succeed all the same: through a proxy, which knows nothing of leaders, or at a
     * member whose start script has cleared the environment. */
    (void)fputs("etcd has not reported its start; trying `etcdctl endpoint health`\n", stderr);
    (void)execl("/usr/local/bin/etcdctl", "etcdctl", "endpoint", "health", (char *)NULL);
    perror("/usr/local/bin/etcdctl");
    return 1;
}
