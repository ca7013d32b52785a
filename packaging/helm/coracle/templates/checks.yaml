{{- /* Refuses values that the schema cannot judge, or not with a helpful message. Makes no object. */}}
{{- $name := include "coracle.fullname" . }}
{{- $restore := .Values.restore }}
{{- if and (or .Values.auth.users .Values.auth.roles (.Values.auth.rbac).create) (not .Values.auth.enabled) }}
  {{- fail "auth.users, auth.roles and auth.rbac.create would keep nobody out: set auth.enabled" }}
{{- end }}
{{- if and (not (include "coracle.tlsSource" .)) (or .Values.tls.secret .Values.tls.certManager.enabled .Values.tls.clients) }}
  {{- fail "tls.enabled is false, so the other values of tls would have no effect" }}
{{- end }}
{{- /* Kubernetes adds 11 characters to it, for a label of the Pods. */}}
{{- if gt (len $name) 52 }}
  {{- fail (printf "the name %s has more than 52 characters, which Kubernetes does not allow for a StatefulSet: set fullnameOverride" $name) }}
{{- end }}
{{- if eq $name (include "coracle.clientService" .) }}
  {{- fail "service.name is the name of the members' headless Service: choose another one, or set fullnameOverride" }}
{{- end }}
{{- /* A member that listens elsewhere would be ready, so the rollout would go on. */}}
{{- range $setting, $port := dict "ETCD_LISTEN_CLIENT_URLS" 2379 "ETCD_LISTEN_PEER_URLS" 2380 }}
  {{- $scheme := include "coracle.scheme" $ }}
  {{- if not (get (include "coracle.settings" $ | fromYaml) $setting | regexMatch (printf `%s://(0\.0\.0\.0|\[::\])?:%d\b` $scheme $port)) }}
    {{- fail (printf "settings.%s must include %s://0.0.0.0:%d" $setting $scheme $port) }}
  {{- end }}
{{- end }}
{{- $sources := compact (list $restore.timeline $restore.snapshot $restore.undo $restore.member $restore.upload) }}
{{- if and (not $restore.id) (or $sources $restore.revision $restore.time) (not (and $restore.check (or $restore.timeline $restore.snapshot))) }}
  {{- fail "a restore needs restore.id; restore.check tries only a timeline or a snapshot" }}
{{- end }}
{{- /* "The newest timeline" may be that of an earlier attempt. */}}
{{- if and (or $restore.id $restore.check) (ne (len $sources) 1) }}
  {{- fail "a restore needs one of restore.timeline (see `etcd-backup list`), restore.snapshot, restore.member, restore.upload and restore.undo; empty those of an earlier restore" }}
{{- end }}
{{- if and $restore.undo (eq (toString $restore.undo | split "@")._0 $restore.id) }}
  {{- fail "an undo is a restore of its own, and needs a new restore.id" }}
{{- end }}
{{- if gt (len (compact (list $restore.revision $restore.time $restore.snapshot $restore.undo $restore.member $restore.upload))) 1 }}
  {{- fail "give only one of restore.revision and restore.time, and only with restore.timeline" }}
{{- end }}
{{- if and $restore.snapshot (not (or $restore.claim (hasPrefix "s3://" $restore.snapshot))) }}
  {{- fail "restore.snapshot is a file, and needs restore.claim" }}
{{- end }}
{{- if not (regexMatch (printf "^[^@]*(@%s-[0-8])?$" $name) ($restore.undo | default "")) }}
  {{- fail (print "the Pod in restore.undo must be one of " (include "coracle.eachMember" (list . "%[1]s"))) }}
{{- end }}
{{- if and $restore.member (not (regexMatch (printf "^%s-[0-8]$" $name) $restore.member)) }}
  {{- fail (print "restore.member must be one of " (include "coracle.eachMember" (list . "%[1]s"))) }}
{{- end }}

{{- /* Only `helm install` and `helm upgrade` can look. */}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "ETCD_INITIAL_CLUSTER" "") }}
  {{- if not (or $restore.id (contains (printf "=%s://" (include "coracle.scheme" $)) .)) }}
    {{- fail "tls.enabled can change only together with a restore, for example from restore.member" }}
  {{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $begun := toJson .spec.template.spec.initContainers | contains (printf "\"restore-%s\"" $restore.id) }}
  {{- if and $restore.id (not $begun) }}
    {{- fail "a restore needs all members stopped: first delete the StatefulSet, which keeps its volumes" }}
  {{- end }}
{{- else }}
  {{- if and $restore.id (ne (toString .Values.preflight) "false") (lookup "v1" "ConfigMap" .Release.Namespace $name) }}
    {{- if and (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-restored-" $restore.id)) (not (lookup "v1" "Pod" .Release.Namespace (print $name "-0"))) }}
      {{- fail "an earlier restore has had this restore.id: choose a new one, or set preflight=false to start the members as they are" }}
    {{- else if and $restore.claim (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $restore.claim)) }}
      {{- fail "restore.claim does not exist; if this upgrade creates it, set preflight=false" }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with and $restore.check (not $restore.id) (ne (toString .Values.preflight) "false") (include "coracle.restoreClaim" .) }}
  {{- $modes := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace . | dig "spec" "accessModes" (list "ReadOnlyMany") | toJson }}
  {{- $nodes := list }}
  {{- range until (int $.Values.replicas) }}
    {{- $nodes = lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) | dig "spec" "nodeName" "" | append $nodes | compact }}
  {{- end }}
  {{- if and (not (contains "Many" $modes)) (gt (len (contains "OncePod" $modes | ternary $nodes (uniq $nodes))) 1) }}
    {{- fail (printf "in a restore all Pods mount the claim %s, which its access mode forbids: use restore.upload, and set preflight=false to check only the backup" .) }}
  {{- end }}
{{- end }}
