{{- $tls := include "stemedb.tlsSecret" . -}}
# Sends a query through the Service, with the root key. It writes nothing.
apiVersion: v1
kind: Pod
metadata:
  {{- include "stemedb.metadata" (list . "-test") | nindent 2 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # It stays after the test, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "stemedb.pod" . | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: query
      {{- include "stemedb.container" . | nindent 6 }}
      {{- include "stemedb.commandResources" . | nindent 6 }}
      # A prefix concerns every partition, so every node must answer.
      args: [query, --prefix, "helm-test://", --consistency, all, --json]
      env:
        - {name: STEMEDB_URL, value: {{ include "stemedb.url" . | quote }}}
        - {name: STEMEDB_ACCESS_KEY_FILE, value: /etc/stemedb/root.key}
        {{- if $tls }}
        - {name: STEMEDB_CA, value: /etc/stemedb/ca.crt}
        {{- end }}
      volumeMounts:
        - {name: credentials, mountPath: /etc/stemedb, readOnly: true}
  volumes:
    - name: credentials
      projected:
        defaultMode: 288 # 0440
        sources:
          - secret:
              name: {{ include "stemedb.keysSecret" . | quote }}
              items: [{key: root.key, path: root.key}]
          {{- with $tls }}
          - secret:
              name: {{ quote . }}
              items: [{key: ca.crt, path: ca.crt}]
          {{- end }}
