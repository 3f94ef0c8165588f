{{- with include "debros.backupKeys" . | fromYaml }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "debros.name" $ }}-backup-keys
  {{- include "debros.metadata" $ | nindent 2 }}
type: Opaque
data:
  {{- range $key, $value := . }}
  {{- /* Escaped, because the node substitutes variables before it parses the JSON. */}}
  {{ $key }}: {{ toRawJson $value | trimPrefix `"` | trimSuffix `"` | b64enc | quote }}
  {{- end }}
{{- end }}
