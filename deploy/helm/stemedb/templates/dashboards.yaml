{{- $dashboards := .Values.monitoring.dashboards }}
{{- if $dashboards.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stemedb.metadata" (list . "-dashboards") | nindent 2 }}
    {{- with $dashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $dashboards.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- /* The sidecar puts the files of all ConfigMaps into one folder, hence the prefix. */}}
  {{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
  stemedb-{{ base $path }}: |
    {{- $.Files.Get $path | trim | nindent 4 }}
  {{- end }}
{{- end }}
