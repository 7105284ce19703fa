{{/* A StatefulSet's name may have 52 characters: its pods get a label with a longer one. */}}
{{- define "stemedb.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains "stemedb" $name) }}{{ $name = print $name "-stemedb" }}{{ end -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "stemedb.releaseSelector" -}}
app.kubernetes.io/name: stemedb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, and neither the hook's pod nor the test's. */}}
{{- define "stemedb.nodeSelector" -}}
{{ include "stemedb.releaseSelector" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Not for the nodes' pods: a new chart version alone must not restart them. */}}
{{- define "stemedb.labels" -}}
{{ include "stemedb.releaseSelector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Takes the root context and the suffix of the name. More labels can follow it. */}}
{{- define "stemedb.metadata" -}}
{{- $root := first . -}}
name: {{ include "stemedb.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "stemedb.labels" $root | nindent 2 }}
{{- end }}

{{- define "stemedb.keysSecret" -}}
{{ .Values.keys.existingSecret | default (print (include "stemedb.name" .) "-keys") }}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "stemedb.tlsSecret" -}}
{{- if .Values.tls.issuerRef }}{{ include "stemedb.name" . }}-tls
{{- else }}{{ .Values.tls.existingSecret }}
{{- end }}
{{- end }}

{{- define "stemedb.scheme" -}}
{{ if include "stemedb.tlsSecret" . }}https{{ else }}http{{ end }}
{{- end }}

{{- define "stemedb.host" -}}
{{ include "stemedb.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "stemedb.url" -}}
{{ include "stemedb.scheme" . }}://{{ include "stemedb.host" . }}:{{ .Values.service.port }}
{{- end }}

{{/* The port of a URL. */}}
{{- define "stemedb.port" -}}
{{- $url := urlParse . -}}
{{- $default := eq $url.scheme "http" | ternary 80 443 -}}
{{ regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default $default }}
{{- end }}

{{/* What all pods share. */}}
{{- define "stemedb.pod" -}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What all containers share. */}}
{{- define "stemedb.container" -}}
{{- with .Values.image -}}
{{- if .digest -}}
image: {{ print .repository "@" .digest | quote }}
{{- else -}}
image: {{ print .repository ":" (.tag | default $.Chart.AppVersion) | quote }}
{{- end }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* For the hook and the test: a namespace with a quota refuses pods that state none. */}}
{{- define "stemedb.commandResources" -}}
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {cpu: 500m, memory: 128Mi}
{{- end }}

{{/* The rules that let a pod reach DNS, the API server, the bucket and the collector. */}}
{{- define "stemedb.egress" -}}
{{- $ports := toStrings .Values.networkPolicy.egressPorts -}}
{{- range compact (list .Values.bucket.endpoint .Values.tracing.endpoint) }}
{{- $ports = append $ports (include "stemedb.port" .) }}
{{- end -}}
- ports:
    - {protocol: UDP, port: 53}
    - {protocol: TCP, port: 53}
    {{- /* A policy sees the port of the pod behind the Service, which for OpenShift is this. */}}
    - {protocol: UDP, port: 5353}
    - {protocol: TCP, port: 5353}
    {{- range uniq $ports }}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
{{- with .Values.networkPolicy.extraEgress }}
{{ toYaml . }}
{{- end }}
{{- end }}
