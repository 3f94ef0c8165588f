{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "debros.name" . }}
  {{- include "debros.metadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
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
