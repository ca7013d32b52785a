{{/* The users to whom this restore may give back a withdrawn password. A survivor has today's passwords. */}}
{{- define "coracle.revivableUsers" }}
{{- if and .Values.restore.id (not .Values.restore.member) }}
{{- range $name, $user := .Values.auth.users }}
{{- if not $user.password }}
{{ quote $name }}: {{ include "coracle.userHash" $name | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "coracle.userHash" }}{{ sha256sum . | trunc 10 }}{{ end }}

{{- define "coracle.usersScript" }}
{{- /* An earlier Job that no tool has pruned would go on granting old permissions. */}}
[ "$AUTH_HASH" = {{ toJson .Values.auth | sha256sum }} ] || fail "newer values have replaced those of this Job"
await_quorum
{{- include "coracle.addUsers" . }}
{{- end }}

{{- define "coracle.addUsers" }}
{{- $auth := .Values.auth }}
{{- if $auth.enabled }}
PRUNE={{ $auth.prune | default "" }}
{{- /* Running clients get their users first, but no mistake may leave the cluster open. */}}
trap enable_auth EXIT
add role root
{{- range $role, $permissions := $auth.roles }}
add role {{ $role }}
{{- range $permissions }}
etcdctl role grant-permission --prefix -- {{ $role }} {{ .access }} '{{ replace "'" "'\\''" .prefix }}'
{{- end }}
{{- end }}
{{- range $name, $user := $auth.users }}
mark_new_user {{ $name }} && {{ if $user.password }}add_user_with_password {{ $name }}{{ else }}add user {{ $name }} --no-password{{ end }} || failed=yes
{{- range $user.roles }}
etcdctl user grant-role {{ $name }} {{ . }} || failed=yes
{{- end }}
{{- end }}
enable_auth
trap - EXIT
{{- range $name, $user := $auth.users }}
{{ if $user.password }}update_password {{ $name }} '{{ join " " $user.roles }}' || failed=yes{{ end }}
{{- end }}
{{- range $name, $hash := include "coracle.revivableUsers" . | fromYaml }}
withdraw_restored_password {{ $name }} "${HAD_PASSWORD_{{ $hash }}:-}" || failed=yes
{{- end }}
[ -z "${failed:-}" ] || fail "not all users could be set up"
{{- end }}
{{- end }}

{{- define "coracle.setupScript" }}
{{- include "coracle.usersScript" . }}
{{- $auth := .Values.auth }}
{{- /* Not in a rollback: the user may have had that password before the values named it. */}}
[ {{ .Release.Revision }} -ge "${LAST_REVISION:-0}" ] || HAD_PASSWORDS=
{{- range $name, $user := $auth.users }}
{{ if not $user.password }}withdraw_password {{ $name }}{{ end }}
{{- end }}
{{- /* Not without auth.enabled, which an upgrade that has forgotten its values file lacks too. */}}
{{- if $auth.enabled }}
delete_unlisted_users '{{ keys ($auth.users | default dict) | sortAlpha | join " " }}'
{{- end }}
{{- if and $auth.enabled $auth.prune }}
prune user '{{ keys $auth.users | sortAlpha | join " " }}'
prune role '{{ keys $auth.roles | sortAlpha | join " " }}'
{{- range $name, $user := $auth.users }}
prune_roles_of {{ $name }} '{{ join " " $user.roles }}'
{{- end }}
{{- range $role, $permissions := $auth.roles }}
prune_prefixes_of {{ $role }} '{{ range $permissions }}{{ b64enc .prefix | default "AA==" }} {{ end }}'
{{- end }}
{{- end }}
{{- $rollout := toString .Values.rollout }}
{{ if eq $rollout "canary" }}await_canary{{ end }}
{{ if has $rollout (list "false" "canary") }}[ -n "${HAS_RUN:-}" ] || {{ end }}await_rollout
{{- end }}

