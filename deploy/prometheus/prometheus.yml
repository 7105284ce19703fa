# Watches one cluster of three nodes. `tests/trials/prometheus/check.py` checks this folder and the
# dashboards.

global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels:
    # Where the runbooks are: every alert's link begins with it. The address of a folder that opens
    # in a browser is better.
    runbooks: docs/runbooks

rule_files:
  - recording.rules.yml
  - alerts.rules.yml

# Alerts are not delivered without an Alertmanager. Severity `page` wakes someone, `ticket` waits
# for the morning.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [alertmanager:9093]

scrape_configs:
  # The rules know the nodes by this job's name. The admin listener can erase claims: only operators
  # and Prometheus may reach it. The client listener, port 18180, has the same page.
  - job_name: stemedb
    scrape_timeout: 5s
    # An access key with the right `metrics`. For an open cluster the file may be empty.
    authorization:
      credentials_file: /etc/stemedb/prometheus.key
    # Where the nodes speak HTTPS:
    # scheme: https
    # tls_config: {ca_file: /etc/stemedb/nodes.crt}
    static_configs:
      - targets: [node-1:18181, node-2:18181, node-3:18181]

  # The certificate that clients see is the balancer's: Prometheus' blackbox exporter looks at it,
  # as blackbox.yml says. Name your balancer here. Nodes that speak HTTPS export the end of their
  # certificate themselves.
  - job_name: certificates
    metrics_path: /probe
    params:
      module: [certificate]
    static_configs:
      - targets: [nginx:443]
    relabel_configs:
      - source_labels: [__address__]
        target_label: __param_target
      - source_labels: [__param_target]
        target_label: instance
      - target_label: __address__
        replacement: blackbox:9115
