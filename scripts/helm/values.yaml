# The manual's page "Kubernetes" (gateway/docs/kubernetes.md) explains how to use these values.

image:
  # Required. No image is published: build scripts/docker/Dockerfile and push it to your registry.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The number of nodes. Run `distrikv node remove` before you lower it. 0 stops the cluster and keeps its data.
replicas: 3
# How many of them form the cluster at its first start. Never change it afterwards.
initialNodes: 3
# If true, the new cluster compresses its values on disk. To change that later, run `distrikv compression on` or `off`.
initialCompression: false
# If true, nodes with empty volumes never form a new cluster. `auto` becomes true 24 hours after the install, or with
# a `helm upgrade` that finds a ready pod. With tools that only render the chart, such as Argo CD, set true once the cluster runs.
existingCluster: auto
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

security:
  # If false, every pod of the Kubernetes cluster can read and delete all keys.
  enabled: true
  # The Secret with the nodes' credentials folder. Default: RELEASE-credentials.
  secretName: ""

# Threads that serve requests, 1 to 64. Request as many CPUs. `auto` follows the CPU limit, or the whole machine if there is none.
threads: 1

# More options of distrikvd, without the dashes, such as `log-format: json` or `initial-shards: 6`.
options: {}

# Each node's volume. A plain upgrade cannot change these values: see "Grow the volumes" in the manual.
storage:
  size: 10Gi
  # Default: the default storage class. Do not use a network file system.
  className: ""

# A node budgets half of its memory limit, and leaves the rest to the page cache.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# ScheduleAnyway prefers an even spread. DoNotSchedule leaves a pod pending if it would make the spread uneven,
# even if its volume can be used nowhere else.
spread:
  zones: ScheduleAnyway
  machines: ScheduleAnyway

# How long a pod must be ready before a rolling update stops the next one. Kubernetes ignores it before 1.34.
minReadySeconds: 10
# How long a terminating pod keeps serving, so that Services stop sending it new connections first.
shutdownDelaySeconds: 5

# The user and group of the image. Set them to null where the platform assigns ids.
podSecurityContext:
  runAsUser: 700
  runAsGroup: 700
  fsGroup: 700

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

backup:
  # An existing PersistentVolumeClaim. Without one, there are no backups.
  claimName: ""
  # A folder on that volume. It belongs to one cluster. Default: the release's name.
  folder: ""
  schedule: "17 * * * *"
  keep: 7d
  # A backup that takes longer is stopped, so that the next one can run.
  timeoutSeconds: 21600
  # Also those of the restore Job.
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# Only for `helm template --show-only templates/restore.yaml`.
restore:
  # The folder on the backup volume to restore from.
  folder: ""
  # Options of `distrikv restore`, such as [--at, 1h ago].
  args: []

# These need the Prometheus Operator.
monitoring:
  # Create a ServiceMonitor.
  scrape: false
  # It also scrapes the job queues below these folders, such as [shop/]. "" searches all keys, and [] nothing.
  queueFolders: [""]
  # Create a PrometheusRule. Its rules cover all clusters, so one release for each Prometheus is enough.
  alerts: false
  # The Secret whose key `token` holds the token of a monitor user. Default: RELEASE-monitor.
  tokenSecretName: ""
  # The labels by which your Prometheus selects both objects.
  labels: {}
