{{/*
`helm upgrade --reuse-values` ignores the defaults of a newer chart. So every template must work
without the values that 0.3.0 lacked.
*/}}

{{/* As a subchart, 0.3.0 took the release's own name, and such a cluster keeps it. */}}
{{- define "coracle.fullname" -}}
{{- $release := .Release.Name }}
{{- if .Values.fullnameOverride }}
  {{- .Values.fullnameOverride }}
{{- else if .Values.nameOverride }}
  {{- $release }}-{{ .Values.nameOverride }}
{{- else if .Chart.IsRoot }}
  {{- $release }}
{{- else }}
  {{- if not .Values._name }}{{/* saves hundreds of lookups */}}
    {{- $marker := lookup "v1" "ConfigMap" .Release.Namespace (print $release "-bootstrapped") | dig "data" "HAS_RUN" "" }}
    {{- $dataDir := lookup "v1" "ConfigMap" .Release.Namespace $release | dig "data" "ETCD_DATA_DIR" "" }}
    {{- $isOld := or (eq $marker "true") (eq $dataDir "/var/lib/etcd/data") }}
    {{- $_ := set .Values "_name" (ternary $release (print $release "-" (lower .Chart.Name)) $isOld) }}
  {{- end }}
  {{- .Values._name }}
{{- end }}
{{- end }}

{{/* The Pods' label. A selector cannot change, so the name "etcd" has that of kubernetes.yaml. */}}
{{- define "coracle.app" -}}
{{- $name := include "coracle.fullname" . -}}
coracle{{ if ne $name "etcd" }}.{{ $name }}{{ end }}
{{- end }}

{{/* Takes the context and a suffix. Only a label that Kubernetes would refuse is shortened. */}}
{{- define "coracle.label" -}}
{{- $app := include "coracle.app" (first .) }}
{{- if gt (len (print $app (last .))) 63 }}{{ trunc 46 $app }}-{{ sha256sum $app | trunc 8 }}{{ else }}{{ $app }}{{ end }}{{ last . }}
{{- end }}

{{- define "coracle.scheme" -}}
{{ dig "enabled" true .Values.tls | ternary "https" "http" }}
{{- end }}

{{- define "coracle.clientService" -}}
{{ (.Values.service).name | default (print (include "coracle.fullname" .) "-client") | replace "RELEASE" .Release.Name }}
{{- end }}

{{- define "coracle.clientUrl" -}}
{{ include "coracle.scheme" . }}://{{ include "coracle.clientService" . }}.{{ .Release.Namespace }}.svc:2379
{{- end }}

{{/* Takes the context and a format: %[1]s is a Pod, and %[2]s its URL without a port. Joins with commas. */}}
{{- define "coracle.eachMember" -}}
{{- $name := include "coracle.fullname" (first .) }}
{{- range $i := until (int (first .).Values.replicas) }}
  {{- $pod := printf "%s-%d" $name $i }}
  {{- if $i }},{{ end }}{{ printf (last $) $pod (printf "%s://%s.%s" (include "coracle.scheme" (first $)) $pod $name) }}
{{- end }}
{{- end }}

{{/* Takes the context, the suffix of the object's name, and optionally more metadata. */}}
{{- define "coracle.metadata" -}}
{{- $top := first . }}
{{- $more := index (append . dict) 2 }}
{{- $labels := dict "app.kubernetes.io/name" (include "coracle.app" $top) -}}
metadata:
  name: {{ $more.name | default (print (include "coracle.fullname" $top) (index . 1)) }}
  namespace: {{ quote $top.Release.Namespace }}
  labels: {{ merge dict ($more.labels | default dict) $labels ($top.Values.commonLabels | default dict) | toJson }}
  annotations: {{ merge dict ($more.annotations | default dict) ($top.Values.commonAnnotations | default dict) | toJson }}
{{- end }}

