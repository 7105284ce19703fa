{{/*
The variables of a node, as a map. An empty one is left out later. None may depend on the number of
replicas, or scaling would restart every node.
*/}}
{{- define "stemedb.settings" -}}
{{- $name := include "stemedb.name" . -}}
STEMEDB_DATA_DIR: /var/lib/stemedb
# For commands in the pod, whose root is read-only. An emptyDir would hold up `kubectl drain`.
STEMEDB_KEY_DIR: /var/lib/stemedb/signing-keys
TMPDIR: /dev/shm
# A node reads these as [::] if its pod's address is IPv6.
STEMEDB_BIND_ADDR: 0.0.0.0:18180
STEMEDB_ADMIN_ADDR: 0.0.0.0:18181
STEMEDB_RPC_ADDR: 0.0.0.0:18182
STEMEDB_GOSSIP_ADDR: 0.0.0.0:18183
STEMEDB_SEEDS: {{ $name }}-nodes:18183
STEMEDB_CLUSTER_MEMBERSHIP: automatic
STEMEDB_KUBERNETES_STATEFUL_SET: {{ $name }}
STEMEDB_CLUSTER_KEY_FILE: /etc/stemedb/keys/cluster.key
STEMEDB_ACCESS_ROOT_KEY_FILE: /etc/stemedb/keys/root.key
STEMEDB_ACCESS_METRICS_KEY_FILE: /etc/stemedb/keys/metrics.key
STEMEDB_SHUTDOWN_NOTICE_MS: {{ .Values.shutdown.noticeSeconds }}s
{{- /* The notice and the stop itself must still fit into the grace period. */}}
{{- $rest := sub .Values.shutdown.gracePeriodSeconds (add .Values.shutdown.noticeSeconds 20) }}
STEMEDB_SHUTDOWN_WAIT_MS: {{ $rest | max 0 | min 86400 }}s
STEMEDB_LOGGING_FORMAT: {{ .Values.logging.format }}
STEMEDB_BACKUP_ADDRESS: {{ quote .Values.backup.address }}
STEMEDB_RESTORE_FROM: {{ quote .Values.restore.from }}
STEMEDB_RESTORE_CLUSTER: {{ quote .Values.restore.cluster }}
STEMEDB_RESTORE_UNTIL: {{ quote .Values.restore.until }}
STEMEDB_RESTORE_DISCARD: {{ quote .Values.restore.discard }}
AWS_REGION: {{ quote .Values.bucket.region }}
AWS_ENDPOINT: {{ quote .Values.bucket.endpoint }}
{{- if hasPrefix "http://" .Values.bucket.endpoint }}
AWS_ALLOW_HTTP: true
{{- end }}
{{- if .Values.backup.keySecret }}
STEMEDB_BACKUP_KEY_FILE: /etc/stemedb/backup/backup.key
{{- end }}
{{- if .Values.logging.audit }}
STEMEDB_AUDIT_STDOUT: true
{{- end }}
{{- if .Values.tracing.endpoint }}
OTEL_EXPORTER_OTLP_ENDPOINT: {{ quote .Values.tracing.endpoint }}
STEMEDB_TRACING_SAMPLE_PERCENT: {{ .Values.tracing.samplePercent }}
{{- end }}
{{- if include "stemedb.tlsSecret" . }}
STEMEDB_HTTP_TLS_CERT_FILE: /etc/stemedb/tls/tls.crt
STEMEDB_HTTP_TLS_KEY_FILE: /etc/stemedb/tls/tls.key
# For the commands that operators run in the pod.
STEMEDB_URL: https://127.0.0.1:18180
STEMEDB_ADMIN_URL: https://127.0.0.1:18181
STEMEDB_CA: /etc/stemedb/tls/ca.crt
{{- end }}
{{- end }}

{{/* The `env` of a node. */}}
{{- define "stemedb.env" -}}
{{- $fields := dict "STEMEDB_NODE_NAME" "metadata.name" "STEMEDB_ADVERTISE_HOST" "status.podIP" -}}
{{- if .Values.zones.fromNodeLabel }}
{{- $_ := set $fields "STEMEDB_KUBERNETES_NODE" "spec.nodeName" }}
{{- end }}
{{- range $name, $path := $fields }}
{{- if not (hasKey $.Values.settings $name) }}
- name: {{ $name }}
  valueFrom: {fieldRef: {fieldPath: {{ $path }}}}
{{- end }}
{{- end }}
{{- $settings := mergeOverwrite (include "stemedb.settings" . | fromYaml) .Values.settings }}
{{- range $name, $value := $settings }}
{{- /* Go would print a million as 1e+06, and JSON does not. */}}
{{- with kindIs "string" $value | ternary $value (toJson $value) }}
- name: {{ $name }}
  value: {{ quote . }}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
