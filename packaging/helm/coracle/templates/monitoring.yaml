{{- if .Values.monitoring.enabled }}
{{- $app := include "coracle.app" . }}
{{- $members := printf "etcd/%s/%s" .Release.Namespace (include "coracle.fullname" .) }}
{{- $archive := printf "coracle-archive/%s/%s" .Release.Namespace $app }}
{{- range $suffix, $job := dict "" $members "-archive" $archive }}
{{- if or (not $suffix) $.Values.archive.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "coracle.metadata" (list $ $suffix $.Values.monitoring) }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ include "coracle.label" (list $ $suffix) }}}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {targetLabel: job, replacement: {{ $job }}}
        # A Pod's address changes with each start.
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
{{- /* The rules are narrowed to this release, or each release would also fire for all others. */}}
{{- $rules := .Files.Get "files/alerts.yml" | replace `job=~".*etcd.*"` (printf "job=%q" $members) }}
{{- $rules = replace `job=~"coracle-archive.*"` (printf "job=%q" $archive) $rules }}
{{- $rules = regexReplaceAll `(coracle_(?:archive|backup)_\w+)([^\w{])` $rules (printf "${1}{job=%q}${2}" $archive) }}
{{- /* A Pod that is Pending or missing is no target, so it has no series `up` that could be 0. */}}
{{- $rules = replace ") <= 0.5\n" (printf ") <= 0.5 or absent(up{job=%q})\n" $members) $rules }}
{{- if .Values.archive.enabled }}
{{- $up := printf "up{job=%q}" $archive }}
{{- $rules = replace (printf "(%s) == 0" $up) (printf "(%s) == 0 or absent(%s)" $up $up) $rules }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "coracle.metadata" (list . "" .Values.monitoring) }}
spec: {{- nindent 2 $rules }}
{{- end }}
