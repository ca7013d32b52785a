#!/bin/bash
# Starts Coracle with the variables of Bitnami's image. It has a link for each of their entry points,
# even for `etcd`, so that a file with its own command cannot bypass ETCD_ROOT_PASSWORD.
set -euo pipefail
bin=/usr/local/bin
data=/bitnami/etcd/data
early_data=/opt/bitnami/etcd/data # the default of their early releases
settings=/opt/bitnami/etcd/conf/etcd.yaml
command_line="$0 $*"

say() { echo "coracle: $*" >&2; }
refuse() { say "cannot start: $* (docs/deploying/docker.md)" && exit 1; }
is_on() { [[ ${1,,} =~ ^(1|true|yes)$ ]]; }
ctl() { env -i $bin/etcdctl --endpoints "unix://$private/socket" "$@" 2>&1; }

# A longer password cannot be stored, and a login checks only its first 72 bytes.
type_password() {
    local LC_ALL=C
    ctl "$@" <<<"${password:0:72}"$'\n'"${password:0:72}"
}

# A test such as -d also fails below a folder that this user cannot search, and a member would then start empty.
# One that has its data elsewhere may always have run beside that folder.
exists() {
    local answer
    answer=$(LC_ALL=C stat -- "$1" 2>&1) && return
    [[ $answer = *": No such file or directory" || $answer = *": Not a directory" ]] && return 1
    answer="user $UID cannot look into ${1%/*}: ${answer##*: }; give it to that user (chown -R), or do not mount it"
    [[ -d $data/member || -d ${ETCD_DATA_DIR:-$data}/member ]] || is_data_dir_chosen || refuse "$answer"
    say "ignoring a folder: $answer"
    return 1
}

has_settings() {
    exists $settings || return
    [[ -f $settings ]] || { say "ignoring $settings, which is no file; check the source of its mount" && return 1; }
    [[ -s $settings ]] || say "$settings is empty, but still overrides all variables, also the data directory"
}

