{{- if .Values.backup.claimName }}
{{- $args := list (printf "/backups/%s" (.Values.backup.folder | default .Release.Name)) "--keep" .Values.backup.keep -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ not .Values.replicas }}
  # A backup folder has one writer at a time.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A hung Job would block all later ones. The default is for --reuse-values from an older chart.
      activeDeadlineSeconds: {{ .Values.backup.timeoutSeconds | default 21600 | int }}
      template:
        {{- include "distrikv.backupPod" (dict "root" . "name" "backup" "args" $args) | nindent 8 }}
{{- end }}
