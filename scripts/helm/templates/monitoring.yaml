{{- define "distrikv.scrapeSecurity" }}
      {{- if .Values.security.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "distrikv.service" . }}
        ca:
          secret: {name: {{ include "distrikv.secretName" . | quote }}, key: ca.pem}
      authorization:
        credentials:
          name: {{ .Values.monitoring.tokenSecretName | default (printf "%s-monitor" .Release.Name) | quote }}
          key: token
      {{- end }}
{{- end }}
{{- if .Values.monitoring.scrape }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (dict) .Values.monitoring.labels (include "distrikv.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # Only the headless Service has these labels, so each node is scraped once.
  selector:
    matchLabels:
      {{- include "distrikv.selector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      {{- include "distrikv.scrapeSecurity" . }}
      # The alert rules need one job for each cluster, and an instance that outlasts a pod's address.
      relabelings:
        - {action: replace, targetLabel: job, replacement: distrikv/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    {{- if .Values.monitoring.queueFolders }}
    - port: http
      path: /metrics/queues
      params:
        folder: {{ toJson .Values.monitoring.queueFolders }}
      interval: 30s
      scrapeTimeout: 20s
      {{- include "distrikv.scrapeSecurity" . }}
      # Each node reports all queues, so two are enough. Only `up` keeps this job's name.
      relabelings:
        - {action: keep, sourceLabels: [__meta_kubernetes_pod_name], regex: ".*-[01]"}
        - {action: replace, targetLabel: job, replacement: queues-distrikv/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      metricRelabelings:
        - {action: replace, targetLabel: job, replacement: distrikv/{{ .Release.Namespace }}/{{ .Release.Name }}}
    {{- end }}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (dict) .Values.monitoring.labels (include "distrikv.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  {{- $rules := .Files.Get "alerts.yml" }}
  {{- if not (contains "groups:" $rules) }}
  {{- fail "the chart's alerts.yml has no rules: it must be a symbolic link to scripts/prometheus/alerts.yml" }}
  {{- end }}
  {{- nindent 2 $rules }}
{{- end }}
