{{- define "coracle.defaultSettings" }}
ETCD_DATA_DIR: /var/lib/etcd/data
ETCD_LISTEN_CLIENT_URLS: {{ . }}://0.0.0.0:2379
ETCD_LISTEN_PEER_URLS: {{ . }}://0.0.0.0:2380
ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
{{- if eq . "https" }}
ETCD_CERT_FILE: /etc/etcd/tls/member.crt
ETCD_KEY_FILE: /etc/etcd/tls/member.key
ETCD_TRUSTED_CA_FILE: /etc/etcd/tls/ca.crt
ETCD_CLIENT_CERT_AUTH: "true"
ETCD_PEER_CERT_FILE: /etc/etcd/tls/member-peer.crt
ETCD_PEER_KEY_FILE: /etc/etcd/tls/member-peer.key
ETCD_PEER_TRUSTED_CA_FILE: /etc/etcd/tls/peer-ca.crt
ETCD_PEER_CLIENT_CERT_AUTH: "true"
{{- end }}
{{- end }}

{{- define "coracle.settings" -}}
{{- $settings := include "coracle.defaultSettings" (include "coracle.scheme" .) | fromYaml }}
{{- range $key, $value := .Values.settings }}
  {{- /* toString would write a large number with an exponent. */}}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $settings $key (kindIs "string" $value | ternary $value (toJson $value)) }}
  {{- end }}
{{- end }}
{{- toYaml $settings }}
{{- end }}

{{- define "coracle.memberEnv" -}}
{{- $name := include "coracle.fullname" . }}
{{- include "coracle.scriptEnv" . }}
- {name: ETCDCTL_ENDPOINTS, value: "$(SCHEME)://127.0.0.1:2379"}
{{- range list "REPLICAS" "PEERS" "AUTH" "BOOTSTRAP" }}
- {name: {{ . }}, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: {{ . }}, optional: true}}}
{{- end }}
- {name: TARGET_REPLICAS, valueFrom: {configMapKeyRef: {name: {{ $name }}-target, key: REPLICAS, optional: true}}}
- {name: LAST_RESTORE, valueFrom: {configMapKeyRef: {name: {{ $name }}-restored, key: ID, optional: true}}}
- {name: HOOKS_ARE_IGNORED, valueFrom: {configMapKeyRef: {name: {{ $name }}-no-hooks, key: IGNORED, optional: true}}}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "coracle.memberMounts" -}}
- {name: data, mountPath: /var/lib/etcd}
- {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
- {name: target, mountPath: /etc/etcd/target, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "coracle.restoreClaim" -}}
{{ .Values.restore.claim | default (and .Values.restore.timeline (include "coracle.archiveClaim" .)) | default "" }}
{{- end }}

{{/* What a restore adds to a member's Pod: more items for the list `volumes`, and an init container. */}}
{{- define "coracle.restore" -}}
{{- $restore := .Values.restore }}
{{- $claim := include "coracle.restoreClaim" . }}
  {{- with .Values.archive.filesSecret }}
  - {name: archive, secret: {secretName: {{ . }}, defaultMode: 0440, optional: true}}
  {{- end }}
  {{- with $claim }}
  - {name: snapshots, persistentVolumeClaim: {claimName: {{ . }}, readOnly: true}}
  {{- end }}
