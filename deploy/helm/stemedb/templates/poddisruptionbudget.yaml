{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
spec:
  # With two copies, any two nodes may be the only owners of a partition.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "stemedb.nodeSelector" . | nindent 6 }}
{{- end }}
