/* Signatures and addresses. No request is sent. */
#include "objects/s3_issuer.h"
#include "objects/s3_sign.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define MAY_24_2013_S 1369353600

static struct arena arena;

static const char *signature_of(struct s3_message message)
{
    const struct s3_credentials credentials = {"AKIAIOSFODNN7EXAMPLE",
                                               "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    s3_message_add(&message, "host", "examplebucket.s3.amazonaws.com");
    s3_message_sign(&message, &credentials, "us-east-1", MAY_24_2013_S, &arena);
    return strrchr(message.headers[message.header_count - 1].value, '=') + 1;
}

/* The examples of S3's API reference, with its example key. */
static void signs_as_documented(void **state)
{
    struct s3_message get = {"GET", "/test.txt", ""};
    s3_message_add(&get, "range", "bytes=0-9");
    assert_string_equal(signature_of(get),
                        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    struct s3_message put = {"PUT", s3_escape("/test$file.text", "/", &arena), "",
                             BYTES_LIT("Welcome to Amazon S3.")};
    s3_message_add(&put, "x-amz-storage-class", "REDUCED_REDUNDANCY");
    s3_message_add(&put, "date", "Fri, 24 May 2013 00:00:00 GMT");
    assert_string_equal(signature_of(put),
                        "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
    assert_string_equal(signature_of((struct s3_message){"GET", "/", "max-keys=2&prefix=J"}),
                        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

static const char *address_of(const char *place, const char *name, const char *value)
{
    struct s3_settings settings;
    const char *reason;
    clearenv();
    setenv(name, value, 1);
    if (!err_ok(s3_settings_load(place, &arena, &settings, &reason)))
        return "refused";
    return arena_printf(&arena, "%s://%s%s/%s", settings.scheme, settings.host,
                        settings.bucket_path, settings.prefix);
}

static void finds_the_bucket(void **state)
{
    static const char *const rows[][4] = {
        {"s3://b/p/q", "AWS_REGION", "eu-west-1", "https://b.s3.eu-west-1.amazonaws.com/p/q/"},
        {"s3://b.c", "AWS_REGION", "", "https://s3.us-east-1.amazonaws.com/b.c/"},
        {"s3://b", "AWS_DEFAULT_REGION", "cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/"},
        {"s3://b", "AWS_REGION", "eusc-de-east-1", "https://b.s3.eusc-de-east-1.amazonaws.eu/"},
        {"s3://b", "AWS_REGION", "us-gov-west-1", "https://b.s3.us-gov-west-1.amazonaws.com/"},
        {"s3://b", "AWS_REGION", "us-iso-east-1", "https://b.s3.us-iso-east-1.c2s.ic.gov/"},
        {"s3://b", "AWS_REGION", "us-isob-east-1", "https://b.s3.us-isob-east-1.sc2s.sgov.gov/"},
        {"s3://b", "AWS_REGION", "eu-isoe-west-1", "https://b.s3.eu-isoe-west-1.cloud.adc-e.uk/"},
        {"s3://b", "AWS_REGION", "us-isof-south-1", "https://b.s3.us-isof-south-1.csp.hci.ic.gov/"},
        {"s3://b", "AWS_ENDPOINT_URL", "http://[::1]:9000/", "http://[::1]:9000/b/"},
        {"s3://b", "AWS_ENDPOINT_URL_S3", "https://s3.test:443/v1/", "https://s3.test/v1/b/"},
        {"s3://b", "AWS_ENDPOINT_URL", "s3.test:9000", "refused"},
        {"s3://b", "AWS_ENDPOINT_URL", "ftp://s3.test", "refused"},
        {"s3://b", "AWS_ENDPOINT_URL", "https://key:secret@s3.test", "refused"},
        {"s3://key:secret@b", "AWS_REGION", "", "refused"},
        {"s3://b/../c", "AWS_REGION", "", "refused"},
        {"s3://b", "AWS_REGION", "a/b", "refused"},
        {"s3://b", "BACKUP_S3_ADDRESSING", "host", "refused"},
        {"s3://b", "BACKUP_S3_ENCRYPTION", "yes", "refused"},
        {"s3://b", "BACKUP_S3_KMS_KEY", "alias/etcd", "refused"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(address_of(rows[i][0], rows[i][1], rows[i][2]), rows[i][3]);
}

/* This only reads settings. Nothing is sent. */
static void finds_sts(void **state)
{
    static const char *const rows[][3] = {
        {"AWS_REGION", "eu-west-1", "https://sts.eu-west-1.amazonaws.com"},
        {"AWS_REGION", "eusc-de-east-1", "https://sts.eusc-de-east-1.amazonaws.eu"},
        {"AWS_ENDPOINT_URL", "https://s3.test", "https://s3.test"},
        {"AWS_ENDPOINT_URL_S3", "https://s3.test", "refused"},
        {"AWS_ENDPOINT_URL_STS", "ftp://sts.test", "refused"},
        {"AWS_ROLE_ARN", "", "refused"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct s3_settings settings;
        struct s3_identity identity;
        const char *reason;
        clearenv();
        setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "token", 1);
        setenv("AWS_ROLE_ARN", "role", 1);
        setenv(rows[i][0], rows[i][1], 1);
        assert_true(err_ok(s3_settings_load("s3://b", &arena, &settings, &reason)));
        err result = s3_identity_load(&settings, &arena, &identity, &reason);
        assert_string_equal(err_ok(result) ? identity.web.url : "refused", rows[i][2]);
    }
}

static void splits_commands(void **state)
{
    const char *joined = "";
    for (char **word = s3_command_words(" a\\ b  '' --c=\"d \\\"'\" '\\'", &arena); *word; word++)
        joined = arena_printf(&arena, "%s[%s]", joined, *word);
    assert_string_equal(joined, "[a b][][--c=d \"'][\\]");
    assert_null(s3_command_words("a 'b", &arena));
}

static void reads_profiles(void **state)
{
    const struct bytes file = BYTES_LIT(
        "[profile a]\n# region = no\ns3 =\n  addressing_style = path\n"
        "sts =\n  region = nested\n  addressing_style = no\n"
        "[ b ] ; here\n  region = indented\n  token = a=b:c\n");
    assert_string_equal(s3_profile_value(file, "profile a", "s3.addressing_style", &arena), "path");
    assert_null(s3_profile_value(file, "profile a", "region", &arena));
    assert_string_equal(s3_profile_value(file, "b", "region", &arena), "indented");
    assert_string_equal(s3_profile_value(file, "b", "token", &arena), "a=b:c");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(signs_as_documented), cmocka_unit_test(finds_the_bucket),
        cmocka_unit_test(reads_profiles),      cmocka_unit_test(finds_sts),
        cmocka_unit_test(splits_commands),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
