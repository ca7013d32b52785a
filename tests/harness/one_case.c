/* Linked into every unit test: CORACLE_TEST_CASE names the one case to run (scripts/test.sh
 * --case).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

__attribute__((constructor)) static void choose_case(void)
{
    const char *name = getenv("CORACLE_TEST_CASE");
    if (name && *name)
        cmocka_set_test_filter(name);
}
