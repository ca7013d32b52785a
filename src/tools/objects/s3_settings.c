/* Choices, with their reasons:
 *  - A profile's stored key comes before a web identity. Kubernetes may add the variables of a
 *    web identity to a pod that has always used a key.
 *  - The instance metadata service is not asked, and no redirect is followed. Requests and keys
 *    go only to a host that the settings name.
 *  - An identity that we cannot take, such as a profile's role_arn, stops no source that we can.
 *    Amazon's tools would take it or refuse, but such setups make backups today. */
#include "objects/s3_settings.h"

#include "base/array.h"
#include "base/space.h"
#include "base/url.h"
#include "io/text_file.h"
#include "objects/objects_internal.h"
#include "objects/secret_file.h"
#include "objects/transport.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#define LOWER_OR_DIGIT "abcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_BYTES     LOWER_OR_DIGIT "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"
#define ECS_AGENT      "169.254.170.2"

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

/* Amazon's tools take a key in any case, so people paste the variables' names into a profile. */
static bool is_same_key(struct bytes a, struct bytes b)
{
    return a.len == b.len && strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

/* The name in "[profile NAME]" may stand in quotes, and after several blanks. */
static bool begins_section(struct bytes line, const char *section)
{
    if (!bytes_has_prefix(line, BYTES_LIT("[")))
        return false;
    line = bytes_skip(line, 1);
    struct bytes name = space_trim(secret_file_take_until(&line, ']'));
    for (; name.len; name = bytes_skip(name, 1))
        if (isblank(name.data[0]) && *section == ' ') {
            section++;
            while (name.len > 1 && isblank(name.data[1]))
                name = bytes_skip(name, 1);
        } else if (*section && name.data[0] == (uint8_t)*section) {
            section++;
        } else if (name.data[0] != '"' && name.data[0] != '\'') {
            return false;
        }
    return !*section;
}

/* "KEY = VALUE" or "KEY: VALUE". Leaves the value in the line. */
static struct bytes take_key(struct bytes *line)
{
    const uint8_t *colon = memchr(line->data, ':', line->len);
    bool is_first = colon && !memchr(line->data, '=', (size_t)(colon - line->data));
    return space_trim(secret_file_take_until(line, is_first ? ':' : '='));
}

static bool has_section(struct bytes file, const char *section)
{
    while (file.len)
        if (begins_section(space_trim(secret_file_take_until(&file, '\n')), section))
            return true;
    return false;
}

const char *s3_profile_value(struct bytes file, const char *section, const char *key,
                             struct arena *arena)
{
    struct bytes wanted = bytes_str(key), found = BYTES_NONE;
    bool wants_nested = bytes_has_prefix(wanted, BYTES_LIT("s3."));
    bool is_in_section = false, is_below_s3 = false, is_in_group = false;
    wanted = bytes_skip(wanted, wants_nested ? 3 : 0);
    while (file.len) {
        struct bytes raw = secret_file_take_until(&file, '\n'), line = space_trim(raw);
        if (!line.len || line.data[0] == '#' || line.data[0] == ';')
            continue;
        if (line.data[0] == '[') {
            is_in_section = begins_section(line, section);
            is_in_group = false;
            continue;
        }
        bool is_nested = is_in_group && isspace(raw.data[0]);
        struct bytes name = take_key(&line), value = space_trim(line);
        if (!is_nested) {
            is_in_group = value.len == 0;
            is_below_s3 = bytes_equal(name, BYTES_LIT("s3"));
        }
        if (is_in_section && is_same_key(name, wanted) &&
            (wants_nested ? is_nested && is_below_s3 : !is_nested))
            found = value;
    }
    return found.len ? arena_copy_str(arena, found) : NULL;
}

/* A file may be missing. A service may also be locked out of a home folder that it never meant. */
static err read_file(const char *path_variable, const char *name, struct arena *arena,
                     struct bytes *ret_text, const char **ret_reason)
{
    const char *named = variable(path_variable), *home = variable("HOME");
    if (!named && !home)
        return OK;
    const char *path = named ? named : arena_printf(arena, "%s/.aws/%s", home, name);
    err result = io_text_read(path, arena, ret_text);
    if (err_ok(result) || err_is(result, ERR_NOT_FOUND) || (!named && err_is(result, ERR_ACCESS)))
        return OK;
    return refuse(arena_printf(arena, "cannot read %s: %s", path, err_text(result)), ret_reason);
}

static bool is_mistyped(const struct profile *self)
{
    return (self->credentials.len || self->config.len) && strcmp(self->name, "default") != 0 &&
           !has_section(self->credentials, self->name) &&
           !has_section(self->config, arena_printf(self->arena, "profile %s", self->name));
}

/* Without its profile, a backup would go to another server, or as somebody else. */
static err profile_load(struct profile *self, struct arena *arena, const char **ret_reason)
{
    const char *name = either(variable("AWS_PROFILE"), variable("AWS_DEFAULT_PROFILE"));
    *self = (struct profile){.arena = arena, .name = either(name, "default")};
    TRY(read_file("AWS_SHARED_CREDENTIALS_FILE", "credentials", arena, &self->credentials,
                  ret_reason));
    TRY(read_file("AWS_CONFIG_FILE", "config", arena, &self->config, ret_reason));
    return is_mistyped(self)
               ? refuse(arena_printf(arena, "the profile '%s' does not exist", name), ret_reason)
               : OK;
}

/* Where a profile's settings may stand, in the order in which they count. */
enum section { IN_CREDENTIALS, IN_CONFIG, IN_CONFIG_AS_DEFAULT, SECTIONS };

static const char *section_get(const struct profile *self, enum section section, const char *key)
{
    struct arena *arena = self->arena;
    if (section == IN_CREDENTIALS)
        return s3_profile_value(self->credentials, self->name, key, arena);
    if (section == IN_CONFIG)
        return s3_profile_value(self->config, arena_printf(arena, "profile %s", self->name), key,
                                arena);
    return strcmp(self->name, "default") == 0
               ? s3_profile_value(self->config, "default", key, arena)
               : NULL;
}

static const char *profile_get(const struct profile *self, const char *key)
{
    const char *value = NULL;
    for (enum section section = IN_CREDENTIALS; section < SECTIONS && !value; section++)
        value = section_get(self, section, key);
    return value;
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

static const char *amazon_endpoint(const char *service, const char *region, struct arena *arena)
{
    static const struct {
        const char *prefix, *domain;
    } partitions[] = {
        {"cn-", "amazonaws.com.cn"},    {"eusc-", "amazonaws.eu"},
        {"us-iso-", "c2s.ic.gov"},      {"us-isob-", "sc2s.sgov.gov"},
        {"eu-isoe-", "cloud.adc-e.uk"}, {"us-isof-", "csp.hci.ic.gov"},
        {"", "amazonaws.com"},
    };
    size_t i = 0;
    while (!bytes_has_prefix(bytes_str(region), bytes_str(partitions[i].prefix)))
        i++;
    return arena_printf(arena, "https://%s.%s.%s", service, region, partitions[i].domain);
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
    transport_start();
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
    if (!read_endpoint(self, either(custom, amazon_endpoint("s3", self->region, arena)), arena))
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
    const char *bucket = arena_copy_str(arena, secret_file_take_until(&rest, '/'));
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

/* ── Who asks ── */

bool s3_credentials_are_valid(const struct s3_credentials *self)
{
    return self->key_id && *self->key_id && self->secret && *self->secret &&
           fits_header(self->key_id) && fits_header(self->token) && !strpbrk(self->secret, "\r\n");
}

/* A token belongs to one secret, so it must come from the same section. */
static struct s3_credentials stored_in_profile(const struct profile *profile)
{
    const char *key_id = profile_get(profile, "aws_access_key_id");
    for (enum section section = IN_CREDENTIALS; key_id && section < SECTIONS; section++) {
        const char *secret = section_get(profile, section, "aws_secret_access_key");
        if (secret)
            return (struct s3_credentials){key_id, secret,
                                           section_get(profile, section, "aws_session_token")};
    }
    return (struct s3_credentials){0};
}

static err find_sts(struct s3_web_identity *self, const struct profile *profile, const char *region,
                    const char **ret_reason)
{
    self->url = either(either(variable("AWS_ENDPOINT_URL_STS"), variable("AWS_ENDPOINT_URL")),
                       profile_get(profile, "endpoint_url"));
    /* A token that is meant for another provider must not go to Amazon. */
    if (!self->url && custom_endpoint(profile))
        return refuse("S3 has an endpoint of its own, so set AWS_ENDPOINT_URL_STS too", ret_reason);
    if (!self->url && !self->role)
        return refuse("a web identity needs AWS_ROLE_ARN, or role_arn in its profile", ret_reason);
    self->url = either(self->url, amazon_endpoint("sts", region, profile->arena));
    if (!read_endpoint(&(struct s3_settings){0}, self->url, profile->arena))
        return refuse("the endpoint of STS must be http://HOST[:PORT] or https://HOST[:PORT]",
                      ret_reason);
    return OK;
}

/* As in Amazon's SDKs, secrets travel without TLS only within this host. */
static bool is_local_agent(const char *host_and_port, struct arena *arena)
{
    static const char *const agents[] = {"localhost", "::1", ECS_AGENT, "169.254.170.23",
                                         "fd00:ec2::23"};
    struct bytes name, port;
    if (!url_split_host_port(bytes_str(host_and_port), &name, &port))
        return false;
    const char *host = arena_copy_str(arena, name);
    uint8_t address[4];
    for (size_t i = 0; i < COUNT(agents); i++)
        if (strcasecmp(host, agents[i]) == 0)
            return true;
    return inet_pton(AF_INET, host, address) == 1 && address[0] == IN_LOOPBACKNET;
}

/* Leaves no URL if neither variable is set. */
static err find_container(struct s3_container *self, struct arena *arena, const char **ret_reason)
{
    const char *path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (path && *path != '/')
        return refuse("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash", ret_reason);
    *self = (struct s3_container){path ? arena_printf(arena, "http://" ECS_AGENT "%s", path)
                                       : variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"),
                                  variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
                                  variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")};
    if (!self->url)
        return OK;
    struct s3_settings agent;
    const char *without_query = arena_copy_str(arena, bytes_of(self->url, strcspn(self->url, "?")));
    if (!read_endpoint(&agent, without_query, arena) ||
        (strcmp(agent.scheme, "https") != 0 && !is_local_agent(agent.host, arena)))
        return refuse(
            "AWS_CONTAINER_CREDENTIALS_FULL_URI must be an https URL, or an http URL of "
            "loopback or of the agent of EKS or ECS",
            ret_reason);
    return OK;
}

static err find_issuer(struct s3_identity *self, const struct profile *profile, const char *region,
                       const char **ret_reason)
{
    self->web =
        (struct s3_web_identity){variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN"),
                                 variable("AWS_ROLE_SESSION_NAME")};
    if (!self->web.token_file)
        self->web = (struct s3_web_identity){profile_get(profile, "web_identity_token_file"),
                                             profile_get(profile, "role_arn"),
                                             profile_get(profile, "role_session_name")};
    self->web.session_name = either(self->web.session_name, "etcd-backup");
    if (self->web.token_file)
        return find_sts(&self->web, profile, region, ret_reason);
    self->process = profile_get(profile, "credential_process");
    if (self->process)
        return OK;
    TRY(find_container(&self->container, profile->arena, ret_reason));
    if (self->container.url)
        return OK;
    return refuse(
        arena_printf(profile->arena,
                     "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them "
                     "into the profile '%s'; or use credential_process, a web identity or a "
                     "container's role. Nothing else is read, such as SSO or source_profile",
                     profile->name),
        ret_reason);
}

err s3_identity_load(const struct s3_settings *settings, struct arena *arena,
                     struct s3_identity *ret_identity, const char **ret_reason)
{
    struct s3_identity self = {.stored = {variable("AWS_ACCESS_KEY_ID"),
                                          variable("AWS_SECRET_ACCESS_KEY"),
                                          variable("AWS_SESSION_TOKEN")}};
    if (!self.stored.key_id != !self.stored.secret)
        return refuse("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", ret_reason);
    if (!self.stored.key_id) {
        struct profile profile;
        TRY(profile_load(&profile, arena, ret_reason));
        self.stored = stored_in_profile(&profile);
        if (!self.stored.key_id)
            TRY(find_issuer(&self, &profile, settings->region, ret_reason));
    }
    if (self.stored.key_id && !s3_credentials_are_valid(&self.stored))
        return refuse("the credentials hold a space or a line break", ret_reason);
    *ret_identity = self;
    return OK;
}
