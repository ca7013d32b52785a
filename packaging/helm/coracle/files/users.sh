# shellcheck shell=sh
# templates/jobs.yaml appends the calls. Each can be repeated, also by two Jobs at once.

# etcdctl takes only one word from a file, and bcrypt takes 72 bytes.
check_password() {
    [ "$(wc -w <"/etc/etcd/passwords/$1")" = 1 ] || (fail "the password of $1 is missing, is empty or has a blank") || return
    [ "$(tr -d '[:space:]' <"/etc/etcd/passwords/$1" | wc -c)" -le 72 ] || can_log_in "$1" 2>/dev/null ||
        (fail "the password of $1 is longer than 72 bytes")
}

# The empty role helm:USER says that the chart has created the user. It lies in the cluster, so it needs no `lookup`,
# and a backup holds it too. It comes first and goes last, because the Job may be killed between the two.
mark_new_user() {
    [ "$1" = root ] || ! etcdctl user get "$1" 2>&1 | grep -q 'user name not found' || add role "helm:$1"
}

delete_unlisted_users() { # the names that stay
    etcdctl role list >/tmp/roles
    etcdctl user list >/tmp/users
    sed -n 's/^helm://p' /tmp/roles >/tmp/names
    while read -r name; do
        ! is_among "$name" "root $1" || continue
        ! grep -qxF -- "$name" /tmp/users || etcdctl user delete -- "$name"
        etcdctl role delete "helm:$name"
    done </tmp/names
}

add_user_with_password() {
    check_password "$1" && add user "$1" --interactive=false <"/etc/etcd/passwords/$1"
}

can_log_in() {
    ETCDCTL_USER=$1 ETCDCTL_PASSWORD=$(cat "/etc/etcd/passwords/$1" || echo none) etcdctl user get "$1" >/dev/null
}

has_no_password() { can_log_in "$1" 2>&1 | grep -q 'no password user'; }

is_among() { # a word, words
    echo "$2" | tr ' ' '\n' | grep -qxF -- "$1"
}

# A user without a password can get one only by being added anew. The values must then hold all of
# that user, because the Job may be killed after the deletion.
check_renewal() { # a user, the roles in the values
    [ "$1" != root ] || (fail "root was added without a password, and cannot get one: give another user the role root") || return
    roles=$(etcdctl user get "$1") || return
    for role in ${roles#*Roles:}; do
        [ -n "${PRUNE:-}" ] || is_among "$role" "$2" ||
            (fail "to get a first password, $1 is added anew, and would lose the role $role: list it in the values, or revoke it") || return
    done
}

# Setting the same password again would end the user's tokens.
update_password() { # a user, the roles in the values
    check_password "$1" || return
    can_log_in "$1" 2>/dev/null && return
    if has_no_password "$1"; then
        check_renewal "$@" && etcdctl user delete "$1" && add_user_with_password "$1" || return
        for role in $2; do etcdctl user grant-role "$1" "$role" || return; done
    else
        etcdctl user passwd "$1" --interactive=false <"/etc/etcd/passwords/$1"
    fi
    can_log_in "$1"
}

# Only a password that earlier values have set.
withdraw_password() {
    ! is_among "$1" "${HAD_PASSWORDS:-}" || scramble_password "$1"
}

# Under `helm template`, the restoring Pod has not known these users (WITHDRAWN).
withdraw_restored_password() { # a user, and a word if any values have given it a password
    [ -n "$2" ] && [ -z "${RESTORE_IS_DONE:-}" ] || return 0
    has_no_password "$1" || scramble_password "$1"
}

# For the preflight, which judges a Secret only if the change itself cannot bring or update it.
try_password() { # a user, the roles in the values
    [ -z "$SECRETS_ARE_FINAL" ] || check_password "$1"
    ! has_no_password "$1" || check_renewal "$@"
}

try_unlisted_role() {
    { [ -z "${PRUNE:-}" ] && etcdctl role get "$1" >/dev/null; } || fail "a user has the role $1, which auth.roles must define"
}

# Without certificates, the Pods log in with this password, so no Job can change it.
try_root_login() {
    [ -z "$SECRETS_ARE_FINAL" ] || list_members || ! last_error | grep -q 'authentication failed' ||
        fail "root has another password than the values name: first run 'etcdctl user passwd root'"
}

prune() { # user or role, the names that stay
    etcdctl "$1" list >/tmp/names
    while read -r name; do
        case $1/$name in role/helm:*) continue ;; esac
        is_among "$name" "root $2" || etcdctl "$1" delete -- "$name"
    done </tmp/names
}

prune_roles_of() { # a user, the roles that stay
    roles=$(etcdctl user get "$1")
    for role in ${roles#*Roles:}; do
        [ "$1/$role" = root/root ] || is_among "$role" "$2" || etcdctl user revoke-role "$1" "$role"
    done
}

prune_prefixes_of() { # a role, the prefixes that stay in base64
    etcdctl role get "$1" -w json >/tmp/role
    grep -o '"key":"[^"]*' /tmp/role | cut -d '"' -f 4 | while read -r key; do
        is_among "$key" "$2" || etcdctl role revoke-permission --prefix -- "$1" "$(echo "$key" | base64 -d | tr -d '\0')"
    done
}
