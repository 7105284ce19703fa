# docs/guide/kubernetes.md explains these values by task.

# The number of nodes. The cluster admits and drains nodes to follow it; 0 stops all of them and
# keeps their data.
replicas: 3

image:
  # Your registry's copy of the image, like registry.example.com/stemedb.
  repository: stemedb
  # Default: the chart's appVersion.
  tag: ""
  # Like sha256:…; it takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets.
  pullSecrets: []

# Node settings by the variable names in docs/settings.toml, like `STEMEDB_INDEX_ENGINE: fjall`.
# They override what the chart sets.
settings: {}

# No limits by default: a node's memory grows with its records (docs/guide/sizing.md).
resources:
  requests:
    cpu: 500m
    memory: 1Gi

# One volume for each node. Kubernetes refuses to change these values after the installation.
storage:
  size: 10Gi
  # Default: the cluster's default class.
  className: ""

keys:
  # A Secret with cluster.key, root.key and metrics.key. Default: a hook creates NAME-keys once.
  existingSecret: ""

# For clients. It never has the admin port.
service:
  type: ClusterIP
  port: 18180
  annotations: {}

# HTTPS on the client port and the admin port. Either of the first two values turns it on.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # The cert-manager issuer of a new Certificate, like {kind: ClusterIssuer, name: internal}.
  issuerRef: {}
  # Names for that Certificate besides those of the Services.
  dnsNames: []
  clusterDomain: cluster.local

backup:
  # Like s3://bucket/folder. If empty, there are no backups.
  address: ""
  # A Secret with backup.key, which encrypts backups and is needed to restore them.
  keySecret: ""

# The object store for both backup and restore.
bucket:
  region: ""
  # The URL of a store other than Amazon's.
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role instead, see
  # serviceAccount.annotations.
  credentialsSecret: ""

# Used only when all volumes are empty, so it may stay set.
restore:
  # Like s3://bucket/folder.
  from: ""
  # The cluster's id, if that address has the backups of several.
  cluster: ""
  # Leaves out records that were received later, like "2026-03-01T12:00:00Z".
  until: ""
  # The ids of restored clusters whose records the two values above may leave out, comma-separated.
  # A restore that needs it is refused, and names the ids.
  discard: ""

zones:
  # Takes each node's zone from the label topology.kubernetes.io/zone of its Kubernetes node. This
  # needs a ClusterRole that may get nodes.
  fromNodeLabel: true
  # DoNotSchedule leaves a pod pending rather than spread pods unevenly over zones.
  whenUnsatisfiable: ScheduleAnyway

shutdown:
  # How long a stopping node keeps serving, until every proxy has dropped it from the Service.
  noticeSeconds: 10
  # The time that a node has to hand over its records after scaling down, or to wait until the
  # cluster can spare it. In a healthy cluster a restart takes seconds.
  gracePeriodSeconds: 3600

# How long a restarted node must be ready before a rolling update stops the next one.
minReadySeconds: 15

# How long a node may take until it listens. A restore happens in that time.
startupSecondsMax: 86400

# Lets evictions take one node at a time.
podDisruptionBudget:
  enabled: true

networkPolicy:
  enabled: true
  # Who may reach the client port, as NetworkPolicy peers; include Prometheus. Default: everyone.
  clients: []
  # Who may reach the admin port. Default: nobody; kubectl exec and port-forward still work.
  operators: []
  # The TCP ports that nodes may connect to at any address: those of the API server, of Amazon's S3
  # and of login issuers. DNS and the ports of bucket.endpoint and tracing.endpoint are added.
  egressPorts: [443, 6443, 8443]
  # Further NetworkPolicy egress rules.
  extraEgress: []

logging:
  # Or text.
  format: json
  # Also writes the audit log to standard output, as JSON lines.
  audit: false

tracing:
  # An OpenTelemetry collector for OTLP over HTTP, like http://collector.monitoring:4318.
  endpoint: ""
  samplePercent: 1

monitoring:
  # For the Prometheus Operator. The labels are those by which your Prometheus selects objects.
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 15s
  rules:
    enabled: false
    labels: {}
    # The base URL of the alerts' runbook links. Default: Prometheus' external label `runbooks`.
    runbooks: ""
  # A ConfigMap for Grafana's sidecar.
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}

serviceAccount:
  # Like eks.amazonaws.com/role-arn, for a role that may use the bucket.
  annotations: {}

# Both meet the `restricted` Pod Security Standard. Where the platform assigns ids, as OpenShift
# does, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Default: pods prefer different Kubernetes nodes.
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Default: the name of the release, with `-stemedb` unless it contains that.
fullnameOverride: ""
