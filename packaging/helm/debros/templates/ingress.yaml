{{- if .Values.ingress.enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "debros.name" . }}
  {{- include "debros.metadata" . | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- $sites := .Values.apps | default list }}
  {{- if .Values.ingress.host }}{{ $sites = prepend $sites .Values.ingress }}{{ end }}
  {{- $tls := list }}
  {{- $hosts := list }}
  {{- range $sites }}
    {{- $names := prepend (.aliases | default list) .host }}
    {{- $hosts = concat $hosts $names }}
    {{- if .tlsSecretName }}{{ $tls = append $tls (dict "hosts" $names "secretName" .tlsSecretName) }}{{ end }}
  {{- end }}
  {{- with $tls }}
  tls: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "debros.name" $ }}
                port: {name: gateway}
    {{- end }}
{{- end }}
