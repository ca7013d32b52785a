#include "systemd/service_sandbox.h"

#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* The rule with the longest folder decides, and of two for one folder the later. */
struct search {
    const char *path;
    size_t folder_len;
    struct service_reach found;
    struct arena *arena;
};

/* Absolute, with a slash at its end, and without links as far as it exists. */
static const char *resolved(const char *path, struct arena *arena)
{
    char real[PATH_MAX], *head = arena_copy_str(arena, bytes_of(path, strnlen(path, PATH_MAX)));
    const char *tail = "";
    while (!realpath(head, real)) {
        if (strcmp(head, ".") == 0 || strcmp(head, "/") == 0)
            return path;
        tail = arena_printf(arena, "%s/%s", basename(head), tail);
        head = dirname(head);
    }
    return arena_printf(arena, "%s/%s", real[1] ? real : "", tail);
}

static void apply(struct search *self, const char *key, const char *folder,
                  enum service_access access)
{
    struct bytes prefix = bytes_str(resolved(folder, self->arena));
    /* systemd mounts nothing below a hidden folder. */
    if (!bytes_has_prefix(bytes_str(self->path), prefix) || self->found.access == SERVICE_HIDDEN ||
        (prefix.len < self->folder_len && access != SERVICE_HIDDEN))
        return;
    self->folder_len = prefix.len;
    self->found = (struct service_reach){access, key};
}

static void apply_all(struct search *self, const char *key, const char *folders,
                      enum service_access access)
{
    for (char *rest = arena_copy_str(self->arena, bytes_str(folders)); rest;)
        apply(self, key, strsep(&rest, " "), access);
}

static void apply_paths(struct search *self, const char *key, const struct service_words *paths,
                        enum service_access how)
{
    for (char *const *word = paths->items; *word; word++) {
        const char *path = *word + strspn(*word, "-+");
        if (access(path, F_OK) == 0)
            apply(self, key, path, how);
    }
}

static void apply_folders(struct search *self, const char *key, const char *parent,
                          const struct service_words *names)
{
    for (char *const *name = names->items; *name; name++) {
        const char *path =
            arena_printf(self->arena, "%s/%.*s", parent, (int)strcspn(*name, ":"), *name);
        apply(self, key, path, access(path, F_OK) == 0 ? SERVICE_WRITABLE : SERVICE_PROVIDED);
    }
}

static bool is(const char *value, const char *word)
{
    return value && strcasecmp(value, word) == 0;
}

static bool is_on(const char *value)
{
    return is(value, "yes") || is(value, "true") || is(value, "on") || is(value, "1");
}

static void apply_protections(struct search *self, const struct service_unit *unit)
{
    static const char homes[] = "/home /root /run/user";
    if (is_on(unit->protect_system) || is(unit->protect_system, "full"))
        apply_all(self, "ProtectSystem", "/usr /boot /efi", SERVICE_READ_ONLY);
    if (is(unit->protect_system, "full"))
        apply(self, "ProtectSystem", "/etc", SERVICE_READ_ONLY);
    if (is(unit->protect_system, "strict")) {
        apply(self, "ProtectSystem", "/", SERVICE_READ_ONLY);
        apply_all(self, NULL, "/dev /proc /sys", SERVICE_WRITABLE);
        apply_all(self, NULL, homes, SERVICE_WRITABLE);
    }
    if (is(unit->protect_home, "read-only"))
        apply_all(self, "ProtectHome", homes, SERVICE_READ_ONLY);
    if (is_on(unit->protect_home) || is(unit->protect_home, "tmpfs"))
        apply_all(self, "ProtectHome", homes, SERVICE_HIDDEN);
    if (is_on(unit->private_tmp) || is(unit->private_tmp, "disconnected"))
        apply_all(self, "PrivateTmp", "/tmp /var/tmp", SERVICE_PRIVATE);
}

struct service_reach service_sandbox_reach(const struct service_unit *unit, const char *path,
                                           struct arena *arena)
{
    struct search search = {.path = resolved(path, arena), .arena = arena};
    apply_protections(&search, unit);
    apply_paths(&search, "ReadWritePaths", &unit->writable_paths, SERVICE_WRITABLE);
    apply_paths(&search, "ReadOnlyPaths", &unit->read_only_paths, SERVICE_READ_ONLY);
    apply_folders(&search, "StateDirectory", "/var/lib", &unit->state_folders);
    apply_folders(&search, "LogsDirectory", "/var/log", &unit->log_folders);
    apply_folders(&search, "CacheDirectory", "/var/cache", &unit->cache_folders);
    apply_folders(&search, "RuntimeDirectory", "/run", &unit->runtime_folders);
    apply_paths(&search, "InaccessiblePaths", &unit->inaccessible_paths, SERVICE_HIDDEN);
    return search.found;
}