{{/* The beginning of a Pod's template. Takes the context and the suffix of its label. */}}
{{- define "coracle.pod" -}}
{{- $values := (first .).Values }}
{{- $labels := dict "app.kubernetes.io/name" (include "coracle.label" .) -}}
metadata:
  labels: {{ merge $labels (and (not (last .)) $values.podLabels | default dict) ($values.commonLabels | default dict) | toJson }}
  {{- /* A rollback to a revision without the key would turn {} into the removal of all annotations, and so restart the Pods. */}}
  {{- with $values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- /* Service links would add variables such as ETCD_CLIENT_PORT, which look like settings. */}}
  enableServiceLinks: false
  automountServiceAccountToken: false
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - {name: {{ quote . }}}
    {{- end }}
  {{- end }}
  {{- $pod := deepCopy ($values.pod | default dict) }}
  {{- /* OpenShift refuses IDs outside the range of the namespace. */}}
  {{- if and $pod.securityContext (not ((first .).Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
  {{- range list "runAsUser" "runAsGroup" "fsGroup" }}
  {{- if not (hasKey $pod.securityContext .) }}{{ $_ := set $pod.securityContext . 65532 }}{{ end }}
  {{- end }}
  {{- end }}
  {{- with and (eq (last .) "-archive") $values.archive.serviceAccountName }}
  {{- $_ := set $pod "serviceAccountName" . }}
  {{- end }}
  {{- with $pod }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- /* Kubernetes copies the name to this field, and would keep it if a change removed only the other. */}}
  {{- with $pod.serviceAccountName }}
  serviceAccount: {{ quote . }}
  {{- end }}
{{- end }}

{{- define "coracle.container" -}}
{{- $image := .Values.image -}}
image: {{ $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}-shell{{ with $image.digest }}@{{ . }}{{ end }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes the context, names of scripts, and commands. Without comments, a new comment restarts no Pod. */}}
{{- define "coracle.script" -}}
{{- range prepend (rest (initial .)) "common" }}
  {{- regexReplaceAll `(?m)^ *(#.*)?\n` ((first $).Files.Get (printf "files/%s.sh" .)) "" }}
{{- end }}
{{- last . }}
{{- end }}

{{/*
The same as a container's command, in which the kubelet expands $(NAME), and reads $$ as $.
The user's settings are part of it, because Helm replaces a command as a whole. From `env`, the
next upgrade would not remove a variable that a failed upgrade has added.
*/}}
{{- define "coracle.shell" -}}
command:
  - sh
  - -c
  - |
    {{- range $name, $value := include "coracle.settings" (first .) | fromYaml }}
    {{- if hasKey ((first $).Values.settings | default dict) $name }}
    {{- printf "export %s='%s'" $name (replace "'" `'\''` $value) | replace "$" "$$" | nindent 4 }}
    {{- end }}
    {{- end }}
    {{- include "coracle.script" . | trim | replace "$" "$$" | nindent 4 }}
{{- end }}

{{/* Takes a map, and makes variables of its entries, except those that are empty, false or 0. */}}
{{- define "coracle.env" -}}
{{- range $name, $value := . }}
{{- if $value }}
- {name: {{ $name }}, value: {{ toString $value | replace "$" "$$" | quote }}}
{{- end }}
{{- end }}
{{- end }}

{{/* Makes our programs log in as root. A hook may run before the password's Secret exists. */}}
{{- define "coracle.clientEnv" -}}
{{- if include "coracle.tlsSource" . }}
- {name: ETCDCTL_CACERT, value: /etc/etcd/tls/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/etcd/tls/root.crt}
- {name: ETCDCTL_KEY, value: /etc/etcd/tls/root.key}
{{- end }}
{{- with ((.Values.auth.users).root).password }}
- name: ROOT_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote .secret }}, key: {{ quote .key }}{{ if $.isEarly }}, optional: true{{ end }}}
{{- end }}
{{- if and .Values.auth.enabled ((include "coracle.settings" . | fromYaml).ETCD_CLIENT_CERT_AUTH | default "false" | eq "false") }}
{{- $_ := required "without client certificates, auth.enabled needs auth.users.root.password" ((.Values.auth.users).root).password }}
- {name: ETCDCTL_USER, value: root}
- {name: ETCDCTL_PASSWORD, value: $(ROOT_PASSWORD)}
{{- end }}
{{- end }}

{{/* For the members and the Jobs, whose scripts can both start a server. */}}
{{- define "coracle.scriptEnv" -}}
{{- $name := include "coracle.fullname" . -}}
- {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
{{- include "coracle.env" (dict "CLUSTER" $name "SCHEME" (include "coracle.scheme" .)) }}
{{- include "coracle.clientEnv" . }}
- {name: ETCD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "$(SCHEME)://$(ETCD_NAME).$(CLUSTER):2380"}
- {name: ETCD_ADVERTISE_CLIENT_URLS, value: "$(SCHEME)://$(ETCD_NAME).$(CLUSTER).$(NAMESPACE).svc:2379"}
{{- include "coracle.env" (include "coracle.defaultSettings" (include "coracle.scheme" .) | fromYaml) }}
- {name: RESTORE_ID, value: {{ .Values.restore.id | default "" | quote }}}
- {name: HAS_RUN, valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrapped, key: HAS_RUN, optional: true}}}
{{- with .Values.restore.id }}
- {name: RESTORE_IS_DONE, valueFrom: {configMapKeyRef: {name: {{ $name }}-restored-{{ . }}, key: HAS_RUN, optional: true}}}
{{- end }}
{{- end }}

{{- define "coracle.archiveSecret" -}}
{{ .Values.archive.secret | default (print (include "coracle.fullname" .) "-archive") }}
{{- end }}

{{- define "coracle.archiveClaim" -}}
{{- with .Values.archive.volume }}
  {{- if .claim }}{{ .claim }}{{ else if .size }}{{ include "coracle.fullname" $ }}-archive{{ end }}
{{- end }}
{{- end }}
