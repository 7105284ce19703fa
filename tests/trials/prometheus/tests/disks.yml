# Disks that are slow, full or wrong.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 1m
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: one disk is slow for a minute, another one for good
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-1", le="0.0064"}'
        values: 0+100x60
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-1", le="0.1024"}'
        values: 0+100x60
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-1", le="0.2048"}'
        values: 0+100x9 1050+150x1 1200+100x49
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-1", le="+Inf"}'
        values: 0+100x9 1050+150x1 1200+100x49
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-2", le="0.0064"}'
        values: 0+90x60
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-2", le="0.1024"}'
        values: 0+90x60
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-2", le="0.2048"}'
        values: 0+100x60
      - series: 'stemedb_wal_fsync_latency_seconds_bucket{instance="node-2", le="+Inf"}'
        values: 0+100x60
    alert_rule_test:
      - alertname: StemeDBFsyncSlow
        eval_time: 8m
        exp_alerts: []
      - alertname: StemeDBFsyncSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: { instance: node-2, severity: ticket }
            exp_annotations:
              summary: One fsync in a hundred on node-2 takes 194.6ms or longer
              impact: >-
                Writes wait for this disk, or go to another node first. Disks that fail often become
                slow before.
              runbook: docs/runbooks/high-replication-lag.md

  - name: 'a disk fills up within hours and then is full: one alert at a time'
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_disk_free_bytes{instance="node-1", part="log"}'
        values: 60e9-200e6x299 0x60
      - series: 'stemedb_disk_size_bytes{instance="node-1", part="log"}'
        values: 100e9x3000
      - series: 'stemedb_disk_free_bytes{instance="node-1", part="index"}'
        values: 60e9-200e6x299 0x60
      - series: 'stemedb_disk_size_bytes{instance="node-1", part="index"}'
        values: 100e9x3000
      - series: 'stemedb_disk_full{instance="node-1"}'
        values: 0x299 1x60
      - series: 'replication_lag_seconds{instance="node-2", peer="aa"}'
        values: 0x299 0+60x60
      - series: 'stemedb_under_replicated_records{instance="node-2"}'
        values: 0x299 0+600x60
      - series: 'stemedb_assertions_total{instance="node-2"}'
        values: 0+60x360
    alert_rule_test:
      - alertname: StemeDBDiskFillsUp
        eval_time: 45m
        exp_alerts: []
      - alertname: StemeDBDiskFillsUp
        eval_time: 120m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: page }
            exp_annotations:
              summary: A disk of node-1 is full in 3h 0m 0s
              impact: The node will then refuse writes.
              runbook: docs/runbooks/disk-full.md
      - alertname: StemeDBDiskUsed
        eval_time: 240m
        exp_alerts: []
      - alertname: StemeDBDiskFull
        eval_time: 240m
        exp_alerts: []
      - alertname: StemeDBDiskFull
        eval_time: 310m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: page }
            exp_annotations:
              summary: A disk of node-1 is full
              impact: The node refuses writes. Reads continue.
              runbook: docs/runbooks/disk-full.md
      - alertname: StemeDBDiskFillsUp
        eval_time: 310m
        exp_alerts: []
      - alertname: StemeDBDiskUsed
        eval_time: 310m
        exp_alerts: []
      - alertname: StemeDBReplicationLagHigh
        eval_time: 350m
        exp_alerts: []
      - alertname: StemeDBUnderReplicated
        eval_time: 350m
        exp_alerts: []

  - name: >-
      a disk is more than 80 % full and hardly changes; another one is filled by an import, and has
      room
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_disk_free_bytes{instance="node-1", part="log"}'
        values: 18e9-1e6x200
      - series: 'stemedb_disk_size_bytes{instance="node-1", part="log"}'
        values: 100e9x3000
      - series: 'stemedb_disk_free_bytes{instance="node-1", part="index"}'
        values: 90e9x200
      - series: 'stemedb_disk_size_bytes{instance="node-1", part="index"}'
        values: 100e9x3000
      - series: 'stemedb_disk_free_bytes{instance="node-2", part="log"}'
        values: 95e9-500e6x60 65e9x140
      - series: 'stemedb_disk_size_bytes{instance="node-2", part="log"}'
        values: 100e9x3000
    alert_rule_test:
      - alertname: StemeDBDiskUsed
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBDiskUsed
        eval_time: 60m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: A disk of node-1 is 82.06% full
              impact: None yet. Compaction needs room, and a node that is full refuses writes.
              runbook: docs/runbooks/disk-full.md
      - alertname: StemeDBDiskFillsUp
        eval_time: 60m
        exp_alerts: []
