{{- $rules := .Values.monitoring.rules }}
{{- if $rules.enabled }}
{{- $recording := .Files.Get "files/recording.rules.yml" | fromYaml }}
{{- $text := .Files.Get "files/alerts.rules.yml" }}
{{- with $rules.runbooks }}
{{- $text = replace "{{ $externalLabels.runbooks }}" (trimSuffix "/" .) $text }}
{{- end }}
{{- $alerts := fromYaml $text }}
{{- /* This alert is for a load balancer. In a shared Prometheus it would match every probe. */}}
{{- range $group := $alerts.groups }}
{{- $kept := list }}
{{- range $group.rules }}
{{- if ne .alert "StemeDBCertificateExpires" }}{{ $kept = append $kept . }}{{ end }}
{{- end }}
{{- $_ := set $group "rules" $kept }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
    {{- with $rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    {{- concat $recording.groups $alerts.groups | toYaml | nindent 4 }}
{{- end }}
