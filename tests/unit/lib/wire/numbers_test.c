/* wire/numbers.h agrees with the schema. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "etcdserverpb.pb-c.h"
#include "etcdserverpb_internal.pb-c.h"
#include "wire/numbers.h"

static const ProtobufCMessageDescriptor *const entry =
    &etcdserverpb__internal_raft_request__descriptor;

static unsigned number_of(const ProtobufCMessageDescriptor *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message, name);
    return field ? field->id : 0;
}

static void test_numbers_are_the_schemas(void **state)
{
#define X(constant, name, number) assert_int_equal(ENTRY_FIELD_##constant, number_of(entry, name));
    ENTRY_FIELDS(X)
#undef X
#define X(constant, name, number)            \
    assert_int_equal(WATCH_FIELD_##constant, \
                     number_of(&etcdserverpb__watch_response__descriptor, name));
    WATCH_FIELDS(X)
#undef X
}

static void test_our_own_fields_are_free(void **state)
{
    assert_null(protobuf_c_message_descriptor_get_field(entry, ENTRY_FIELD_HISTORY_ID));
    assert_null(protobuf_c_message_descriptor_get_field(entry, ENTRY_FIELD_FOR_QUOTA));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers_are_the_schemas),
        cmocka_unit_test(test_our_own_fields_are_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
