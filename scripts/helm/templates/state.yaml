{{- $name := printf "%s-state" .Release.Name }}
{{- $exists := .Values.existingCluster }}
{{- if not (kindIs "bool" $exists) }}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "status" "readyReplicas" 0 | int }}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "existing-cluster" "" }}
{{- $exists = and .Release.IsUpgrade (or (gt $ready 0) (eq $before "true")) }}
{{- end -}}
# Nodes read this at each start. It is not in the pod template, so that a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
data:
  existing-cluster: {{ quote $exists }}
