# What is noticed too late otherwise.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 1m
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: one certificate has 20 days, one 10
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'probe_ssl_earliest_cert_expiry{instance="https://old.example.com"}'
        values: 864000x200
      - series: 'probe_ssl_earliest_cert_expiry{instance="https://new.example.com"}'
        values: 1728000x200
    alert_rule_test:
      - alertname: StemeDBCertificateExpires
        eval_time: 30m
        exp_alerts: []
      - alertname: StemeDBCertificateExpires
        eval_time: 2h
        exp_alerts:
          - exp_labels: { instance: "https://old.example.com", severity: ticket }
            exp_annotations:
              summary: The certificate of https://old.example.com expires in 9d 22h 0m 0s
              impact: From then on clients refuse to connect.
              runbook: docs/runbooks/rotate-keys.md

  - name: the certificate of one node has 20 days, that of another 10 until it is renewed
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'stemedb_certificate_expiry_timestamp_seconds{instance="node-1"}'
        values: 864000x150 7776000x50
      - series: 'stemedb_certificate_expiry_timestamp_seconds{instance="node-2"}'
        values: 1728000x200
    alert_rule_test:
      - alertname: StemeDBNodeCertificateExpires
        eval_time: 2h
        exp_alerts:
          - exp_labels: { instance: node-1, severity: ticket }
            exp_annotations:
              summary: The certificate of node-1 expires in 9d 22h 0m 0s
              impact: From then on clients, commands and Prometheus refuse to connect to this node.
              runbook: docs/runbooks/rotate-keys.md
      - alertname: StemeDBNodeCertificateExpires
        eval_time: 3h
        exp_alerts: []

  - name: one of two nodes cannot write its backups any more
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_backup_age_seconds{instance="node-1"}'
        values: 3x19 20+60x200
      - series: 'stemedb_backup_age_seconds{instance="node-2"}'
        values: 3x300
    alert_rule_test:
      - alertname: StemeDBBackupOld
        eval_time: 40m
        exp_alerts: []
      - alertname: StemeDBBackupOld
        eval_time: 70m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: A node has had no backup for 15 minutes, or none ever
              impact: Losing all nodes would lose the writes acknowledged since the last backup.
              runbook: docs/runbooks/disaster-recovery.md

  - name: a backup every few seconds
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_backup_age_seconds{instance="node-1"}'
        values: 3x400
    alert_rule_test:
      - alertname: StemeDBBackupOld
        eval_time: 150m
        exp_alerts: []

  - name: one of two nodes has made no backup since it started
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x400
      - series: 'stemedb_backup_age_seconds{instance="node-1"}'
        values: 3x400
    alert_rule_test:
      - alertname: StemeDBBackupOld
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: A node has had no backup for 15 minutes, or none ever
              impact: Losing all nodes would lose the writes acknowledged since the last backup.
              runbook: docs/runbooks/disaster-recovery.md

  - name: there never was a backup
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
    alert_rule_test:
      - alertname: StemeDBBackupOld
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBBackupOld
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: A node has had no backup for 15 minutes, or none ever
              impact: Losing all nodes would lose the writes acknowledged since the last backup.
              runbook: docs/runbooks/disaster-recovery.md

  - name: two added nodes make no backups, and some partitions have no other owner
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x40
      - series: >-
          stemedb_findings{instance="node-1", code="partitions_not_backed_up",
          severity="needs_attention", node=""}
        values: _x4 1x36
    alert_rule_test:
      - alertname: StemeDBFinding
        eval_time: 12m
        exp_alerts:
          - exp_labels: { code: partitions_not_backed_up, severity: ticket }
            exp_annotations:
              summary: 'The cluster is unhealthy: partitions_not_backed_up'
              impact: '`stemedb status` says what is wrong, what works meanwhile, and what helps.'
              runbook: docs/runbooks/server-wont-start.md
