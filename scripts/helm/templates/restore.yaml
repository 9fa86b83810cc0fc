{{- if .Values.restore.folder }}
{{- $args := prepend .Values.restore.args (printf "/backups/%s" .Values.restore.folder) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-restore
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
spec:
  # A new attempt resumes the restore. Exit codes 1 and 2 mean a wrong backup or command, which no attempt fixes.
  backoffLimit: 6
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {operator: In, values: [1, 2]}
  template:
    {{- include "distrikv.backupPod" (dict "root" . "name" "restore" "args" $args) | nindent 4 }}
{{- end }}
