#include "objects/s3_settings.h"

#include "io/file.h"
#include "objects/objects_internal.h"

#include <ctype.h>
#include <curl/curl.h>
#include <stdlib.h>

#define FILE_BYTES_MAX (1 << 20)
#define LOWER_OR_DIGIT "abcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_BYTES     LOWER_OR_DIGIT "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"

struct profile {
    struct arena *arena;
    const char *name;
    struct bytes credentials;
    struct bytes config;
};

static err refuse(const char *reason, const char **ret_reason)
{
    *ret_reason = reason;
    return ERR_USAGE;
}

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

static const char *either(const char *first, const char *second)
{
    return first ? first : second;
}

static bool has_only(const char *text, const char *allowed)
{
    return *text && text[strspn(text, allowed)] == '\0';
}

/* A line break in a value would end the header that carries it. */
static bool fits_header(const char *value)
{
    for (; value && *value; value++)
        if (!isgraph((unsigned char)*value))
            return false;
    return true;
}

/* ── The two files ── */

static struct bytes trim(struct bytes text)
{
    while (text.len && isspace(text.data[0]))
        text = bytes_skip(text, 1);
    while (text.len && isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

/* Takes the text before a separator, and the separator if there is one. */
static struct bytes take_until(struct bytes *text, char separator)
{
    const uint8_t *end = text->len ? memchr(text->data, separator, text->len) : NULL;
    struct bytes taken = bytes_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = bytes_skip(*text, taken.len + (end != NULL));
    return taken;
}

const char *s3_profile_value(struct bytes file, const char *section, const char *key,
                             struct arena *arena)
{
    struct bytes wanted = bytes_str(key), found = BYTES_NONE;
    bool wants_nested = bytes_has_prefix(wanted, BYTES_LIT("s3."));
    bool is_in_section = false, is_below_s3 = false, is_in_group = false;
    wanted = bytes_skip(wanted, wants_nested ? 3 : 0);
    while (file.len) {
        struct bytes raw = take_until(&file, '\n'), line = trim(raw);
        if (!line.len || line.data[0] == '#' || line.data[0] == ';')
            continue;
        if (line.data[0] == '[') {
            line = bytes_skip(line, 1);
            is_in_section = bytes_equal(trim(take_until(&line, ']')), bytes_str(section));
            is_in_group = false;
            continue;
        }
        bool is_nested = is_in_group && isspace(raw.data[0]);
        struct bytes name = trim(take_until(&line, '=')), value = trim(line);
        if (!is_nested) {
            is_in_group = value.len == 0;
            is_below_s3 = bytes_equal(name, BYTES_LIT("s3"));
        }
        if (is_in_section && bytes_equal(name, wanted) &&
            (wants_nested ? is_nested && is_below_s3 : !is_nested))
            found = value;
    }
    return found.len ? arena_copy_str(arena, found) : NULL;
}

static err read_whole(const char *path, struct arena *arena, struct bytes *ret_text)
{
    int file;
    TRY(io_open(&io_fs_real, IO_CWD, path, IO_READ | IO_FOLLOW, 0, &file));
    struct io_stat status;
    err result = io_stat(&io_fs_real, file, &status);
    if (err_ok(result) && status.size_bytes > FILE_BYTES_MAX)
        result = ERR_LIMIT;
    if (err_ok(result)) {
        uint8_t *text = arena_alloc_bytes(arena, status.size_bytes + 1);
        ret_text->data = text;
        result = io_read(&io_fs_real, file, text, status.size_bytes, 0, &ret_text->len);
    }
    io_close(&io_fs_real, file);
    return result;
}

/* A file may be missing. A service may also be locked out of a home folder that it never meant. */
static err read_file(const char *path_variable, const char *name, struct arena *arena,
                     struct bytes *ret_text, const char **ret_reason)
{
    const char *named = variable(path_variable), *home = variable("HOME");
    if (!named && !home)
        return OK;
    const char *path = named ? named : arena_printf(arena, "%s/.aws/%s", home, name);
    err result = read_whole(path, arena, ret_text);
    if (err_ok(result) || err_is(result, ERR_NOT_FOUND) || (!named && err_is(result, ERR_ACCESS)))
        return OK;
    return refuse(arena_printf(arena, "cannot read %s: %s", path, err_text(result)), ret_reason);
}

static err profile_load(struct profile *self, struct arena *arena, const char **ret_reason)
{
    *self = (struct profile){.arena = arena, .name = either(variable("AWS_PROFILE"), "default")};
    TRY(read_file("AWS_SHARED_CREDENTIALS_FILE", "credentials", arena, &self->credentials,
                  ret_reason));
    return read_file("AWS_CONFIG_FILE", "config", arena, &self->config, ret_reason);
}

static const char *profile_get(const struct profile *self, const char *key)
{
    struct arena *arena = self->arena;
    const char *value = s3_profile_value(self->credentials, self->name, key, arena);
    if (!value)
        value = s3_profile_value(self->config, arena_printf(arena, "profile %s", self->name), key,
                                 arena);
    if (!value && strcmp(self->name, "default") == 0)
        value = s3_profile_value(self->config, "default", key, arena);
    return value;
}

err s3_credentials_load(struct arena *arena, struct s3_credentials *ret_credentials,
                        const char **ret_reason)
{
    struct s3_credentials found = {variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                                   variable("AWS_SESSION_TOKEN")};
    if (!found.key_id != !found.secret)
        return refuse("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", ret_reason);
    if (!found.key_id) {
        struct profile profile;
        TRY(profile_load(&profile, arena, ret_reason));
        found = (struct s3_credentials){profile_get(&profile, "aws_access_key_id"),
                                        profile_get(&profile, "aws_secret_access_key"),
                                        profile_get(&profile, "aws_session_token")};
        if (!found.key_id || !found.secret)
            return refuse(arena_printf(arena,
                                       "no credentials: set AWS_ACCESS_KEY_ID and "
                                       "AWS_SECRET_ACCESS_KEY, or put them into the profile '%s'",
                                       profile.name),
                          ret_reason);
    }
    if (!fits_header(found.key_id) || !fits_header(found.token) || strpbrk(found.secret, "\r\n"))
        return refuse("the credentials hold a space or a line break", ret_reason);
    *ret_credentials = found;
    return OK;
}

/* ── The bucket's address ── */

static const char *custom_endpoint(const struct profile *profile)
{
    const char *url = either(variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"));
    const char *services = profile_get(profile, "services");
    if (!url && services)
        url =
            s3_profile_value(profile->config, arena_printf(profile->arena, "services %s", services),
                             "s3.endpoint_url", profile->arena);
    return either(url, profile_get(profile, "endpoint_url"));
}

static const char *url_part(CURLU *url, CURLUPart part, struct arena *arena)
{
    char *text = NULL;
    if (curl_url_get(url, part, &text, CURLU_NO_DEFAULT_PORT) != CURLUE_OK)
        return NULL;
    const char *copy = arena_copy_str(arena, bytes_str(text));
    curl_free(text);
    return copy;
}

static bool read_endpoint(struct s3_settings *self, const char *text, struct arena *arena)
{
    CURLU *url = curl_url();
    bool is_good = url && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK &&
                   !url_part(url, CURLUPART_USER, arena) && !url_part(url, CURLUPART_QUERY, arena);
    if (is_good) {
        const char *host = url_part(url, CURLUPART_HOST, arena);
        const char *port = url_part(url, CURLUPART_PORT, arena);
        struct bytes path = bytes_str(either(url_part(url, CURLUPART_PATH, arena), ""));
        while (path.len && path.data[path.len - 1] == '/')
            path.len--;
        self->scheme = either(url_part(url, CURLUPART_SCHEME, arena), "");
        self->host = port && host ? arena_printf(arena, "%s:%s", host, port) : host;
        self->bucket_path = arena_copy_str(arena, path);
        is_good = host && (strcmp(self->scheme, "http") == 0 || strcmp(self->scheme, "https") == 0);
    }
    curl_url_cleanup(url);
    return is_good;
}

static err find_bucket(struct s3_settings *self, const char *bucket, const struct profile *profile,
                       const char **ret_reason)
{
    struct arena *arena = profile->arena;
    const char *custom = custom_endpoint(profile);
    const char *country = bytes_has_prefix(bytes_str(self->region), BYTES_LIT("cn-")) ? ".cn" : "";
    const char *amazon =
        arena_printf(arena, "https://s3.%s.amazonaws.com%s", self->region, country);
    if (!read_endpoint(self, either(custom, amazon), arena))
        return refuse("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]", ret_reason);

    const char *style = either(variable("BACKUP_S3_ADDRESSING"),
                               either(profile_get(profile, "s3.addressing_style"), "auto"));
    /* A wildcard certificate does not cover a bucket with a dot in its name. */
    if (strcmp(style, "auto") == 0)
        style = !custom && has_only(bucket, LOWER_OR_DIGIT "-") ? "virtual" : "path";
    if (strcmp(style, "virtual") == 0)
        self->host = arena_printf(arena, "%s.%s", bucket, self->host);
    else if (strcmp(style, "path") == 0)
        self->bucket_path = arena_printf(arena, "%s/%s", self->bucket_path, bucket);
    else
        return refuse("the style of addressing must be auto, path or virtual", ret_reason);
    return OK;
}

err s3_settings_load(const char *place, struct arena *arena, struct s3_settings *ret_settings,
                     const char **ret_reason)
{
    struct bytes rest = bytes_skip(bytes_str(place), strlen("s3://"));
    const char *bucket = arena_copy_str(arena, take_until(&rest, '/'));
    const char *path = arena_copy_str(arena, rest);
    if (!has_only(bucket, NAME_BYTES) || *bucket == '.' || (*path && !objects_name_is_valid(path)))
        return refuse("expected s3://BUCKET/PATH", ret_reason);
    struct profile profile;
    TRY(profile_load(&profile, arena, ret_reason));
    struct s3_settings self = {
        .prefix = *path ? arena_printf(arena, "%s/", path) : "",
        .region = either(either(variable("AWS_REGION"), variable("AWS_DEFAULT_REGION")),
                         either(profile_get(&profile, "region"), "us-east-1")),
        .ca_bundle = either(variable("AWS_CA_BUNDLE"), profile_get(&profile, "ca_bundle")),
        .encryption = variable("BACKUP_S3_ENCRYPTION"),
        .kms_key = variable("BACKUP_S3_KMS_KEY"),
    };
    if (!has_only(self.region, NAME_BYTES))
        return refuse("the region is no name such as eu-central-1", ret_reason);
    bool uses_kms = self.encryption && (strcmp(self.encryption, "aws:kms") == 0 ||
                                        strcmp(self.encryption, "aws:kms:dsse") == 0);
    if (self.encryption && !uses_kms && strcmp(self.encryption, "AES256") != 0)
        return refuse("BACKUP_S3_ENCRYPTION must be AES256, aws:kms or aws:kms:dsse", ret_reason);
    if (self.kms_key && (!uses_kms || !fits_header(self.kms_key)))
        return refuse("BACKUP_S3_KMS_KEY must be a key's ID, beside BACKUP_S3_ENCRYPTION=aws:kms",
                      ret_reason);
    TRY(find_bucket(&self, bucket, &profile, ret_reason));
    *ret_settings = self;
    return OK;
}
