{{- if (.Values.prometheusRule).enabled }}
{{- if not .Values.serviceMonitor.enabled }}{{ fail "prometheusRule.enabled needs serviceMonitor.enabled" }}{{ end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "debros.name" . }}
  {{- $own := dict "labels" (.Values.prometheusRule.labels | default dict) }}
  {{- mergeOverwrite (include "debros.metadata" . | fromYaml) $own | toYaml | nindent 2 }}
spec:
  {{- /* The operator names the job after the Service that it scrapes. */}}
  {{- $selector := printf `job="%s-headless",namespace=%q` (include "debros.name" .) .Release.Namespace }}
  {{- .Files.Get "files/alerts.yaml" | replace `job="debros"` $selector | fromYaml | toYaml | nindent 2 }}
{{- end }}
