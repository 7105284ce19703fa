# What the scrubber finds.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 5m
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: damage is found and healed; after a day it is old news
    interval: 5m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_scrub_damaged{instance="node-1"}'
        values: 0x23 1x400
      - series: 'stemedb_damaged_records{instance="node-1"}'
        values: 0x23 3x1 0x400
    alert_rule_test:
      - alertname: StemeDBDamageFound
        eval_time: 1h
        exp_alerts: []
      - alertname: StemeDBDamageFound
        eval_time: 3h
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: The scrubber found damage in the log of node-1
              impact: >-
                None for clients: other nodes have the records. The disk may corrupt more data.
              runbook: docs/runbooks/replace-node.md
      - alertname: StemeDBDamageNotHealed
        eval_time: 3h
        exp_alerts: []
      - alertname: StemeDBDamageFound
        eval_time: 30h
        exp_alerts: []

  - name: damage is found, healed and forgotten at once
    interval: 5m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_scrub_damaged{instance="node-1"}'
        values: 0x400
      - series: 'stemedb_healed_records_total{instance="node-1"}'
        values: 0x23 1x400
    alert_rule_test:
      - alertname: StemeDBDamageFound
        eval_time: 20h
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: The scrubber found damage in the log of node-1
              impact: >-
                None for clients: other nodes have the records. The disk may corrupt more data.
              runbook: docs/runbooks/replace-node.md
      - alertname: StemeDBDamageFound
        eval_time: 30h
        exp_alerts: []

  - name: no node has a whole copy
    interval: 5m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_scrub_damaged{instance="node-1"}'
        values: 0x3 1x40
      - series: 'stemedb_damaged_records{instance="node-1"}'
        values: 0x3 3x40
    alert_rule_test:
      - alertname: StemeDBDamageNotHealed
        eval_time: 30m
        exp_alerts: []
      - alertname: StemeDBDamageNotHealed
        eval_time: 50m
        exp_alerts:
          - exp_labels: { instance: node-1, severity: page }
            exp_annotations:
              summary: 3 records on node-1 are damaged, and no peer repairs them
              impact: They may be lost on all nodes. A backup has them.
              runbook: docs/runbooks/restore-from-backup.md
      - alertname: StemeDBDamageFound
        eval_time: 50m
        exp_alerts: []

  - name: records are lost on all their owners, until an operator accepts that
    interval: 5m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_findings{code="records_lost", severity="needs_attention", node="a"}'
        values: _x3 1x12 stale
      - series: 'stemedb_findings{code="records_lost", severity="needs_attention", node="b"}'
        values: _x3 1x12 stale
      - series: 'stemedb_damaged_records{instance="node-1"}'
        values: 0x2 30x12 0x9
    alert_rule_test:
      - alertname: StemeDBRecordsLost
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBRecordsLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: Records are gone from the logs of 2 nodes, and no peer sends them
              impact: Answers may lack acknowledged claims, and say so. A backup may have them.
              runbook: docs/runbooks/restore-from-backup.md
      - alertname: StemeDBDamageNotHealed
        eval_time: 70m
        exp_alerts: []
      - alertname: StemeDBRecordsLost
        eval_time: 90m
        exp_alerts: []
