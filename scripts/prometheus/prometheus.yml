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

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [alertmanager.example:9093]
