# CPU, memory, limits that fill up, and the answer cache.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 15s
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: one node uses 75 % of half a core, and another 65 % of four cores
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'process_cpu_seconds_total{job="stemedb", instance="node-1"}'
        values: 0+5.625x100
      - series: 'stemedb_cpu_limit_cores{job="stemedb", instance="node-1"}'
        values: 0.5x100
      - series: 'process_cpu_seconds_total{job="stemedb", instance="node-2"}'
        values: 0+39x100
      - series: 'stemedb_cpu_limit_cores{job="stemedb", instance="node-2"}'
        values: 4x100
    alert_rule_test:
      - alertname: StemeDBCpuHigh
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBCpuHigh
        eval_time: 11m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: node-1 uses 75% of its CPU limit
              impact: The node has little reserve for a peak, or for the work of a failed node.
              runbook: docs/runbooks/high-query-latency.md

  - name: one node uses 85 % of its memory until the limit is raised, and another 75 %
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'process_resident_memory_bytes{job="stemedb", instance="node-1"}'
        values: 850e6x60
      - series: 'stemedb_memory_limit_bytes{job="stemedb", instance="node-1"}'
        values: 1e9x39 2e9x20
      - series: 'process_resident_memory_bytes{job="stemedb", instance="node-2"}'
        values: 6e9x60
      - series: 'stemedb_memory_limit_bytes{job="stemedb", instance="node-2"}'
        values: 8e9x60
    alert_rule_test:
      - alertname: StemeDBMemoryHigh
        eval_time: 4m45s
        exp_alerts: []
      - alertname: StemeDBMemoryHigh
        eval_time: 5m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: node-1 uses 85% of its memory limit
              impact: More reads go to the disk. At the limit, the kernel kills the node.
              runbook: docs/runbooks/high-query-latency.md
      - alertname: StemeDBMemoryHigh
        eval_time: 11m
        exp_alerts: []

  - name: one node's index is 85 % full until its engine is changed, and the rulings are 79 % full
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_capacity_used_ratio{instance="node-1", limit="index_records"}'
        values: 0.85x79
      - series: 'stemedb_capacity_used_ratio{instance="node-2", limit="index_records"}'
        values: 0.5x120
      - series: 'stemedb_capacity_used_ratio{instance="node-1", limit="rulings"}'
        values: 0.79x120
    alert_rule_test:
      - alertname: StemeDBCapacityLow
        eval_time: 14m45s
        exp_alerts: []
      - alertname: StemeDBCapacityLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { limit: index_records, severity: ticket }
            exp_annotations:
              summary: The limit index_records is 85% used
              impact: >-
                None yet. docs/reference/limits.md says what happens at the limit, and what helps.
              runbook: docs/runbooks/disk-full.md
      - alertname: StemeDBCapacityLow
        eval_time: 25m
        exp_alerts: []

  - name: three of four queries hit the cache, and an idle node has no hit rate
    interval: 15s
    input_series:
      - series: 'stemedb_cache_hits_total{instance="node-1"}'
        values: 0+45x40
      - series: 'stemedb_cache_misses_total{instance="node-1"}'
        values: 0+15x40
      - series: 'stemedb_cache_hits_total{instance="node-2"}'
        values: 7x40
      - series: 'stemedb_cache_misses_total{instance="node-2"}'
        values: 7x40
    promql_expr_test:
      - expr: round(100 * instance:stemedb_cache_hits:ratio_rate5m)
        eval_time: 10m
        exp_samples:
          - { labels: '{instance="node-1"}', value: 75 }
