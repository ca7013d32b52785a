#include "auth/role_unions.h"

#include "base/check.h"

#include <stdlib.h>

#define PROBES_MAX 8
/* A union is sorted in one piece. This many ranges take some tens of milliseconds. */
#define UNION_RANGES_MAX ((size_t)1 << 17)
#define TABLE_RANGES_MAX ((size_t)1 << 19) /* 16 MiB */

struct role_unions *role_unions_new(void)
{
    struct role_unions *self = calloc(1, sizeof(*self));
    CHECK(self);
    return self;
}

void role_unions_free(struct epoch_item *retired)
{
    struct role_unions *self = (struct role_unions *)retired;
    for (size_t i = 0; i < ROLE_UNION_USERS; i++)
        free(atomic_load(&self->places[i].role));
    free(self);
}

/* A user's record keeps its address for as long as the table is in use. NULL: there is no space. */
static struct role_union *place_of(struct role_unions *self, const struct auth_user *user)
{
    uint64_t home = (uintptr_t)user * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    for (unsigned i = 0; i < PROBES_MAX; i++) {
        struct role_union *place = &self->places[(home + i) % ROLE_UNION_USERS];
        const struct auth_user *owner = atomic_load(&place->user);
        if (!owner && atomic_compare_exchange_strong(&place->user, &owner, user))
            return place;
        if (owner == user)
            return place;
    }
    return NULL;
}

static struct auth_role *unite(const struct auth_view *view, const struct auth_user *user)
{
    size_t count = 0;
    for (uint32_t i = 0; i < user->role_count; i++)
        for (enum auth_access access = 0; access < AUTH_ACCESS_COUNT; access++)
            count += view->slots[user->role_slots[i]]->range_count[access];
    if (count > UNION_RANGES_MAX ||
        atomic_fetch_add(&view->unions->range_count, count) + count > TABLE_RANGES_MAX)
        return NULL;
    return auth_role_unite(view->slots, user->role_slots, user->role_count, count);
}

const struct auth_role *role_unions_find(const struct auth_view *view, const struct auth_user *user)
{
    if (user->role_count < ROLE_UNION_ROLES_MIN || !view->unions)
        return NULL;
    struct role_union *place = place_of(view->unions, user);
    if (!place)
        return NULL;
    /* Exactly one thread counts the last search. The others do not wait for its union. */
    if (atomic_load(&place->searches) < ROLE_UNION_SEARCHES &&
        atomic_fetch_add(&place->searches, 1) == ROLE_UNION_SEARCHES - 1)
        atomic_store(&place->role, unite(view, user));
    return atomic_load(&place->role);
}
