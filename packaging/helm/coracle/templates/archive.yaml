{{- if .Values.archive.enabled }}
{{- $labels := printf "{app.kubernetes.io/name: %s-archive}" (include "coracle.app" .) -}}
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}-archive}
spec:
  # Two followers on one archive do no harm, so an update starts the new one first.
  replicas: 1
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "coracle.pod" . | nindent 6 }}
      containers:
        - name: follow
          image: {{ include "coracle.image" . }}
          command: [etcd-backup, follow]
          envFrom:
            - secretRef: {name: {{ include "coracle.archiveSecret" . }}}
          env:
            - {name: BACKUP_ARCHIVE_KEEP, value: {{ quote .Values.archive.keep }}}
            - {name: TMPDIR, value: /tmp}
            - {name: BACKUP_ARCHIVE_METRICS_ADDR, value: ":2389"}
            {{- include "coracle.clientEnv" . | nindent 12 }}
          ports:
            - {name: metrics, containerPort: 2389}
          # A restart would lose the changes that wait for the bucket, so no probe looks at the age.
          readinessProbe: {httpGet: {path: /metrics, port: 2389}, timeoutSeconds: 5}
          resources: {{- toYaml .Values.archive.resources | nindent 12 }}
          {{- include "coracle.restrictions" . | nindent 10 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
            {{- if .Values.archive.filesSecret }}
            - {name: archive, mountPath: /etc/etcd/archive, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}} # for drills, and `kubectl exec ... etcd-backup verify`
        {{- include "coracle.clientTlsVolume" . | nindent 8 }}
        {{- with .Values.archive.filesSecret }}
        - {name: archive, secret: {secretName: {{ . }}, defaultMode: 0440}}
        {{- end }}
{{- end }}
