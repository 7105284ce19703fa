# Whether writes reach a second zone.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 15s
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: a zone is cut off for half a minute, and later for good, which is one alert
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x80
      - series: 'stemedb_findings{instance="node-1", code="zone_cut_off", node="aa"}'
        values: 1 1 1 stale _x16 1x60
      - series: 'stemedb_ready{instance="node-1"}'
        values: 0x2 1x16 0x60
      - series: 'stemedb_zone_backlog_seconds{instance="node-1"}'
        values: 0x19 10+15x60
      - series: 'replication_lag_seconds{instance="node-2", peer="aa"}'
        values: 0x19 10+15x60
    alert_rule_test:
      - alertname: StemeDBZoneCutOff
        eval_time: 1m
        exp_alerts: []
      - alertname: StemeDBZoneCutOff
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: A zone is cut off, as 1 of the nodes report
              impact: These nodes refuse writes, and their answers may be stale.
              runbook: docs/runbooks/lost-zone.md
      - alertname: StemeDBNodeDown
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBZoneLag
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 15m
        exp_alerts: []

  - name: local writes are late in a second zone once, and later all the time
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x80
      - series: 'stemedb_zone_backlog_seconds{instance="node-1"}'
        values: 8 0.1x18 7x60
    alert_rule_test:
      - alertname: StemeDBZoneLag
        eval_time: 3m
        exp_alerts: []
      - alertname: StemeDBZoneLag
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: Acknowledged writes stay in one zone for 7s
              impact: They are lost with that zone. At `--zone-lag-max` it refuses writes.
              runbook: docs/runbooks/lost-zone.md
