#include "server/auth_settings.h"

#include "base/log.h"
#include "credentials/password_pool.h"
#include "datadir/store_settings.h"

err auth_settings_open(struct auth_settings *self, const struct config *config, struct arena *arena,
                       const char **ret_reason)
{
    AUTO(buf_done) struct buf why = {0};
    struct token_options options;
    err e = token_options_parse(config->auth_token, &why, &options);
    if (err_ok(e) && options.kind == TOKEN_KIND_JWT)
        e = jwt_new(&options, &why, &self->jwt);
    if (e.code) {
        *ret_reason = arena_copy_str(arena, buf_bytes(&why));
        return e;
    }
    if (options.unknown.len)
        LOGW("ignoring an unknown option of --auth-token",
             LOG_STR("option", arena_copy_str(arena, options.unknown)), LOG_PROBLEM("notice"));
    if (store_settings_bcrypt_cost(config) != config->bcrypt_cost)
        LOGW("--bcrypt-cost must be from 4 to 31; using the default",
             LOG_UINT("given-cost", config->bcrypt_cost),
             LOG_UINT("default-cost", PASSWORD_COST_DEFAULT), LOG_PROBLEM("notice"));
    self->root_password_reason = config->root_password_reason;
    self->is_strict = config->strict_guards;
    self->identity =
        (struct identity_config){.token_kind = options.kind,
                                 .jwt = self->jwt,
                                 .passwords = password_pool_new(0, PASSWORD_POOL_JOBS_DEFAULT),
                                 .bcrypt_cost = store_settings_bcrypt_cost(config),
                                 .certificates = config->client_cert_auth,
                                 .serves_v2 = config->enable_v2,
                                 .v2_is_unset = !config->is_set[CONFIG_enable_v2]};
    return OK;
}

void auth_settings_close(struct auth_settings *self)
{
    password_pool_free(self->identity.passwords);
    jwt_free(self->jwt);
}

const char *auth_settings_check_view(struct auth_settings *self, const struct replica_view *view)
{
    if (!self->root_password_reason || !(view->has_caught_up || view->is_stranded))
        return NULL;
    const char *reason = TAKE(self->root_password_reason);
    if (view->auth.enabled)
        return NULL;
    if (self->is_strict)
        return reason;
    LOGE(IDLE_GUARD_MESSAGE, LOG_STR("error", reason), LOG_PROBLEM("security-setting"));
    return NULL;
}

void auth_settings_note_view(struct auth_settings *self, const struct replica_view *view)
{
    if (view->auth.enabled != self->said_enabled)
        LOGI(view->auth.enabled ? "enabled authentication" : "disabled authentication");
    if (view->auth_standing.differs && !self->said_differs)
        LOGW(
            "another member has applied more changes of users and roles than this one, so they may "
            "disagree about writes: see docs/reference/mixed-clusters.md",
            LOG_UINT("auth-revision", view->auth.revision),
            LOG_BOOL("serves-clients", !view->auth_standing.serves_nobody),
            LOG_PROBLEM("users-differ"));
    if (view->auth_standing.refuses_writes && !self->said_refuses)
        LOGE(
            "refusing writes, because other members have a higher auth revision and would drop "
            "them; save a snapshot of this member, and replace it while a correct Coracle "
            "member leads: see docs/reference/mixed-clusters.md",
            LOG_UINT("auth-revision", view->auth.revision), LOG_PROBLEM("users-differ"));
    if (view->auth.disputed_index && !self->said_disputed)
        LOGW(
            "refused an entry that older releases of etcd apply; if this cluster has or had such a "
            "member, their data differ: see docs/reference/mixed-clusters.md",
            LOG_UINT("entry-index", view->auth.disputed_index), LOG_PROBLEM("users-differ"));
    self->said_disputed = view->auth.disputed_index != 0;
    self->said_refuses = view->auth_standing.refuses_writes;
    self->said_enabled = view->auth.enabled;
    self->said_differs = view->auth_standing.differs;
}
