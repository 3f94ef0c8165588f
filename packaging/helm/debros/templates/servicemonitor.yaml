{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "debros.name" . }}
  {{- $own := dict "labels" (.Values.serviceMonitor.labels | default dict) }}
  {{- mergeOverwrite (include "debros.metadata" . | fromYaml) $own | toYaml | nindent 2 }}
spec:
  # The headless Service lists every pod once, ready or not.
  selector:
    matchLabels:
      {{- include "debros.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      basicAuth:
        username: {name: {{ include "debros.secret" . | quote }}, key: metrics-username}
        password: {name: {{ include "debros.secret" . | quote }}, key: metrics-password}
{{- end }}
