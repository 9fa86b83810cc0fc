{{/* The labels that select the pods of the nodes. */}}
{{- define "distrikv.selector" -}}
app.kubernetes.io/name: distrikv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "distrikv.labels" -}}
app.kubernetes.io/name: distrikv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* A pod's host name is POD.DOMAIN. */}}
{{- define "distrikv.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The host name of the client Service. */}}
{{- define "distrikv.service" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* It does not depend on `replicas`, so that growing and shrinking restart no pod. */}}
{{- define "distrikv.initialHosts" -}}
{{- range $ordinal := until (int .Values.initialNodes) -}}
{{ if $ordinal }},{{ end }}{{ $.Release.Name }}-{{ $ordinal }}.{{ include "distrikv.domain" $ }}
{{- end }}
{{- end }}

{{/* The value `affinity` as JSON, with a preference for machines that have the fewest nodes. */}}
{{- define "distrikv.affinityApart" -}}
{{- $key := "preferredDuringSchedulingIgnoredDuringExecution" }}
{{- $given := .Values.affinity | default dict | deepCopy }}
{{- $selector := dict "matchLabels" (include "distrikv.selector" . | fromYaml) }}
{{- $apart := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- $anti := $given.podAntiAffinity | default dict }}
{{- set $given "podAntiAffinity" (set $anti $key (append (get $anti $key | default list) $apart)) | toJson }}
{{- end }}

{{- define "distrikv.secretName" -}}
{{ .Values.security.secretName | default (printf "%s-credentials" .Release.Name) }}
{{- end }}

{{/* The fields that all pods have. */}}
{{- define "distrikv.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- $defaults := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") "fsGroupChangePolicy" "OnRootMismatch" }}
  {{- mergeOverwrite $defaults (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The fields that all containers have. */}}
{{- define "distrikv.container" -}}
{{- $repository := required "image.repository is required: build scripts/docker/Dockerfile and push it to your registry" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The environment in which `distrikv` finds the cluster and logs in. */}}
{{- define "distrikv.clientEnvironment" -}}
- name: DISTRIKV_NODES
  value: {{ include "distrikv.initialHosts" . | replace "," ":7001," }}:7001
{{- if .Values.security.enabled }}
- name: DISTRIKV_CREDENTIALS
  value: /etc/distrikv/credentials
{{- end }}
{{- end }}

{{- define "distrikv.credentialsMount" -}}
{{- if .Values.security.enabled -}}
- {name: credentials, mountPath: /etc/distrikv/credentials, readOnly: true}
{{- end }}
{{- end }}

{{/* The files belong to root and to the fsGroup. Nodes refuse keys that others can read. */}}
{{- define "distrikv.credentialsVolume" -}}
{{- if .Values.security.enabled -}}
- name: credentials
  secret:
    secretName: {{ include "distrikv.secretName" . | quote }}
    defaultMode: 288 # 0440
{{- end }}
{{- end }}

{{/* The pod template of a Job that runs `distrikv` on the backup volume. Takes a dict of root, name and args. */}}
{{- define "distrikv.backupPod" -}}
{{- $name := .name }}
{{- $args := .args }}
{{- with .root -}}
metadata:
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
spec:
  {{- include "distrikv.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: {{ $name }}
      {{- include "distrikv.container" . | nindent 6 }}
      command: [distrikv, {{ $name }}]
      args: {{ toJson $args }}
      env:
        {{- include "distrikv.clientEnvironment" . | nindent 8 }}
      resources: {{ toJson .Values.backup.resources }}
      volumeMounts:
        - {name: backups, mountPath: /backups}
        - {name: scratch, mountPath: /var/tmp}
        {{- include "distrikv.credentialsMount" . | nindent 8 }}
  volumes:
    - name: backups
      persistentVolumeClaim:
        claimName: {{ required "backup.claimName is required: it names the volume with the backups" .Values.backup.claimName | quote }}
    - {name: scratch, emptyDir: {}}
    {{- include "distrikv.credentialsVolume" . | nindent 4 }}
{{- end }}
{{- end }}
