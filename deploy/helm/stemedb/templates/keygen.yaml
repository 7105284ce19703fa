{{- /*
Creates the Secret with the keys unless it exists. Keys made by a template would change at every
rendering under GitOps. The Secret is no part of the release, so it is kept as the volumes are.

The hook needs nothing of the release, and so cannot deadlock with --wait.
*/}}
{{- define "stemedb.keygenMetadata" -}}
{{ include "stemedb.metadata" (list (first .) "-keygen") }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- if not .Values.keys.existingSecret }}
{{- $name := print (include "stemedb.name" .) "-keygen" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "stemedb.keygenMetadata" (list . -2) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "stemedb.keygenMetadata" (list . -2) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "stemedb.keygenMetadata" (list . -1) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
{{- if .Values.networkPolicy.enabled }}
---
# For namespaces that deny all traffic by default.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stemedb.keygenMetadata" (list . -1) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "stemedb.releaseSelector" . | nindent 6 }}
      app.kubernetes.io/component: keygen
  policyTypes: [Ingress, Egress]
  egress:
    {{- include "stemedb.egress" . | nindent 4 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stemedb.keygenMetadata" (list . 0) | nindent 2 }}
spec:
  backoffLimit: 3
  template:
    metadata:
      labels:
        {{- include "stemedb.labels" . | nindent 8 }}
        app.kubernetes.io/component: keygen
    spec:
      {{- include "stemedb.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: Never
      containers:
        - name: keygen
          {{- include "stemedb.container" . | nindent 10 }}
          {{- include "stemedb.commandResources" . | nindent 10 }}
          args: [cluster, keygen, --kubernetes-secret, {{ include "stemedb.keysSecret" . }}]
{{- end }}
