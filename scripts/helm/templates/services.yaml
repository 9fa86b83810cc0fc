# Gives each pod its host name. Nodes must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.selector" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "distrikv.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: rpc, port: 7001, targetPort: rpc}
    - {name: events, port: 7002, targetPort: events}
    - {name: peer, port: 7003, targetPort: peer}
    - {name: watch, port: 7004, targetPort: watch}
---
# Leads to the ready nodes: for HTTP, and as the seed of the client libraries.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "distrikv.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: rpc, port: 7001, targetPort: rpc}
