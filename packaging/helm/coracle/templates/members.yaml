{{- $name := include "coracle.fullname" . }}
{{- $labels := printf "{app.kubernetes.io/name: %s}" (include "coracle.app" .) }}
{{- $service := merge (dict "name" (include "coracle.clientService" .)) (.Values.service | default dict) }}
{{- $pod := include "coracle.memberPod" . | fromYaml }}
{{- $_ := set $pod.metadata.labels "coracle/revision" (include "coracle.revision" .) -}}
apiVersion: v1
kind: Service
{{ include "coracle.metadata" (list . "") }}
spec:
  clusterIP: None
  # Members must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
apiVersion: v1
kind: Service
{{ include "coracle.metadata" (list . "-client" $service) }}
spec:
  {{- with $service.type }}
  type: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2379{{ with $service.nodePort }}, nodePort: {{ . }}{{ end }}}
{{- if .Values.disruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "coracle.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "coracle.metadata" (list . "") }}
data:
  REPLICAS: {{ quote .Values.replicas }}
  PEERS: {{ include "coracle.eachMember" (list . "%[2]s:2380") }}
  AUTH: "{{ .Values.auth.enabled }}"
  AUTH_HASH: {{ toJson .Values.auth | sha256sum | quote }}
  BOOTSTRAP: "{{ and (not .Values.restore.id) (ne (toString .Values.bootstrap) "false") }}"
  RESTORE_ID: {{ .Values.restore.id | default "" | quote }}
  {{- /* Not in the Pod's template, where a change of users would restart the members. */}}
  WITHDRAWN: "{{ range $user, $hash := include "coracle.revivableUsers" . | fromYaml }}
    {{- if lookup "v1" "ConfigMap" $.Release.Namespace (print $name "-password-" $hash) }}{{ $user }} {{ end }}{{ end }}"
  ETCD_INITIAL_CLUSTER: {{ include "coracle.eachMember" (list . "%[1]s=%[2]s:2380") }}
  # By this, a subchart finds the cluster that has the release's own name (_helpers.tpl).
  ETCD_DATA_DIR: /var/lib/etcd/data
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "coracle.metadata" (list . "") }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # After a restart of all members, the first cannot become ready alone.
  podManagementPolicy: Parallel
  {{- $rollout := toString .Values.rollout }}
  {{- $partition := eq $rollout "canary" | ternary (sub .Values.replicas 1) 0 }}
  {{- if eq $rollout "false" }}
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else if semverCompare ">=1.37.0-0" .Capabilities.KubeVersion.Version }}
  # Without a partition, Kubernetes 1.37 deletes an outdated Pod and creates it from the old template, in a loop.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: {{ $partition }}, maxUnavailable: 1}}
  {{- else if $partition }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: {{ $partition }}}}
  {{- else }}
  # With the default `partition: 0`, every Pod that is deleted during a stuck rollout gets the bad template.
  updateStrategy: {type: RollingUpdate, rollingUpdate: null}
  {{- end }}
  minReadySeconds: 10
  selector:
    matchLabels: {{ $labels }}
  template: {{- toYaml $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
