# Whether every record is where it belongs.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 15s
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: 'a node falls behind, a little first and then more: one alert at a time'
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 0x19 7x60 30x60
      - series: 'replication_lag_seconds{instance="node-2", peer="aa"}'
        values: 0x19 6x60 29x60
      - series: 'replication_lag_seconds{instance="node-2", peer="bb"}'
        values: 0x140
    alert_rule_test:
      - alertname: StemeDBReplicationLag
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBReplicationLag
        eval_time: 16m
        exp_alerts:
          - exp_labels: { peer: aa, severity: ticket }
            exp_annotations:
              summary: Node aa is 7s behind
              impact: Every new record has one copy less for that long.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBReplicationLagHigh
        eval_time: 16m
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 24m
        exp_alerts:
          - exp_labels: { peer: aa, severity: page }
            exp_annotations:
              summary: Node aa lacks records that are 30s old
              impact: These records have one copy too few.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBReplicationLag
        eval_time: 24m
        exp_alerts: []

  - name: a node is down for ten minutes, and has what it missed two minutes after
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x140
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x140
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x19 0x40 1x80
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 0x19 0+15x48 0x72
      - series: 'stemedb_under_replicated_records{instance="node-1"}'
        values: 0x19 100x48 0x72
      - series: 'stemedb_repair_same_age_seconds{instance="node-1", peer="aa"}'
        values: 3x19 3+15x48 3x72
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 14m
        exp_alerts:
          - exp_labels: { instance: node-3, job: stemedb, severity: page }
            exp_annotations:
              summary: node-3 is down or not ready
              impact: >-
                The others answer for it. Some records have one copy less, and another failure may
                stop writes.
              runbook: docs/runbooks/server-wont-start.md
      - alertname: StemeDBReplicationLag
        eval_time: 14m
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 14m
        exp_alerts: []
      - alertname: StemeDBUnderReplicated
        eval_time: 14m
        exp_alerts: []
      - alertname: StemeDBRepairStalled
        eval_time: 14m
        exp_alerts: []
      - alertname: StemeDBReplicationLag
        eval_time: 16m30s
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 16m30s
        exp_alerts: []
      - alertname: StemeDBUnderReplicated
        eval_time: 16m30s
        exp_alerts: []
      - alertname: StemeDBRepairStalled
        eval_time: 16m30s
        exp_alerts: []
      - alertname: StemeDBReplicationLag
        eval_time: 20m
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 20m
        exp_alerts: []
      - alertname: StemeDBUnderReplicated
        eval_time: 20m
        exp_alerts: []
      - alertname: StemeDBRepairStalled
        eval_time: 20m
        exp_alerts: []

  - name: a node catches up every half minute, and is behind again
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: >-
          0x19 8 0 9 0 12 0 8 0 9 0 12 0 8 0 9 0 12 0 8 0 9 0 12 0 8 0 9 0 12 0 8 0 9 0 12 0 8 0 9 0
          12 0 8 0 9 0 12 0x60
    alert_rule_test:
      - alertname: StemeDBReplicationLag
        eval_time: 14m
        exp_alerts: []
      - alertname: StemeDBReplicationLag
        eval_time: 16m
        exp_alerts:
          - exp_labels: { peer: aa, severity: ticket }
            exp_annotations:
              summary: Node aa is 12s behind
              impact: Every new record has one copy less for that long.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBReplicationLagHigh
        eval_time: 16m
        exp_alerts: []
      - alertname: StemeDBReplicationLag
        eval_time: 20m
        exp_alerts: []

  - name: records lack a copy, counted by two nodes
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_under_replicated_records{instance="node-1"}'
        values: 0x19 40x60
      - series: 'stemedb_under_replicated_records{instance="node-2"}'
        values: 0x19 2x60
      - series: 'stemedb_assertions_total{instance="node-1"}'
        values: 0+60x80
    alert_rule_test:
      - alertname: StemeDBUnderReplicated
        eval_time: 9m
        exp_alerts: []
      - alertname: StemeDBUnderReplicated
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: 42 records have too few copies, though all nodes are up
              impact: The loss of one more disk may lose them.
              runbook: docs/runbooks/high-replication-lag.md

  - name: 'a slow disk: the writes of the last seconds wait for their copies, always'
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_under_replicated_records{instance="node-1"}'
        values: 39x80
      - series: 'stemedb_assertions_total{instance="node-1"}'
        values: 0+60x80
    alert_rule_test:
      - alertname: StemeDBUnderReplicated
        eval_time: 15m
        exp_alerts: []

  - name: 'a lagging node is the reason: one alert for both'
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 0x19 30+15x60
      - series: 'stemedb_under_replicated_records{instance="node-1"}'
        values: 0x19 40x60
    alert_rule_test:
      - alertname: StemeDBReplicationLagHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels: { peer: aa, severity: page }
            exp_annotations:
              summary: Node aa lacks records that are 10m 30s old
              impact: These records have one copy too few.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBUnderReplicated
        eval_time: 15m
        exp_alerts: []

  - name: two nodes do not reach each other, and one of them reaches the third
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_repair_same_age_seconds{instance="node-1", peer="bb"}'
        values: 3+15x120
      - series: 'stemedb_repair_same_age_seconds{instance="node-2", peer="aa"}'
        values: 3+15x120
      - series: 'stemedb_repair_same_age_seconds{instance="node-2", peer="cc"}'
        values: 3x120
    alert_rule_test:
      - alertname: StemeDBRepairStalled
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBRepairStalled
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: Two nodes last had the same records 25m 3s ago, and sync stalls
              impact: >-
                Neither gets the records that it lacks, so some records may have one copy less.
              runbook: docs/runbooks/high-replication-lag.md

  - name: much is missing, and it travels
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_repair_same_age_seconds{instance="node-1", peer="bb"}'
        values: 3+15x120
      - series: 'stemedb_repair_left_seconds{instance="node-1", peer="bb"}'
        values: 1800-15x120
    alert_rule_test:
      - alertname: StemeDBRepairStalled
        eval_time: 25m
        exp_alerts: []

  - name: a lagging node misses its scrapes for 90 s at a time
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x3 0x5 1x3 0x5 1x3 0x5 1x20
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 60x60
    alert_rule_test:
      - alertname: StemeDBReplicationLagHigh
        eval_time: 2m45s
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 3m
        exp_alerts:
          - exp_labels: { peer: aa, severity: page }
            exp_annotations:
              summary: Node aa lacks records that are 1m 0s old
              impact: These records have one copy too few.
              runbook: docs/runbooks/high-replication-lag.md

  - name: a lagging node catches up for a moment every two minutes
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 60x6 0 60x6 0 60x6 0 60x6
    alert_rule_test:
      - alertname: StemeDBReplicationLagHigh
        eval_time: 3m
        exp_alerts:
          - exp_labels: { peer: aa, severity: page }
            exp_annotations:
              summary: Node aa lacks records that are 1m 0s old
              impact: These records have one copy too few.
              runbook: docs/runbooks/high-replication-lag.md

  - name: a node reboots for two minutes, and catches up for two more
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x19 0x7 1x40
      - series: 'stemedb_findings{job="stemedb", instance="node-1", code="node_down", node="aa"}'
        values: _x20 1x7 stale
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 0x19 15+15x15 0x30
    alert_rule_test:
      - alertname: StemeDBReplicationLagHigh
        eval_time: 8m45s
        exp_alerts: []
      - alertname: StemeDBNodeFlapping
        eval_time: 10m
        exp_alerts: []
