# What clients notice.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 1m
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: two of a hundred requests fail
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/query", status="200"}'
        values: 0+588x60
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/assert", status="503"}'
        values: 0+12x60
    alert_rule_test:
      - alertname: StemeDBErrors
        eval_time: 3m
        exp_alerts: []
      - alertname: StemeDBErrors
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: 2% of all requests fail
              impact: Clients see errors, or wait while they retry.
              runbook: docs/runbooks/high-query-latency.md

  - name: 'a node is not ready, a disk is full, clients ask nonsense: no errors of the database'
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/query", status="200"}'
        values: 0+588x60
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/ready", status="503"}'
        values: 0+60x60
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/assert", status="507"}'
        values: 0+60x60
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/assert", status="400"}'
        values: 0+60x60
    alert_rule_test:
      - alertname: StemeDBErrors
        eval_time: 15m
        exp_alerts: []

  - name: one of three requests at night fails
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/query", status="200"}'
        values: 0+2x60
      - series: 'stemedb_http_requests_total{instance="node-1", route="/v1/query", status="503"}'
        values: 0+1x60
    alert_rule_test:
      - alertname: StemeDBErrors
        eval_time: 15m
        exp_alerts: []

  - name: two of a hundred queries take a second
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_query_latency_seconds_bucket{lens="recency", le="0.4096"}'
        values: 0+588x60
      - series: 'stemedb_query_latency_seconds_bucket{lens="recency", le="0.8192"}'
        values: 0+588x60
      - series: 'stemedb_query_latency_seconds_bucket{lens="recency", le="1.6384"}'
        values: 0+600x60
      - series: 'stemedb_query_latency_seconds_bucket{lens="recency", le="+Inf"}'
        values: 0+600x60
      - series: 'stemedb_query_latency_seconds_count{lens="recency"}'
        values: 0+600x60
    alert_rule_test:
      - alertname: StemeDBQueriesSlow
        eval_time: 4m
        exp_alerts: []
      - alertname: StemeDBQueriesSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: One query in a hundred takes 1.229s or longer
              impact: Readers wait.
              runbook: docs/runbooks/high-query-latency.md

  - name: one query in a minute, and slow
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_query_latency_seconds_bucket{lens="none", le="0.8192"}'
        values: 0x60
      - series: 'stemedb_query_latency_seconds_bucket{lens="none", le="1.6384"}'
        values: 0+1x60
      - series: 'stemedb_query_latency_seconds_bucket{lens="none", le="+Inf"}'
        values: 0+1x60
      - series: 'stemedb_query_latency_seconds_count{lens="none"}'
        values: 0+1x60
    alert_rule_test:
      - alertname: StemeDBQueriesSlow
        eval_time: 15m
        exp_alerts: []
