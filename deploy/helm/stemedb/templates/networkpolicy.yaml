{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
spec:
  # The test's pod as well, which needs DNS and the nodes.
  podSelector:
    matchLabels:
      {{- include "stemedb.releaseSelector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {protocol: TCP, port: 18182}
        - {protocol: UDP, port: 18183}
      from:
        - podSelector:
            matchLabels:
              {{- include "stemedb.nodeSelector" . | nindent 14 }}
    - ports:
        - {protocol: TCP, port: 18180}
      {{- with .Values.networkPolicy.clients }}
      from:
        # The test, and `cluster doctor` in a node's pod.
        - podSelector:
            matchLabels:
              {{- include "stemedb.releaseSelector" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .Values.networkPolicy.operators }}
    - ports:
        - {protocol: TCP, port: 18181}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "stemedb.nodeSelector" . | nindent 14 }}
    {{- include "stemedb.egress" . | nindent 4 }}
{{- end }}