{{- define "coracle.tryUsers" }}
{{- $auth := .Values.auth }}
PRUNE={{ $auth.prune | default "" }}
{{- /* A parent chart, or a tool that uses `helm template`, may bring Secrets. */}}
SECRETS_ARE_FINAL={{ and .Chart.IsRoot (lookup "v1" "ConfigMap" .Release.Namespace (include "coracle.fullname" .)) "true" | default "" }}
try_root_login
exit_without_quorum
{{- range $name, $user := $auth.users }}
{{- if $user.password }}
try_password {{ $name }} '{{ join " " $user.roles }}'
{{- end }}
{{- range $user.roles }}
{{- if not (or (eq . "root") (hasKey ($auth.roles | default dict) .)) }}
try_unlisted_role {{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The ConfigMap NAME does not have this change's values yet. */}}
{{- define "coracle.checkScript" }}
RESTORE_ID=check AUTH={{ .Values.auth.enabled }} REPLICAS={{ .Values.replicas }}
use_restored() {
try_write
{{- include "coracle.addUsers" . }}
check_space
}
stage_cluster use_restored
{{- end }}

{{- define "coracle.passwordsVolume" -}}
name: passwords
projected:
  defaultMode: 0440
  sources:
    {{- range $name, $user := .Values.auth.users }}
    {{- with $user.password }}
    - secret: {name: {{ quote .secret }}, optional: true, items: [{key: {{ quote .key }}, path: {{ quote $name }}}]}
    {{- end }}
    {{- end }}
{{- end }}

{{/* The preflight lacks extra volumes and variables, which may come with the change itself. */}}
{{- define "coracle.preflightScript" }}
{{- $canTry := true }}
{{- range .Values.extraVolumeMounts }}
  {{- $canTry = and $canTry (not (contains .mountPath (toJson $.Values.settings))) }}
{{- end }}
{{- $checks := ne (toString .Values.preflight) "false" }}
{{- /* `helm template` cannot look up the names that a release of chart 0.3.0 has. */}}
{{- if and $checks (ne .Release.Name (include "coracle.fullname" .)) }}
[ "${OLD_KEY:-}${TODAYS_MEMBERS:-}" != /etc/etcd/tls/root.key ] || fail "to keep the cluster, set fullnameOverride={{ .Release.Name }}"
{{- else if and $checks (not .Values.restore.id) (eq (include "coracle.tlsSource" .) "helm") }}
[ -z "${OLD_KEY:-}" ] || fail "to keep the certificates, set tls.secret={{ .Release.Name }}-tls"
{{- end }}
{{ if and $checks $canTry }}try_settings{{ end }}
{{- if and $checks .Values.auth.enabled }}
if [ "${AUTH_HASH:-}" != {{ toJson .Values.auth | sha256sum }} ]; then
{{- include "coracle.tryUsers" . }}
fi
{{- end }}
exit_without_quorum
{{ if $checks }}check_quota{{ end }}
{{ if and $checks (ne (toString .Values.rollout) "false") }}check_upgrade_path {{ .Files.Get "files/OLDEST_PEER" | trim }}{{ end }}
remove_surplus_members
{{ if and $checks (ne (toString .Values.rollout) "false") }}check_restart{{ end }}
{{- end }}

{{- define "coracle.rollbackScript" }}
[ -n "${HAS_RUN:-}" ] || fail "this revision's restore never finished, and would replace today's data; run 'helm rollback' without a revision, then upgrade"
{{- end }}

{{/* Takes the context and the name of the script. An early Pod runs before the Secrets of its change exist. */}}
{{- define "coracle.jobPod" -}}
{{- $script := last . }}
{{- with set (omit (first .) "") "isEarly" (has $script (list "preflight" "rollback")) }}
{{- $name := include "coracle.fullname" . }}
{{- include "coracle.pod" (list . "-setup") }}
  restartPolicy: {{ eq $script "users" | ternary "OnFailure" "Never" }}
  containers:
    - name: {{ $script }}
      {{- include "coracle.container" . | nindent 6 }}
      {{- include "coracle.shell" (list . "jobs" "users" (include (printf "coracle.%sScript" $script) .)) | nindent 6 }}
      env:
        {{- include "coracle.scriptEnv" . | nindent 8 }}
        - {name: ETCDCTL_ENDPOINTS, value: {{ include "coracle.eachMember" (list . "%[2]s:2379") | quote }}}
        - {name: REPLICAS, value: {{ quote .Values.replicas }}}
        - {name: UPDATED, value: {{ $name }}-{{ include "coracle.revision" . }}}
        - {name: OLD_KEY, valueFrom: {configMapKeyRef: {name: {{ quote .Release.Name }}, key: ETCDCTL_KEY, optional: true}}}
        - {name: TODAYS_MEMBERS, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: ETCD_INITIAL_CLUSTER, optional: true}}}
        - {name: AUTH_HASH, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: AUTH_HASH, optional: true}}}
        - {name: HAD_PASSWORDS, valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrapped, key: PASSWORDS, optional: true}}}
        {{- range include "coracle.revivableUsers" . | fromYaml }}
        - {name: HAD_PASSWORD_{{ . }}, valueFrom: {configMapKeyRef: {name: {{ $name }}-password-{{ . }}, key: USER, optional: true}}}
        {{- end }}
        - {name: LAST_REVISION, valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrapped, key: REVISION, optional: true}}}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {{ pick ((.Values.resources).limits | default dict) "cpu" "memory" | toJson }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: tmp, mountPath: /var/lib/etcd}
        - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
        - {name: passwords, mountPath: /etc/etcd/passwords, readOnly: true}
  volumes:
    - {name: tmp, emptyDir: {}}
    {{- include "coracle.tlsVolume" (list . .isEarly) | nindent 4 }}
    - {{ include "coracle.passwordsVolume" . | fromYaml | toJson }}
{{- end }}
{{- end }}

