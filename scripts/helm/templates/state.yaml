{{- $name := printf "%s-state" .Release.Name }}
{{- $exists := .Values.existingCluster }}
{{- $formUntil := "" }}
{{- if not (kindIs "bool" $exists) }}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "status" "readyReplicas" 0 | int }}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" dict }}
{{- $exists = and .Release.IsUpgrade (or (gt $ready 0) (eq (get $before "existing-cluster") "true")) }}
{{- /* An upgrade does not extend it: the pods may be down because their volumes are missing. */}}
{{- $formUntil = get $before "form-until" | default (now | dateModify "24h" | unixEpoch) }}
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
  # A Unix time, or empty. Nodes that start later act as if existing-cluster were true.
  form-until: {{ quote $formUntil }}