read_files() {
    local LC_ALL=C mark=$'\xef\xbb\xbf' utf16=$'\xff\xfe|\xfe\xff'
    local unseen=$'[[:space:][:cntrl:]]|\xc2\xa0|\xe2\x80\x8b|\xe3\x80\x80'"|$mark"
    local suspect="^($unseen|$utf16)|($unseen)\$|^[\"'].*[\"']\$|"$'[\r\n]'
    for name in ALLOW_NONE_AUTHENTICATION ETCD_{ROOT_PASSWORD,ON_K8S,DISASTER_RECOVERY,START_FROM_SNAPSHOT} \
        ETCD_{NAME,LOG_LEVEL,{LISTEN,ADVERTISE}_CLIENT_URLS,{LISTEN,INITIAL_ADVERTISE}_PEER_URLS} \
        ETCD_{INITIAL_CLUSTER{,_STATE,_TOKEN},{,PEER_}AUTO_TLS,{CERT,KEY,TRUSTED_CA}_FILE,CLIENT_CERT_AUTH}; do
        local file=${name}_FILE value
        [[ ${!file-} ]] || continue
        value=$(cat -- "${!file}") || value=
        # Clients may read the password from the same file, and each byte of the token decides the members' IDs.
        # A member may always have run with a disaster recovery of "yes\r", which counts as off.
        if [[ $name != ETCD_@(ROOT_PASSWORD|INITIAL_CLUSTER_TOKEN|DISASTER_RECOVERY) ]]; then
            [[ ! $value =~ ^($utf16) ]] || refuse "$file names a file in UTF-16; save it as UTF-8"
            [[ ! $value =~ ^($unseen)+ ]] || value=${value#"${BASH_REMATCH[0]}"}
            [[ ! $value =~ ($unseen)+$ ]] || value=${value%"${BASH_REMATCH[0]}"}
        fi
        [[ $value ]] || refuse "$file must name a file that user $UID can read, with a value"
        [[ ! $value =~ $suspect ]] ||
            say "the file of $file has a byte order mark, outer spaces, quotes or a line break; they count as part of the value"
        export "$name=$value"
        unset "$file"
    done
}

# A configuration file overrides the variables, even if it names no data directory.
is_data_dir_chosen() {
    [[ ${ETCD_CONFIG_FILE-} || $command_line =~ \ --?(config-file|data-dir) ]] ||
        [[ -f $settings && $command_line = */@(run.sh|etcd doctor)* ]]
}

find_early_data() {
    [[ ! ${ETCD_DATA_DIR-} ]] || return 0
    # The flag may be another program's, so it excuses only a closed folder.
    [[ -x $early_data ]] || ! is_data_dir_chosen || return 0
    if exists $early_data/member || { [[ -w $early_data ]] && grep -q " $early_data " /proc/mounts; }; then
        export ETCD_DATA_DIR=$early_data
    fi
}

set_defaults() {
    find_early_data
    export ETCD_LISTEN_CLIENT_URLS=${ETCD_LISTEN_CLIENT_URLS:-http://0.0.0.0:2379}
    export ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    # Their early releases use ETCD_DATA_DIR and later ones ignore it, so only the volumes tell what is meant.
    if [[ ${ETCD_DATA_DIR:=$data} = "$data" || $ETCD_DATA_DIR -ef $data ]]; then
        ETCD_DATA_DIR=$data
    elif exists "$ETCD_DATA_DIR/member"; then
        ! exists $data/member || refuse "both $ETCD_DATA_DIR and $data hold a member; move the unused one away"
    elif exists $data/member || grep -qE ' /bitnami(/etcd(/data)?)? ' /proc/mounts ||
        ! mkdir -p -- "$ETCD_DATA_DIR" || [[ ! -w $ETCD_DATA_DIR ]]; then
        say "ignoring ETCD_DATA_DIR, as Bitnami's image does; the data is in $data"
        ETCD_DATA_DIR=$data
    fi
    export ETCD_DATA_DIR
}

check_variables() {
    ! is_on "${ETCD_DISASTER_RECOVERY-}" ||
        refuse "ETCD_DISASTER_RECOVERY would neither save nor restore snapshots; use Coracle's Helm chart, or turn it off"
    for name in "${!ETCD_CFG_@}"; do
        [[ ! ${!name} ]] || refuse "$name is not supported; rename it to ${name/_CFG/}, or put it into $settings"
    done
}

check_start() {
    ! is_on "${ETCD_START_FROM_SNAPSHOT-}" || exists "$ETCD_DATA_DIR/member" ||
        refuse "ETCD_START_FROM_SNAPSHOT restores nothing; first run: etcdutl snapshot restore FILE --data-dir $data"
    [[ ! ${ETCD_INITIAL_CLUSTER-} ]] || ! has_settings || grep -qF -- "$ETCD_INITIAL_CLUSTER" $settings ||
        refuse "ETCD_INITIAL_CLUSTER has no effect beside $settings; set initial-cluster there"
    [[ $password ]] || is_on "${ALLOW_NONE_AUTHENTICATION-}" ||
        refuse "set ETCD_ROOT_PASSWORD, or ALLOW_NONE_AUTHENTICATION=yes to serve anonymous clients"
    # Their later charts leave the state to their script. Two added Pods could bootstrap a second cluster.
    ! is_on "${ETCD_ON_K8S-}" || [[ ${ETCD_INITIAL_CLUSTER-} != *,* || ${ETCD_INITIAL_CLUSTER_STATE-} ]] ||
        exists "$ETCD_DATA_DIR/member" ||
        refuse "this Pod has no data; set ETCD_INITIAL_CLUSTER_STATE to existing or new, or use Coracle's Helm chart"
}

exec_client() { # URLs, and etcdctl's command
    local urls=$1 flags
    shift
    [[ $urls != https* ]] || set -- "$@" --cert="${ETCD_CERT_FILE-}" --key="${ETCD_KEY_FILE-}" --cacert="${ETCD_TRUSTED_CA_FILE-}"
    [[ $urls != https* || ${ETCD_TRUSTED_CA_FILE-} ]] || set -- "$@" --insecure-skip-tls-verify
    [[ ! $password ]] || export ETCDCTL_USER=root ETCDCTL_PASSWORD=$password
    read -ra flags <<<"${ETCD_EXTRA_AUTH_FLAGS-}"
    exec $bin/etcdctl --endpoints "$urls" "$@" "${flags[@]}"
}

# The chart's hook runs before any Pod is replaced. Its ETCD_INITIAL_CLUSTER has the future Pods, with client URLs.
check_upgrade() {
    local pods=${ETCD_INITIAL_CLUSTER:?} wanted members
    check_variables
    ! has_settings || refuse "$settings would override the chart's variables; move its settings to extraEnvVars"
    [[ ! $password ]] || check_password
    sleep "${ETCD_PREUPGRADE_START_DELAY:-0}"
    pods=${pods//,/$'\n'}
    wanted=$(cut -d = -f 1 <<<"$pods" | sort | paste -sd ,)
    members=$(exec_client "$(cut -d = -f 2- <<<"$pods" | paste -sd ,)" member list -w simple |
        awk -F ', ' '{print $3}' | sort | paste -sd ,) || refuse "the members cannot be listed; see above"
    [[ $members = "$wanted" ]] ||
        refuse "the cluster has the members $members, but replicaCount asks for $wanted; to scale, use Coracle's Helm chart"
}

check_password() { # the member's flags
    local remedy="or replace the password by ALLOW_NONE_AUTHENTICATION=yes and run \`etcdctl auth enable\` yourself"
    [[ $password != *[$'\r\n']* ]] || refuse "ETCD_ROOT_PASSWORD has a line break; remove that"
    [[ $password != @($'\xef\xbb\xbf'*|[[:blank:]]*|*[[:blank:]]) ]] ||
        say "root's password has a byte order mark or an outer blank; a login must include it"
    [[ ! ${ETCD_CONFIG_FILE-} && ! " $*" =~ \ --?config-file ]] ||
        refuse "ETCD_ROOT_PASSWORD cannot protect a member that has a configuration file; use variables, $remedy"
    [[ ${ETCD_ENABLE_V2-} != [1tT]* && ! " $* " =~ \ --?enable-v2(\ |=[1tT]) ]] ||
        refuse "ETCD_ROOT_PASSWORD cannot protect the v2 API; remove ETCD_ENABLE_V2 or --enable-v2, $remedy"
    export ETCD_ENABLE_V2=false # data of etcd 3.3 would turn it on
}

# Runs the member without its client ports until it refuses an anonymous read. Each start asks anew, and
# each step can be repeated, so neither a kill nor another member that does the same can leave it open.
enable_authentication() { # the member's flags
    private=$(mktemp -d -p /dev/shm)
    trap 'kill ${!-} || :; wait; rm -r "$private"; exit 0' TERM INT
    (
        unset ETCD_{LISTEN_{CLIENT,CLIENT_HTTP,METRICS}_URLS,LOG_LEVEL,STRICT_GUARDS,{CERT,KEY,TRUSTED_CA}_FILE} "${!ETCD_CLIENT_@}"
        # Scripts wait for the line "ready to serve client requests", which has the level info.
        # The flags that guard the client ports are void here. The real start checks them.
        ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://localhost:2379} \
            exec $bin/etcd "$@" --listen-client-urls="unix://$private/socket" --listen-client-http-urls= \
            --listen-metrics-urls= --client-cert-auth=false --strict-guards=false --log-level=warn
    ) &
    say "the client ports stay closed until authentication is on; a first start needs a quorum for that"
    until answer=$(ctl get x --consistency=s --command-timeout=2s); [[ $answer = *"user name is empty"* ]]; do
        kill -0 $! 2>/dev/null || refuse "the member has exited; see above"
        [[ $answer != *Error:* ]] || { sleep 0.2 && continue; }
        answer=$({ type_password user add root || type_password user passwd root; } && ctl auth enable) ||
            { say "enabling authentication: ${answer##*$'\n'}; looking again" && sleep 1; }
        if [[ $answer = *"invalid UTF-8"* ]]; then
            kill $!
            wait
            refuse "ETCD_ROOT_PASSWORD must be text in UTF-8, of at most 72 bytes"
        fi
    done
    kill $!
    wait
    trap 'exit 0' TERM INT
    rm -r "$private"
}

read_files
password=${ETCD_ROOT_PASSWORD-}
case ${0##*/} in
entrypoint.sh)
    set_defaults
    exec "$@"
    ;;
run.sh)
    set_defaults
    check_variables
    check_start
    ! has_settings || set -- --config-file $settings "$@"
    ;;
healthcheck.sh)
    url=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    exec_client "${url%%,*}" endpoint health "$@"
    ;;
preupgrade.sh)
    check_upgrade
    exit
    ;;
prestop.sh) # theirs removes the member, which nothing here would add again
    exit
    ;;
etcd)
    find_early_data
    # `docker exec` skips the entry point. A member that has skipped it too has etcd's default directory.
    if [[ ${1-} = doctor && ! -d ${ETCD_NAME:-default}.etcd ]]; then
        set_defaults
        ! has_settings || export ETCD_CONFIG_FILE=$settings
    fi
    ;;
esac
unset ETCD_ROOT_PASSWORD
if [[ $password && ! ${1-} =~ ^([a-z].*|--?(h|help|version))$ ]]; then
    check_password "$@"
    enable_authentication "$@"
fi
exec -a etcd $bin/etcd "$@"
