apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "debros.name" . }}
  {{- include "debros.metadata" . | nindent 2 }}
data:
  voters: {{ quote .Values.replicas }}
  read-replicas: {{ quote .Values.readReplicas.replicas }}
  bootstrap: {{ quote .Values.bootstrap }}
  start.sh: |
    {{- .Files.Get "files/start.sh" | trim | nindent 4 }}
  voter.yaml: |
    {{- toYaml .Values.config | nindent 4 }}
  {{- /* Read replicas never lead, and do not start with a CDC endpoint. */}}
  {{- $config := deepCopy .Values.config }}
  {{- $_ := unset ($config.database | default dict) "change_capture" }}
  read-replica.yaml: |
    {{- toYaml $config | nindent 4 }}
  {{- with .Values.backup }}
  {{- $backup := deepCopy . }}
  {{- range $key, $_ := include "debros.backupKeys" $ | fromYaml }}
    {{- $_ := set $backup.sub $key (printf "$BACKUP_%s" (upper $key)) }}
  {{- end }}
  backup.json: |
    {{- set $backup "version" 1 | toPrettyJson | nindent 4 }}
  {{- end }}
