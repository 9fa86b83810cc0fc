# Prometheus's configuration for one secure cluster. The manual's page on monitoring has the steps.
# File names are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster. The alert rules and the dashboard need a name that starts with "distrikv".
  - job_name: distrikv
    scheme: https
    tls_config:
      ca_file: distrikv-ca.pem
    authorization:
      credentials_file: distrikv.token  # of a user with the role monitor
    static_configs:
      # Every node, by a name in its certificate. Do not scrape through a load balancer.
      - targets:
          - a.kv.example:8080
          - b.kv.example:8080
          - c.kv.example:8080

  # The cluster's job queues. Delete this job if it has none. Its name is "queues-" and that of the job above.
  - job_name: queues-distrikv
    metrics_path: /metrics/queues
    # Without folders, each scrape searches all keys. Name them if the cluster has more than a million.
    # params: {folder: [shop/, billing/]}
    scrape_interval: 30s
    scrape_timeout: 20s
    scheme: https
    tls_config:
      ca_file: distrikv-ca.pem
    authorization:
      credentials_file: distrikv.token
    static_configs:
      # Each node reports all queues, so two are enough.
      - targets:
          - a.kv.example:8080
          - b.kv.example:8080
    # The alert rules and the dashboard find the queues under the cluster's job.
    metric_relabel_configs:
      - {source_labels: [job], regex: queues-(.*), target_label: job}

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [alertmanager.example:9093]