{{/* Begins a hook. Takes the context, the kind, the suffix of the name, the events, the weight, and "stays" if it does. */}}
{{- define "coracle.hook" -}}
---
apiVersion: {{ eq (index . 1) "Job" | ternary "batch/v1" "v1" }}
kind: {{ index . 1 }}
{{ include "coracle.metadata" (list (first .) (index . 2) (dict "annotations" (dict
  "helm.sh/hook" (index . 3) "helm.sh/hook-weight" (toString (index . 4))
  "helm.sh/hook-delete-policy" (has "stays" (rest .) | ternary "before-hook-creation" "before-hook-creation,hook-succeeded")))) }}
{{- end }}

{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $app := include "coracle.app" . }}
{{- $revision := include "coracle.revision" . }}
{{- /* Keeps the Pods whose members the preflight removes from joining again. */}}
{{ include "coracle.hook" (list . "ConfigMap" "-target" "pre-install,pre-upgrade,pre-rollback" -1 "stays") }}
data: {REPLICAS: {{ quote .Values.replicas }}}

{{- /* Lets the Jobs follow a rollout in DNS, so that no Pod needs access to Kubernetes' API. */}}
{{ include "coracle.hook" (list . "Service" (print "-" $revision) (print "pre-upgrade,pre-rollback," $after) -1) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ $app }}, coracle/revision: {{ quote $revision }}}
  ports: [{name: peer, port: 2380}]
{{- if and .Values.restore.check (not .Values.restore.id) }}
{{- /* The container that would restore, on a scratch volume. */}}
{{- $trial := set (omit . "") "Values" (mergeOverwrite (deepCopy .Values) (dict "restore" (dict "id" "check"))) }}
{{- $member := (include "coracle.memberPod" $trial | fromYaml).spec }}
{{- $check := include "coracle.shell" (list . "identity" "member" "restore" "users" "check" (include "coracle.checkScript" .)) | fromYaml }}
{{- $_ := merge $check (first $member.initContainers) }}
{{- $_ := set $check "volumeMounts" (append $check.volumeMounts (dict "name" "passwords" "mountPath" "/etc/etcd/passwords")) }}
{{ include "coracle.hook" (list . "Job" "-check" "pre-upgrade" -2) }}
spec:
  backoffLimit: 0
  template: {{- include "coracle.pod" (list . "-setup") | nindent 4 }}
      restartPolicy: Never
      containers: [{{ toJson $check }}]
      volumes: {{ list (dict "name" "data" "emptyDir" dict) (include "coracle.passwordsVolume" . | fromYaml) | concat $member.volumes | toJson }}
{{- end }}

