# See docs/operating/kubernetes.md.

# No image is published. Build the Dockerfile, and push it to your own registry.
image:
  repository: debros
  # Default: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Voters: 3 tolerate one failure, 5 tolerate two. Change it with "helm upgrade", not "kubectl scale".
replicas: 3
# Whether empty voters may start a cluster once. A hook ends that permission as soon as the cluster runs.
bootstrap: true
# By pod ordinal; higher is preferred, and the default is 0. [2, 1] prefers pod 0 as the leader, then pod 1.
leaderPriorities: []

readReplicas:
  replicas: 0
  # Each of these defaults to the voters' value.
  resources: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# A Secret with cluster-secret, auth.json and admin-password; for the ServiceMonitor also metrics-username and
# metrics-password. Default: generated on install. Set it with Argo CD and "helm template", which cannot read that one back.
# During a rotation, its cluster-secret is "CURRENT next:NEW".
existingSecret: ''

# Kubernetes does not let these change after the install.
persistence:
  size: 10Gi
  # Default: the cluster's default class.
  storageClass: ''

# The memory limit, at least 512Mi, sizes the database cache. The memory request defaults to the limit.
resources:
  requests:
    cpu: 500m
  limits:
    memory: 2Gi

# The nodes' configuration file (docs/reference/config.md). It is stored in a ConfigMap, so put secrets in extraEnvFrom.
config:
  node:
    # Otherwise anybody can make a wallet, sign in and claim unused namespaces.
    require_wallet_grant: true
  gateway:
    require_auth: true
  logging:
    format: json

# Runs in every node, on port 8080.
gateway:
  enabled: true

# Apps to host (docs/deploy.md). The Ingress terminates HTTPS, and gets a rule for each. For example:
#   [{namespace: board, host: example.org, aliases: [www.example.org], tlsSecretName: board-tls}]
apps: []

# Exposes the apps, and the gateway at "host". List the controller's addresses in config.gateway.trusted_proxies.
ingress:
  enabled: false
  className: ''
  host: ''
  tlsSecretName: ''
  annotations: {}

# Automatic backups and the off-site archive, with the fields of docs/operating/automatic-backups.md. For example:
#   {type: s3, interval: 1h, sub: {region: eu-west-1, bucket: my-backups, path: debros/db.sqlite.gz}}
backup: {}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The alerts of files/alerts.yaml. Needs the ServiceMonitor.
prometheusRule:
  enabled: false
  labels: {}

# Lets a drain evict one voter at a time. A single voter gets no budget.
podDisruptionBudget:
  enabled: true

# ScheduleAnyway prefers an even spread; DoNotSchedule requires it.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ''

podAnnotations: {}
podLabels: {}
serviceAccount:
  # For example, the IAM role that may write backups.
  annotations: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  # Otherwise every start would make the node's private files readable by the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Part of the members' names and addresses, so do not change them after the install.
fullnameOverride: ''
clusterDomain: cluster.local
