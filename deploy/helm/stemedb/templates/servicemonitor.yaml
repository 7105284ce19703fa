{{- $monitor := .Values.monitoring.serviceMonitor }}
{{- if $monitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
    {{- with $monitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "stemedb.nodeSelector" . | nindent 6 }}
  endpoints:
    # The client port has the same metrics, so Prometheus needs no way to the admin port.
    - port: client
      path: /metrics
      interval: {{ $monitor.interval }}
      scheme: {{ include "stemedb.scheme" . }}
      authorization:
        credentials: {name: {{ include "stemedb.keysSecret" . | quote }}, key: metrics.key}
      {{- with include "stemedb.tlsSecret" . }}
      tlsConfig:
        serverName: {{ include "stemedb.host" $ }}
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
      relabelings:
        # Rules and dashboards select this job. By default it would be the name of the Service.
        - {action: replace, targetLabel: job, replacement: stemedb}
        # By default it would be the pod's address, which changes at every restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
