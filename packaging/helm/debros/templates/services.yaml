apiVersion: v1
kind: Service
metadata:
  name: {{ include "debros.name" . }}-headless
  {{- include "debros.metadata" . | nindent 2 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  # Pods must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "debros.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 4001, targetPort: client}
    - {name: http, port: 5001, targetPort: http}
    - {name: raft, port: 7001, targetPort: raft}
{{- range $component, $suffix := include "debros.components" . | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "debros.name" $ }}{{ $suffix }}
  {{- include "debros.metadata" $ | nindent 2 }}
    app.kubernetes.io/component: {{ $component }}
spec:
  selector:
    {{- include "debros.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  ports:
    - {name: client, port: 4001, targetPort: client}
    - {name: http, port: 5001, targetPort: http}
    {{- if $.Values.gateway.enabled }}
    - {name: gateway, port: 8080, targetPort: gateway}
    {{- end }}
{{- end }}
