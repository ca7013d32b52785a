/* wire/numbers.h agrees with the schema. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "etcdserverpb.pb-c.h"
#include "etcdserverpb_internal.pb-c.h"
#include "health.pb-c.h"
#include "leasepb.pb-c.h"
#include "raftpb.pb-c.h"
#include "snappb.pb-c.h"
#include "support.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"
#include "walpb.pb-c.h"
#include "wire/numbers.h"

static unsigned number_of(const ProtobufCMessageDescriptor *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message, name);
    return field ? field->id : 0;
}

static void test_numbers_are_the_schemas(void **state)
{
#define X(constant, message, field, number) {#constant, constant, &message##__descriptor, field},
    static const struct {
        const char *constant;
        unsigned number;
        const ProtobufCMessageDescriptor *message;
        const char *field;
    } rows[] = {SCHEMA_FIELDS(X)};
#undef X
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (rows[i].number != number_of(rows[i].message, rows[i].field))
            fail_msg("%s is not %s.%s", rows[i].constant, rows[i].message->name, rows[i].field);
}

static void test_all_answers_have_the_header_in_one_field(void **state)
{
    size_t count = 0;
    for (size_t i = 0; i < schema_message_count; i++) {
        for (unsigned j = 0; j < schema_messages[i]->n_fields; j++) {
            const ProtobufCFieldDescriptor *field = &schema_messages[i]->fields[j];
            if (field->descriptor != &etcdserverpb__response_header__descriptor)
                continue;
            assert_int_equal(field->id, ANSWER_FIELD_HEADER);
            count++;
        }
    }
    assert_true(count > 0);
}

static void test_our_own_fields_are_free(void **state)
{
    const ProtobufCMessageDescriptor *entry = &etcdserverpb__internal_raft_request__descriptor;
    const ProtobufCMessageDescriptor *metadata = &etcdserverpb__metadata__descriptor;
    assert_null(protobuf_c_message_descriptor_get_field(entry, ENTRY_FIELD_HISTORY_ID));
    assert_null(protobuf_c_message_descriptor_get_field(entry, ENTRY_FIELD_FOR_QUOTA));
    assert_null(protobuf_c_message_descriptor_get_field(metadata, METADATA_FIELD_LOG_ID));
    assert_null(protobuf_c_message_descriptor_get_field(metadata, METADATA_FIELD_ORIGIN));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers_are_the_schemas),
        cmocka_unit_test(test_all_answers_have_the_header_in_one_field),
        cmocka_unit_test(test_our_own_fields_are_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
