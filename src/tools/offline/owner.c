#include "offline/owner.h"

#include <ctype.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SERVICE_USER "etcd"

/* The result is valid until the next call. */
static const struct passwd *find_user(const char *name)
{
    FILE *file = fopen("/etc/passwd", "re");
    if (!file)
        return NULL;
    const struct passwd *user = fgetpwent(file);
    while (user && strcmp(user->pw_name, name) != 0)
        user = fgetpwent(file);
    (void)fclose(file);
    return user;
}

/* Returns the text after the number, or NULL. */
static const char *parse_id(const char *text, uint32_t *ret_id)
{
    char *end;
    unsigned long long id = strtoull(text, &end, 10);
    if (!isdigit((unsigned char)*text) || id >= UINT32_MAX)
        return NULL;
    *ret_id = (uint32_t)id;
    return end;
}

err owner_parse(const char *text, struct owner *ret_owner)
{
    const struct passwd *user = find_user(text);
    if (user) {
        *ret_owner = (struct owner){user->pw_uid, user->pw_gid};
        return OK;
    }
    struct owner owner = {0};
    const char *rest = parse_id(text, &owner.uid);
    owner.gid = owner.uid;
    if (rest && *rest == ':')
        rest = parse_id(rest + 1, &owner.gid);
    if (!rest || *rest)
        return ERR_NOT_FOUND;
    *ret_owner = owner;
    return OK;
}

static bool lies_in(const char *path, const char *home)
{
    size_t len = strlen(home);
    while (len && home[len - 1] == '/')
        len--;
    return len && strncmp(path, home, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

bool owner_choose(const char *data_dir, bool for_service, struct owner *ret_owner)
{
    struct stat info;
    if (geteuid() != 0)
        return false;
    if (stat(data_dir, &info) == 0 && info.st_uid != 0) {
        *ret_owner = (struct owner){info.st_uid, info.st_gid};
        return true;
    }
    const struct passwd *user = find_user(SERVICE_USER);
    if (!user || !(for_service || lies_in(data_dir, user->pw_dir)))
        return false;
    *ret_owner = (struct owner){user->pw_uid, user->pw_gid};
    return true;
}
