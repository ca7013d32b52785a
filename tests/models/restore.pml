/* An operator restores three hosts from one file with the old token, one by one, and may forget
 * any. The old history has an ID. Its origin is unknown, as after a migration, or is that of the
 * same file. The old data is set aside, or removed by hand. Members that run etcd are left out.
 * That is a restore with an explicit bump, or a second one with the default; a first one with the
 * default gives other IDs, and needs none of these rules.
 *
 * Checked: a restored member refuses a forgotten host at every moment, unless the origins are equal
 * and the old data is gone; restored members never refuse each other, however late one comes.
 * Code: origin_is_restored_since has_replaced set_id */
#include "common.pml"
mtype = { guard_ends_with_first_entry, replaced_ids_ignored, late_host_refused };

#define N      3
#define OLD_ID 1
#define NEW_ID 2

typedef Host { byte id = OLD_ID; bool is_new, knows_origin, is_restored, has_replaced, has_entries }
Host h[N];
bool has_leader, has_id;

#define GUARDS(i) (MISTAKE(guard_ends_with_first_entry) -> h[i].is_new && !h[i].has_entries : h[i].is_restored)
#define OBJECTS(i, j)                                                              \
    (h[i].id && h[j].id && h[i].id != h[j].id ||                                   \
     h[i].has_replaced && h[j].id == OLD_ID && !MISTAKE(replaced_ids_ignored) ||   \
     GUARDS(i) && h[j].id && (!h[j].knows_origin || MISTAKE(late_host_refused)))
#define REFUSE(i, j) (OBJECTS(i, j) || OBJECTS(j, i))

active proctype cluster() {
    byte a, b;
    atomic {
        if :: b = 0 :: b = 1 fi;
        for (a : 0 .. N - 1) { h[a].knows_origin = b }
    }
    do
    :: atomic {
        PICK(a, N); PICK(b, N);
        if
        :: d_step { !h[a].is_new ->
                    printf("%d is restored; sets the old data aside: %d\n", a, b > 0);
                    h[a].is_new = true; h[a].knows_origin = true; h[a].is_restored = true;
                    h[a].has_replaced = b > 0; h[a].id = 0 }
        :: d_step { a != b && h[a].is_new && h[b].is_new -> printf("%d and %d elect a leader\n", a, b); has_leader = true }
        :: d_step { has_leader && h[a].is_new -> printf("%d logs the leader's entries\n", a); h[a].has_entries = true }
        :: d_step { a != b && h[a].has_entries && h[b].has_entries -> has_id = true }
        :: d_step { has_id && h[a].has_entries ->
                    printf("%d applies the new ID\n", a); h[a].id = NEW_ID; h[a].is_restored = false; h[a].has_replaced = false }
        :: d_step { h[a].is_new && h[b].is_new -> printf("%d meets %d\n", a, b); assert(!REFUSE(a, b)) }
        :: d_step { h[a].is_new && !h[b].is_new && (h[a].has_replaced || !h[b].knows_origin) ->
                    printf("%d meets the forgotten %d\n", a, b); assert(REFUSE(a, b)) }
        :: else
        fi;
        a = 0; b = 0
       }
    od
}
