{{- $name := include "stemedb.name" . }}
{{- $scheme := include "stemedb.scheme" . | upper }}
{{- $secrets := dict "keys" (include "stemedb.keysSecret" .) }}
{{- with include "stemedb.tlsSecret" . }}{{ $_ := set $secrets "tls" . }}{{ end }}
{{- with .Values.backup.keySecret }}{{ $_ := set $secrets "backup" . }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # New nodes found the cluster together: none is ready before all have started.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "stemedb.nodeSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector := include "stemedb.nodeSelector" . | fromYaml }}
        {{- merge $selector .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "stemedb.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ int .Values.shutdown.gracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels:
              {{- include "stemedb.nodeSelector" . | nindent 14 }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "stemedb.nodeSelector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: stemedb
          {{- include "stemedb.container" . | nindent 10 }}
          args: [serve]
          env:
            {{- include "stemedb.env" . | trim | nindent 12 }}
          {{- with .Values.bucket.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: client, containerPort: 18180}
            - {name: admin, containerPort: 18181}
            - {name: rpc, containerPort: 18182}
            - {name: gossip, containerPort: 18183, protocol: UDP}
          # The probes have their own grace period: a node that hangs must not get the pod's.
          startupProbe:
            httpGet: {path: /v1/health, port: client, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.startupSecondsMax 2 }}
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /v1/health, port: client, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /v1/ready, port: client, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stemedb}
            {{- range $volume, $_ := $secrets }}
            - {name: {{ $volume }}, mountPath: /etc/stemedb/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # Mode 0440, since a node refuses a world-readable key.
        {{- range $volume, $secret := $secrets }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # Volumes outlive scaling and uninstalling, which is the default of Kubernetes.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
