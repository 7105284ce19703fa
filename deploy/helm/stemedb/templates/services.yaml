# For clients. The admin port can erase claims, and must never be added here.
apiVersion: v1
kind: Service
metadata:
  {{- include "stemedb.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "stemedb.nodeSelector" . | nindent 4 }}
  ports:
    - name: client
      port: {{ .Values.service.port }}
      targetPort: client
      appProtocol: {{ include "stemedb.scheme" . }}
---
# For nodes and Prometheus, which must also find a node that is not ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "stemedb.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "stemedb.nodeSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 18180}
    - {name: admin, port: 18181}
    - {name: rpc, port: 18182}
    - {name: gossip, port: 18183, protocol: UDP}
