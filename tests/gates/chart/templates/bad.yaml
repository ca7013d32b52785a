{{- if .Values.tls }}
kind: [never closed
{{- end }}
