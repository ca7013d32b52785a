/* The index's memory while a second thread prepares it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "index/index_slab.h"

#include <cmocka.h>
#include <string.h>

enum { OBJECTS = 12000, OBJECT_BYTES = 4096 };

static void load(unsigned loading_ends_at)
{
    static uint8_t *objects[OBJECTS];
    struct slab *slab = slab_new();
    slab_set_loading(slab, true);
    for (unsigned i = 0; i < OBJECTS; i++) {
        if (i == loading_ends_at)
            slab_set_loading(slab, false);
        objects[i] = memset(slab_take(slab, OBJECT_BYTES), (int)(i % 251 + 1), OBJECT_BYTES);
    }
    for (unsigned i = 0; i < OBJECTS; i++) {
        assert_int_equal(objects[i][0], i % 251 + 1);
        assert_int_equal(memcmp(objects[i], objects[i] + 1, OBJECT_BYTES - 1), 0);
        slab_give(slab, objects[i], OBJECT_BYTES);
    }
    slab_free(slab);
}

static void objects_outlast_the_loading(void **state)
{
    load(OBJECTS * 3 / 4);
}

static void a_loading_may_be_given_up(void **state)
{
    load(OBJECTS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(objects_outlast_the_loading),
        cmocka_unit_test(a_loading_may_be_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
