/* Go's client repeats a call that ends Canceled or DeadlineExceeded, even a write. */
#include "../../lib/base/t.h"

#include "front/front_internal.h"

static void a_write_that_may_be_applied_invites_no_repeat(void **state)
{
    const struct request request = {.may_have_effect = true};
    assert_int_equal(refusal_status(&request, GRPC_CANCELLED), GRPC_UNKNOWN);
    assert_int_equal(refusal_status(&request, GRPC_DEADLINE_EXCEEDED), GRPC_UNKNOWN);
    assert_int_equal(refusal_status(&request, GRPC_NOT_FOUND), GRPC_NOT_FOUND);
}

static void a_call_without_effect_keeps_its_code(void **state)
{
    const struct request request = {.may_have_effect = false};
    for (enum grpc_status status = GRPC_OK; status <= GRPC_UNAUTHENTICATED; status++)
        assert_int_equal(refusal_status(&request, status), status);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_that_may_be_applied_invites_no_repeat),
        cmocka_unit_test(a_call_without_effect_keeps_its_code),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
