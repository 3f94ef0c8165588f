{{- if not .Values.existingSecret }}
{{- $name := include "debros.name" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "debros.metadata" . | nindent 2 }}
  annotations:
    # The volumes and the backups that it decrypts outlive the release, too.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
type: Opaque
# Without access to the cluster, every rendering has new values. This makes Kubernetes reject them.
immutable: true
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace $name).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- range $i := until (int .Values.replicas) }}
    {{- $claim := printf "data-%s-%d" $name $i }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
      {{- fail (printf "the claim %s exists, but the Secret %s does not. A new one would replace the passwords and the key of the backups. Restore it, or set existingSecret" $claim $name) }}
    {{- end }}
  {{- end }}
  {{- $admin := dict "username" "admin" "password" (randAlphaNum 32) "perms" (list "all") }}
  {{- /* 0.3.0 does not start with a permission that it does not know. */}}
  {{- $scrape := eq (toString (.Values.image.tag | default .Chart.AppVersion)) "0.3.0" | ternary "status" "metrics" }}
  {{- $metrics := dict "username" "metrics" "password" (randAlphaNum 32) "perms" (list $scrape) }}
  {{- $probes := dict "username" "*" "perms" (list "ready") }}
  admin-password: {{ b64enc $admin.password }}
  auth.json: {{ list $admin $metrics $probes | toJson | b64enc }}
  cluster-secret: {{ randAlphaNum 64 | b64enc }}
  metrics-password: {{ b64enc $metrics.password }}
  metrics-username: {{ b64enc $metrics.username }}
  {{- end }}
{{- end }}
