/* No netlink, because sandboxes forbid it. Our own systemd unit does. */
#include "io/route.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define MASK_COLUMN 7

/* The kernel lists the route with the best metric first. */
static bool find_interface(char ret_name[IF_NAMESIZE])
{
    FILE *routes = fopen("/proc/self/net/route", "re");
    if (!routes)
        return false;
    char line[256];
    bool found = false;
    while (!found && fgets(line, sizeof(line), routes)) {
        char *rest = line;
        const char *name = strsep(&rest, "\t"), *mask = NULL;
        for (unsigned column = 1; column <= MASK_COLUMN; column++)
            mask = strsep(&rest, "\t");
        found = mask && strcmp(mask, "00000000") == 0 && strlen(name) < IF_NAMESIZE;
        if (found)
            memcpy(ret_name, name, strlen(name) + 1);
    }
    (void)fclose(routes);
    return found;
}

err io_route_default_host(char ret_host[INET_ADDRSTRLEN])
{
    struct ifreq request = {0};
    if (!find_interface(request.ifr_name))
        return ERR_NOT_FOUND;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return ERR_NOT_FOUND;
    int r = ioctl(fd, SIOCGIFADDR, &request);
    (void)close(fd);
    if (r)
        return ERR_NOT_FOUND;
    struct sockaddr_in v4;
    memcpy(&v4, &request.ifr_addr, sizeof(v4));
    (void)inet_ntop(AF_INET, &v4.sin_addr, ret_host, INET_ADDRSTRLEN);
    return OK;
}