{{- /* Argo CD also runs it before the first sync. */}}
{{ include "coracle.hook" (list . "Job" "-preflight" "pre-upgrade,pre-rollback" 0) }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600
  template: {{- include "coracle.jobPod" (list . "preflight") | nindent 4 }}
{{- $pod := include "coracle.jobPod" (list . "users") }}
{{- $suffix := print "-auth-" (sha256sum $pod | trunc 5) }}
{{- if .Values.auth.enabled }}
---
# No hook: with --wait, hooks run when all Pods are ready, and a parent chart's Pods may need their users for that.
apiVersion: batch/v1
kind: Job
{{ include "coracle.metadata" (list . $suffix) }}
spec:
  backoffLimit: 1000 # a corrected Secret does not make a new Job
  template: {{- nindent 4 $pod }}
{{- if lookup "batch/v1" "Job" .Release.Namespace "" }}{{/* empty only under `helm template` */}}
{{ include "coracle.hook" (list . "Job" $suffix "pre-rollback" 1) }}
spec:
  completions: 0
  template: {{- nindent 4 $pod }}
{{- end }}
{{- end }}

{{- /*
Helm 3 cannot roll back while an object exists that the failed revision lacks. So before any hook can fail,
an empty one replaces the earlier Jobs of that kind. The Service above was no hook in chart 0.4.0, whose
rollback reads it, so that one stays.
*/}}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- $old := trimPrefix (include "coracle.fullname" $) .metadata.name }}
{{- if and (hasPrefix "-auth-" $old) (ne $old $suffix) (eq $app (dig "labels" "app.kubernetes.io/name" "" .metadata)) }}
{{ include "coracle.hook" (list $ "Job" $old "pre-upgrade" -1000) }}
spec:
  completions: 0
  ttlSecondsAfterFinished: 10 # Helm leaves it behind if it is killed or older than 3.19
  template: {{- nindent 4 $pod }}
{{- end }}
{{- end }}
{{- range (lookup "v1" "Service" .Release.Namespace "").items }}
{{- $isInRelease := eq $.Release.Name (dig "annotations" "meta.helm.sh/release-name" "" .metadata) }}
{{- if and $isInRelease (dig "selector" "coracle/revision" "" .spec) (eq $app (get .spec.selector "app.kubernetes.io/name")) }}
---
apiVersion: v1
kind: Service
{{ include "coracle.metadata" (list $ "" (pick .metadata "name")) }}
spec: {{ pick .spec "clusterIP" "publishNotReadyAddresses" "selector" "ports" | toJson }}
{{- end }}
{{- end }}
{{ include "coracle.hook" (list . "Job" "-setup" $after 0) }}
spec:
  template: {{- include "coracle.jobPod" (list . "setup") | nindent 4 }}

{{- /* Only a tool that ignores hooks leaves this behind. It also creates the markers below too early, so they do not count. */}}
{{ include "coracle.hook" (list . "ConfigMap" "-no-hooks" "post-rollback" 2) }}
data: {IGNORED: "true"}
{{- with .Values.restore.id }}
{{- /* Outlasts the values of the restore, for volumes that had no Pod then. */}}
{{ include "coracle.hook" (list $ "ConfigMap" "-restored" "post-install,post-upgrade" 1 "stays") }}
data: {ID: {{ quote . }}}
{{ include "coracle.hook" (list $ "Job" "-rollback" "pre-rollback" -2) }}
spec:
  backoffLimit: 0
  template: {{- include "coracle.jobPod" (list $ "rollback") | nindent 4 }}
{{- end }}
{{- /* One marker for each user, because `helm template` cannot read a list in order to extend it. Chart 0.6.1 made none. */}}
{{- $named := lookup "v1" "ConfigMap" .Release.Namespace (print (include "coracle.fullname" .) "-bootstrapped") | dig "data" "PASSWORDS" "" | splitList " " }}
{{- range $name, $user := .Values.auth.users }}
{{- if or $user.password (has $name $named) }}
{{ include "coracle.hook" (list $ "ConfigMap" (print "-password-" (include "coracle.userHash" $name)) $after 1 "stays") }}
data: {USER: {{ quote $name }}}
{{- end }}
{{- end }}
{{- range compact (list "-bootstrapped" (and .Values.restore.id (print "-restored-" .Values.restore.id))) }}
{{- /* If all volumes are lost, only this marker says that the cluster has run. */}}
{{ include "coracle.hook" (list $ "ConfigMap" . $after 1 "stays") }}
data:
  HAS_RUN: "true"
  ETCD_INITIAL_CLUSTER_STATE: existing
  REVISION: {{ quote $.Release.Revision }}
  PASSWORDS: "{{ range $name, $user := $.Values.auth.users }}{{ if $user.password }}{{ $name }} {{ end }}{{ end }}"
{{- end }}