initContainers:
  - name: restore-{{ $restore.id }}
    {{- include "coracle.container" . | nindent 4 }}
    {{- include "coracle.shell" (list . "identity" "member" "restore" "undo" `[ -z "$(pending_restore)" ] || prepare`) | nindent 4 }}
    envFrom:
      - secretRef: {name: {{ include "coracle.archiveSecret" . }}, optional: true}
    env: {{- include "coracle.memberEnv" . | nindent 6 }}
      {{- include "coracle.env" (dict "BACKUP_ARCHIVE" (and (include "coracle.archiveClaim" .) "/snapshots/archive")) | indent 6 }}
      - {name: WITHDRAWN, valueFrom: {configMapKeyRef: {name: {{ include "coracle.fullname" . }}, key: WITHDRAWN, optional: true}}}
      {{- $undo := $restore.undo | default "" | split "@" }}
      {{- /* Also the empty ones, or those of a failed attempt would stay. */}}
      {{- range $name, $value := dict "RESTORE_TIMELINE" (int64 $restore.timeline) "RESTORE_REVISION" (int64 $restore.revision) "RESTORE_TIME" $restore.time
          "RESTORE_OLD_USERS" $restore.oldUsers "RESTORE_NEW_USERS" $restore.newUsers
          "RESTORE_SNAPSHOT" $restore.snapshot "RESTORE_UPLOAD" $restore.upload "RESTORE_BUMP" (int64 $restore.bumpRevision)
          "RESTORE_UNDO" $undo._0 "RESTORE_MEMBER" (regexFind "[0-9]+$" ($restore.member | default $undo._1 | default "")) }}
      - {name: {{ $name }}, value: {{ $value | default "" | toString | replace "$" "$$" | quote }}}
      {{- end }}
    resources: {{ toJson .Values.resources }}
    volumeMounts: {{- include "coracle.memberMounts" . | nindent 6 }}
      {{- if .Values.archive.filesSecret }}
      - {name: archive, mountPath: /etc/etcd/archive, readOnly: true}
      {{- end }}
      {{- if $claim }}
      - {name: snapshots, mountPath: /snapshots, readOnly: true}
      {{- end }}
{{- end }}

{{- define "coracle.placement" }}
{{- $members := dict "matchLabels" (dict "app.kubernetes.io/name" (include "coracle.app" .)) }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- if .Values.onePerNode }}
  {{- $apart := $affinity.podAntiAffinity | default dict }}
  {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $rules := append (get $apart $required | default list) (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members) }}
  {{- $_ := set $affinity "podAntiAffinity" (set $apart $required $rules) }}
{{- end }}
{{- with $affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- /*
Any constraint turns off the scheduler's own preference for other zones, so this adds one. The user's preferences get
no such addition, because the scheduler ignores them all on a node that lacks the label of one.
*/}}
{{- $spread := deepCopy (.Values.spread | default dict) }}
{{- if values $spread | compact | uniq | join "," | eq "DoNotSchedule" }}
  {{- $spread = merge $spread (dict "topology.kubernetes.io/zone" "ScheduleAnyway") }}
{{- end }}
topologySpreadConstraints:
  {{- range $key, $otherwise := $spread }}
  {{- if $otherwise }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: {{ $otherwise }}
    nodeTaintsPolicy: Honor
    labelSelector: {{ toJson $members }}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Nothing here depends on `replicas`, so scaling restarts no member. */}}
{{- define "coracle.memberPod" -}}
{{ include "coracle.pod" (list . "") }}
  {{- include "coracle.placement" . | indent 2 }}
  terminationGracePeriodSeconds: 90
  containers:
    - name: etcd
      {{- include "coracle.container" . | nindent 6 }}
      {{- include "coracle.shell" (list . "identity" "member" "run_member") | nindent 6 }}
      env: {{- include "coracle.memberEnv" . | nindent 8 }}
      lifecycle:
        preStop:
          exec: {{- include "coracle.script" (list . "stop" "") | list "sh" "-c" | dict "command" | toYaml | nindent 12 }}
      ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
      {{- range $kind, $probe := .Values.probes }}
      {{ $kind }}Probe: {{ toJson $probe }}
      {{- end }}
      {{- /* No resizePolicy: a restart at a resize would ignore the disruption budget. */}}
      resources: {{ toJson .Values.resources }}
      volumeMounts: {{- include "coracle.memberMounts" . | nindent 8 }}
  volumes:
    {{- include "coracle.tlsVolume" (list . true) | nindent 4 }}
    - {name: tmp, emptyDir: {}}
    - name: target
      projected:
        sources:
          - configMap: {name: {{ include "coracle.fullname" . }}-target, optional: true}
          - configMap: {name: {{ include "coracle.fullname" . }}, optional: true, items: [{key: RESTORE_ID, path: RESTORE_ID}]}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- if .Values.restore.id }}{{ include "coracle.restore" . | indent 2 }}{{ end }}
{{- end }}

{{- define "coracle.revision" -}}
{{ include "coracle.memberPod" (omit . "isEarly") | sha256sum | trunc 8 }}
{{- end }}
