#!/bin/bash
# Starts Coracle with the variables of Bitnami's image. It has a link for each of their entry points,
# even for `etcd`, so that a file with its own command cannot bypass ETCD_ROOT_PASSWORD.
set -euo pipefail
bin=/usr/local/bin
data=/bitnami/etcd/data
early_data=/opt/bitnami/etcd/data # the default of their early releases
settings=/opt/bitnami/etcd/conf/etcd.yaml

say() { echo "coracle: $*" >&2; }
refuse() { say "cannot start: $* (docs/deploying/docker.md)" && exit 1; }
is_on() { [[ ${1,,} =~ ^(1|true|yes)$ ]]; }
ctl() { env -i $bin/etcdctl --endpoints "unix://$private/socket" "$@" 2>&1; }
type_password() { ctl "$@" <<<"$password"$'\n'"$password"; }

read_files() {
    for name in ALLOW_NONE_AUTHENTICATION ETCD_{ROOT_PASSWORD,ON_K8S,DISASTER_RECOVERY,START_FROM_SNAPSHOT} \
        ETCD_{NAME,LOG_LEVEL,{LISTEN,ADVERTISE}_CLIENT_URLS,{LISTEN,INITIAL_ADVERTISE}_PEER_URLS} \
        ETCD_{INITIAL_CLUSTER{,_STATE,_TOKEN},{,PEER_}AUTO_TLS,{CERT,KEY,TRUSTED_CA}_FILE,CLIENT_CERT_AUTH}; do
        local file=${name}_FILE value
        [[ ${!file-} ]] || continue
        value=$(cat -- "${!file}") || value=
        [[ $value ]] || refuse "$file must name a file that user $UID can read, with a value"
        export "$name=$value"
        unset "$file"
    done
}

set_defaults() {
    export ETCD_LISTEN_CLIENT_URLS=${ETCD_LISTEN_CLIENT_URLS:-http://0.0.0.0:2379}
    export ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    # Their early releases use ETCD_DATA_DIR and later ones ignore it, so only the volumes tell what is meant.
    if [[ ${ETCD_DATA_DIR:=$data} = "$data" || $ETCD_DATA_DIR -ef $data ]]; then
        ETCD_DATA_DIR=$data
    elif [[ -d $ETCD_DATA_DIR/member ]]; then
        [[ ! -d $data/member ]] || refuse "both $ETCD_DATA_DIR and $data hold a member; move the unused one away"
    elif [[ -d $data/member ]] || grep -qE ' /bitnami(/etcd(/data)?)? ' /proc/mounts ||
        ! mkdir -p -- "$ETCD_DATA_DIR" || [[ ! -w $ETCD_DATA_DIR ]]; then
        say "ignoring ETCD_DATA_DIR, as Bitnami's image does; the data is in $data"
        ETCD_DATA_DIR=$data
    fi
    export ETCD_DATA_DIR
}

check_variables() {
    for name in ETCD_ON_K8S ETCD_DISASTER_RECOVERY; do
        ! is_on "${!name-}" || refuse "$name belongs to Bitnami's chart; use Coracle's Helm chart, or remove it"
    done
    for name in "${!ETCD_CFG_@}"; do
        [[ ! ${!name} ]] || refuse "$name is not supported; rename it to ${name/_CFG/}, or put it into $settings"
    done
    ! is_on "${ETCD_START_FROM_SNAPSHOT-}" || [[ -d $ETCD_DATA_DIR/member ]] ||
        refuse "ETCD_START_FROM_SNAPSHOT restores nothing; first run: etcdutl snapshot restore FILE --data-dir $data"
    [[ ! -f $settings || ! ${ETCD_INITIAL_CLUSTER-} ]] || grep -qF -- "$ETCD_INITIAL_CLUSTER" $settings ||
        refuse "ETCD_INITIAL_CLUSTER has no effect beside $settings; set initial-cluster there"
    [[ $password ]] || is_on "${ALLOW_NONE_AUTHENTICATION-}" ||
        refuse "set ETCD_ROOT_PASSWORD, or ALLOW_NONE_AUTHENTICATION=yes to serve anonymous clients"
}

check_password() { # the member's flags
    local remedy="or replace the password by ALLOW_NONE_AUTHENTICATION=yes and run \`etcdctl auth enable\` yourself"
    [[ $password != *[$'\r\n']* ]] || refuse "ETCD_ROOT_PASSWORD has a line break; remove that"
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
        unset ETCD_{LISTEN_{CLIENT,CLIENT_HTTP,METRICS}_URLS,LOG_LEVEL,{CERT,KEY,TRUSTED_CA}_FILE} "${!ETCD_CLIENT_@}"
        # Scripts wait for the line "ready to serve client requests", which has the level info.
        ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://localhost:2379} \
            exec $bin/etcd "$@" --listen-client-urls="unix://$private/socket" --listen-client-http-urls= \
            --listen-metrics-urls= --client-cert-auth=false --log-level=warn
    ) &
    say "the client ports stay closed until authentication is on; a first start needs a quorum for that"
    until answer=$(ctl get x --consistency=s --command-timeout=2s); [[ $answer = *"user name is empty"* ]]; do
        kill -0 $! 2>/dev/null || refuse "the member has exited; see above"
        [[ $answer != *Error:* ]] || { sleep 0.2 && continue; }
        answer=$({ type_password user add root || type_password user passwd root; } && ctl auth enable) ||
            { say "enabling authentication: ${answer##*$'\n'}; looking again" && sleep 1; }
    done
    kill $!
    wait
    trap 'exit 0' TERM INT
    rm -r "$private"
}

read_files
password=${ETCD_ROOT_PASSWORD-}
if [[ -d $early_data/member ]] || { [[ -w $early_data ]] && grep -q " $early_data " /proc/mounts; }; then
    export ETCD_DATA_DIR=${ETCD_DATA_DIR:-$early_data}
fi
case ${0##*/} in
entrypoint.sh)
    set_defaults
    exec "$@"
    ;;
run.sh)
    set_defaults
    check_variables
    [[ ! -f $settings ]] || set -- --config-file $settings "$@"
    ;;
healthcheck.sh)
    url=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    [[ $url != https* ]] || set -- --cert="${ETCD_CERT_FILE-}" --key="${ETCD_KEY_FILE-}" --cacert="${ETCD_TRUSTED_CA_FILE-}"
    [[ $url != https* || ${ETCD_TRUSTED_CA_FILE-} ]] || set -- "$@" --insecure-skip-tls-verify
    [[ ! $password ]] || export ETCDCTL_USER=root ETCDCTL_PASSWORD=$password
    read -ra flags <<<"${ETCD_EXTRA_AUTH_FLAGS-}"
    exec $bin/etcdctl --endpoints "${url%%,*}" "$@" "${flags[@]}" endpoint health
    ;;
esac
unset ETCD_ROOT_PASSWORD
if [[ $password && ! ${1-} =~ ^([a-z].*|--?(h|help|version))$ ]]; then
    check_password "$@"
    enable_authentication "$@"
fi
exec -a etcd $bin/etcd "$@"
