{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "debros.name" . }}
  {{- include "debros.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "debros.selector" . | nindent 6 }}
      app.kubernetes.io/component: voter
{{- end }}
