{{- /* A CronJob's name has at most 52 characters, and a Service's starts with a letter. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,43}[a-z0-9])?$" .Release.Name) }}
{{- fail "the release name must start with a letter, and have at most 45 characters of a-z, 0-9 and -" }}
{{- end }}
{{- if and .Values.replicas (lt (int .Values.replicas) (int .Values.initialNodes)) }}
{{- fail (printf "replicas must be at least initialNodes (%v), or 0 to stop the cluster" .Values.initialNodes) }}
{{- end }}
{{- range list "data" "node" "host" "init" "initial-hosts" "credentials" "topology" "join" "zone" "cluster-name" "http-port" "rpc-port" "events-port" "peer-port" "watch-port" }}
{{- if hasKey $.Values.options . }}
{{- fail (printf "options.%s is not allowed: the chart decides it" .) }}
{{- end }}
{{- end }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "distrikv.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ int .Values.replicas }}
  # No node becomes ready alone, so all must start together.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "distrikv.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "distrikv.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "distrikv.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.shutdownDelaySeconds 60 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- $affinity := .Values.affinity }}
      {{- $constraints := dict "topology.kubernetes.io/zone" .Values.spread.zones }}
      {{- if eq .Values.spread.machines "DoNotSchedule" }}
      {{- $_ := set $constraints "kubernetes.io/hostname" "DoNotSchedule" }}
      {{- else }}
      {{- /* Not a constraint: beside that on zones, the scheduler would ignore it on machines without a zone. */}}
      {{- $affinity = include "distrikv.affinityApart" . | fromJson }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $rule := $constraints }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          # Otherwise a machine that takes no pods, such as a control plane, counts as an empty one.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "distrikv.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: distrikv
          {{- include "distrikv.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              if [ -n "$FORM_UNTIL" ] && [ "$(date +%s)" -gt "$FORM_UNTIL" ]; then export DISTRIKVD_EXISTING_CLUSTER=true; fi
              [ "$DISTRIKVD_EXISTING_CLUSTER" = true ] || distrikvd --data=/var/lib/distrikv/data --init >/dev/null
              exec distrikvd "$@"
            - distrikvd
          args:
            - --data=/var/lib/distrikv/data
            - --node=$(POD_NAME)
            - --host=$(POD_NAME).{{ include "distrikv.domain" . }}
            - --initial-hosts={{ include "distrikv.initialHosts" . }}
            {{- if .Values.initialCompression }}
            - --initial-compression
            {{- end }}
            # Leads to all pods, so that initial nodes that have lost their volumes find the later ones.
            - --join={{ include "distrikv.domain" . }}:7001
            - --cluster-name={{ .Release.Name }}
            {{- if .Values.security.enabled }}
            - --credentials=/etc/distrikv/credentials
            {{- end }}
            {{- range $name, $value := .Values.options }}
            {{- /* toJson keeps large numbers out of scientific notation. */}}
            - {{ printf "--%s=%s" $name (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Empty, and so ignored, unless Kubernetes copies the machine's zone to the pod.
            - name: DISTRIKVD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            # The node then starts before its name resolves. options.listen takes precedence.
            - name: DISTRIKVD_LISTEN
              value: 0.0.0.0
            {{- if not .Values.security.enabled }}
            - name: DISTRIKVD_INSECURE
              value: "true"
            {{- end }}
            - name: DISTRIKVD_EXISTING_CLUSTER
              valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-state, key: existing-cluster}}
            - name: FORM_UNTIL
              valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-state, key: form-until, optional: true}}
            - name: DISTRIKVD_THREADS
              value: {{ default 1 .Values.threads | quote }}
            # A redirect would name a host that only pods know.
            - name: DISTRIKVD_FORWARD
              value: "true"
            {{- include "distrikv.clientEnvironment" . | nindent 12 }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: rpc, containerPort: 7001}
            - {name: events, containerPort: 7002}
            - {name: peer, containerPort: 7003}
            - {name: watch, containerPort: 7004}
          # HTTP is closed while a node replays its logs, or waits for the others at its first start. Allow 15 minutes.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          {{- with .Values.shutdownDelaySeconds }}
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ int . | quote }}]}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/distrikv}
            {{- include "distrikv.credentialsMount" . | nindent 12 }}
      {{- with include "distrikv.credentialsVolume" . }}
      volumes:
        {{- nindent 8 . }}
      {{- end }}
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
          requests: {storage: {{ .Values.storage.size }}}
