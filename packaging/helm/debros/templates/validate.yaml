{{- /* Checks that values.schema.json cannot express, or cannot explain. Renders nothing. */}}
{{- $name := include "debros.name" . }}
{{- /* Pods have a label of at most 63 characters with this name, "-read" and a hash. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,45}[a-z0-9])?$" $name) }}
  {{- fail (printf "%q must be a DNS label of at most 47 characters that starts with a letter; set fullnameOverride" $name) }}
{{- end }}
{{- if and .Values.ingress.enabled (not (and .Values.gateway.enabled .Values.ingress.host)) }}
  {{- fail "ingress.enabled needs ingress.host and gateway.enabled" }}
{{- end }}

{{- $rejected := dict
  "the chart sets it" (list
    "node.id" "node.type" "node.data_dir" "node.key_file" "node.listen_addresses" "http.host" "http.auth_file"
    "discovery.http_adv_address" "discovery.raft_adv_address" "gateway.listen_addr" "raft.host" "raft.non_voter"
    "database.rqlite_port" "database.rqlite_raft_port" "database.rqlite_join_address"
    "cluster.join_as" "cluster.bootstrap_expect" "cluster.bootstrap_expect_timeout")
  "use existingSecret" (list "cluster.secret" "cluster.secret_file")
  "the probes and the hook use plain HTTP" (list "http.tls_cert_file")
  "every restart would shrink the cluster" (list "cluster.remove_on_shutdown")
  "run \"debros restore\" after the install" (list "database.auto_restore_file")
}}
{{- range $why, $paths := $rejected }}
  {{- range $paths }}
    {{- $path := splitList "." . }}
    {{- if hasKey (get $.Values.config (first $path) | default dict) (last $path) }}
      {{- fail (printf "config.%s cannot be set: %s" . $why) }}
    {{- end }}
  {{- end }}
{{- end }}
