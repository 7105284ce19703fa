{{- if .Values.tls.issuerRef }}
{{- if .Values.tls.existingSecret }}
{{- fail "set either tls.issuerRef or tls.existingSecret, not both" }}
{{- end }}
{{- $name := include "stemedb.name" . }}
{{- $namespace := .Release.Namespace -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "stemedb.tlsSecret" . }}
  issuerRef:
    {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth]
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ $namespace }}
    {{- range list $name (print "*." $name "-nodes") }}
    - {{ print . "." $namespace ".svc" | quote }}
    - {{ print . "." $namespace ".svc." $.Values.tls.clusterDomain | quote }}
    {{- end }}
    {{- range .Values.tls.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
