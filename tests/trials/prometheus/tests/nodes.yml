# The nodes themselves.

rule_files:
  - ../../../../deploy/prometheus/recording.rules.yml
  - ../../../../deploy/prometheus/alerts.rules.yml

evaluation_interval: 15s
group_eval_order: [stemedb-recording, stemedb-alerts]

tests:
  - name: the leader is cut off with its minority, and still calls itself leader
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_raft_is_leader{instance="node-1"}'
        values: 1x40
      - series: 'stemedb_members{instance="node-1", state="alive"}'
        values: 2x7 0x32
      - series: 'stemedb_members{instance="node-1", state="down"}'
        values: 0x7 2x32
    alert_rule_test:
      - alertname: StemeDBNoLeader
        eval_time: 2m
        exp_alerts: []
      - alertname: StemeDBNoLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: No node leads a majority of the cluster
              impact: >-
                Nodes and settings cannot be changed. If most nodes are down or cut off, writes
                fail, too.
              runbook: docs/runbooks/lost-quorum.md

  - name: 'no node answers: one alert for all'
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x7 0x40
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x7 0x40
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x7 0x40
    alert_rule_test:
      - alertname: StemeDBNoLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: No node leads a majority of the cluster
              impact: >-
                Nodes and settings cannot be changed. If most nodes are down or cut off, writes
                fail, too.
              runbook: docs/runbooks/lost-quorum.md
      - alertname: StemeDBNodeDown
        eval_time: 8m
        exp_alerts: []

  - name: >-
      another node leads after the first one died; a node that never had a cluster needs no leader
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x7 0x32
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x800
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x800
      - series: 'stemedb_raft_is_leader{instance="node-1"}'
        values: 1x7 stale
      - series: 'stemedb_raft_is_leader{instance="node-2"}'
        values: 0x9 1x30
      - series: 'stemedb_members{instance="node-2", state="alive"}'
        values: 2x7 1x32
      - series: 'stemedb_members{instance="node-2", state="down"}'
        values: 0x7 1x32
      - series: 'stemedb_raft_is_leader{instance="alone"}'
        values: 0x40
    alert_rule_test:
      - alertname: StemeDBNoLeader
        eval_time: 8m
        exp_alerts: []

  - name: a pod is pending, so its target is gone
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x3 stale
      - series: 'stemedb_members{instance="node-1", state="alive"}'
        values: 2x3 1x36
      - series: 'stemedb_members{instance="node-1", state="down"}'
        values: 0x3 1x36
      - series: 'stemedb_findings{instance="node-1", code="node_down", node="c3"}'
        values: _x4 1x36
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 3m
        exp_alerts: []
      - alertname: StemeDBNodeDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: A node without an address, such as a pending pod, is down or not ready
              impact: >-
                The others answer for it. Some records have one copy less, and another failure may
                stop writes.
              runbook: docs/runbooks/server-wont-start.md

  - name: a node that gossips but answers no calls is a finding, and no pending pod
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x40
      - series: 'stemedb_members{instance="node-1", state="alive"}'
        values: 2x40
      - series: 'stemedb_members{instance="node-1", state="down"}'
        values: 0x40
      - series: 'stemedb_findings{instance="node-1", code="node_down", node="c3"}'
        values: _x4 1x36
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 8m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 5m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 8m
        exp_alerts:
          - exp_labels: { code: node_down, node: c3, severity: ticket }
            exp_annotations:
              summary: 'Node c3 is unhealthy: node_down'
              impact: '`stemedb status` says what is wrong, what works meanwhile, and what helps.'
              runbook: docs/runbooks/server-wont-start.md

  - name: a node that both Prometheus and its peers miss raises one alert
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x40
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x3 0x36
      - series: 'stemedb_members{instance="node-1", state="alive"}'
        values: 2x3 1x36
      - series: 'stemedb_members{instance="node-1", state="down"}'
        values: 0x3 1x36
      - series: 'stemedb_findings{instance="node-1", code="node_down", node="c3"}'
        values: _x4 1x36
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 3m
        exp_alerts: []
      - alertname: StemeDBNodeDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: { instance: node-3, job: stemedb, severity: page }
            exp_annotations:
              summary: node-3 is down or not ready
              impact: >-
                The others answer for it. Some records have one copy less, and another failure may
                stop writes.
              runbook: docs/runbooks/server-wont-start.md

  - name: a node is rebooted, which takes two minutes; later it stays away
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x80
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x80
      - series: 'up{job="stemedb", instance="node-3"}'
        values: 1x9 0x8 1x19 0x40
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 5m
        exp_alerts: []
      - alertname: StemeDBNodeDown
        eval_time: 11m
        exp_alerts: []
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

  - name: a node runs and is not ready
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_ready{job="stemedb", instance="node-1"}'
        values: 1x40
      - series: 'stemedb_ready{job="stemedb", instance="node-2"}'
        values: 0x40
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { instance: node-2, job: stemedb, severity: page }
            exp_annotations:
              summary: node-2 is down or not ready
              impact: >-
                The others answer for it. Some records have one copy less, and another failure may
                stop writes.
              runbook: docs/runbooks/server-wont-start.md

  - name: one clock is wrong, and those that compare with it see a part of that
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_clock_offset_seconds{instance="node-1"}'
        values: 0x9 1.6x30
      - series: 'stemedb_clock_offset_seconds{instance="node-2"}'
        values: 0x9 -3.2x30
      - series: 'stemedb_clock_offset_seconds{instance="node-3"}'
        values: 0x9 1.6x30
    alert_rule_test:
      - alertname: StemeDBClockSkew
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBClockSkew
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: The clock of node-2 is 3.2s off
              impact: It stamps records with a wrong time, and from 10 s on it refuses writes.
              runbook: docs/runbooks/server-wont-start.md

  - name: clocks differ as clocks do
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x400
      - series: 'stemedb_clock_offset_seconds{instance="node-1"}'
        values: 0.02x40
      - series: 'stemedb_clock_offset_seconds{instance="node-2"}'
        values: -0.3x40
    alert_rule_test:
      - alertname: StemeDBClockSkew
        eval_time: 30m
        exp_alerts: []

  - name: a node is killed every 20 seconds, and says so whenever it is met
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x80
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x9 0 1 1 0 1 0 1 1 0 1 1 0 1 0 0 1 1 0 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 1 0 1
      - series: >-
          stemedb_findings{instance="node-2", code="crashes", severity="needs_attention", node="aa"}
        values: _x12 1 _ 1 1 _ 1 1 _ 1 _ _ 1 1 _ 1 1 _ 1 1 _ 1 _ 1 1 _ 1 1 _ 1 1 _ 1 1 _ 1 1 _ 1
      - series: >-
          stemedb_findings{instance="node-1", code="copies_missing", severity="note", node=""}
        values: 1x80
    alert_rule_test:
      - alertname: StemeDBNodeDown
        eval_time: 10m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 7m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 10m
        exp_alerts:
          - exp_labels: { code: crashes, node: aa, severity: ticket }
            exp_annotations:
              summary: 'Node aa is unhealthy: crashes'
              impact: '`stemedb status` says what is wrong, what works meanwhile, and what helps.'
              runbook: docs/runbooks/server-wont-start.md

  - name: three nodes are restarted one after the other
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x80
      - series: >-
          stemedb_findings{instance="node-1", code="stopping", severity="refuses_traffic",
          node="aa"}
        values: _x10 1 _x60
      - series: >-
          stemedb_findings{instance="node-2", code="stopping", severity="refuses_traffic",
          node="bb"}
        values: _x14 1 _x60
      - series: >-
          stemedb_findings{instance="node-3", code="catching_up", severity="refuses_traffic",
          node="cc"}
        values: _x18 1 1 _x60
    alert_rule_test:
      - alertname: StemeDBFinding
        eval_time: 6m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 12m
        exp_alerts: []

  - name: a leader stays in office and commits nothing
    interval: 1m
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x30
      - series: 'stemedb_raft_is_leader{instance="node-1"}'
        values: 1x30
      - series: 'stemedb_members{instance="node-1", state="alive"}'
        values: 2x30
      - series: 'stemedb_members{instance="node-1", state="down"}'
        values: 0x30
      - series: 'stemedb_findings{code="control_stalled", severity="needs_attention", node="a"}'
        values: _x5 1x12 stale
      # A follower whose control log hangs knows no leader.
      - series: 'stemedb_findings{code="no_leader", severity="needs_attention", node="b"}'
        values: _x5 1x12 stale
    alert_rule_test:
      - alertname: StemeDBControlStalled
        eval_time: 6m
        exp_alerts: []
      - alertname: StemeDBControlStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: The control plane is stalled, though most nodes are up
              impact: >-
                A key that is revoked may keep working. Nodes and settings cannot be changed.
              runbook: docs/runbooks/lost-quorum.md
      - alertname: StemeDBFinding
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBControlStalled
        eval_time: 20m
        exp_alerts: []

  - name: a node keeps coming back for a minute, and at last for good
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x59 0x6 1x3 0x6 1x3 0x6 1x3 0x6 1x100
    alert_rule_test:
      - alertname: StemeDBNodeFlapping
        eval_time: 17m
        exp_alerts: []
      - alertname: StemeDBNodeFlapping
        eval_time: 22m
        exp_alerts:
          - exp_labels: { instance: node-2, severity: page }
            exp_annotations:
              summary: node-2 is down or not ready again and again
              impact: Requests to it fail or wait, and its records have one copy less each time.
              runbook: docs/runbooks/server-wont-start.md
      - alertname: StemeDBNodeFlapping
        eval_time: 45m
        exp_alerts: []

  - name: a node answers every scrape, but is ready only every other minute
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x60
      - series: 'stemedb_ready{job="stemedb", instance="node-2"}'
        values: 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3
    alert_rule_test:
      - alertname: StemeDBNodeFlapping
        eval_time: 8m
        exp_alerts:
          - exp_labels: { instance: node-2, severity: page }
            exp_annotations:
              summary: node-2 is down or not ready again and again
              impact: Requests to it fail or wait, and its records have one copy less each time.
              runbook: docs/runbooks/server-wont-start.md

  - name: the disk of a node stalls for seconds, and later for good
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x80
      - series: 'stemedb_ready{job="stemedb", instance="node-2"}'
        values: 1 0 1x17 0x60
      - series: 'stemedb_findings{job="stemedb", instance="node-2", code="disk_stalled", node="aa"}'
        values: _ 1 stale _x17 1x60
      - series: 'replication_lag_seconds{instance="node-1", peer="aa"}'
        values: 0x19 60x60
    alert_rule_test:
      - alertname: StemeDBDiskStalled
        eval_time: 1m30s
        exp_alerts: []
      - alertname: StemeDBDiskStalled
        eval_time: 6m
        exp_alerts:
          - exp_labels: { instance: node-2, severity: page }
            exp_annotations:
              summary: The disk of node-2 does not respond
              impact: The node stores nothing. The others answer for it, if their disks work.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBReplicationLagHigh
        eval_time: 9m
        exp_alerts:
          - exp_labels: { peer: aa, severity: page }
            exp_annotations:
              summary: Node aa lacks records that are 1m 0s old
              impact: These records have one copy too few.
              runbook: docs/runbooks/high-replication-lag.md
      - alertname: StemeDBNodeDown
        eval_time: 15m
        exp_alerts: []
      - alertname: StemeDBFinding
        eval_time: 15m
        exp_alerts: []

  - name: a healthy node misses one scrape in eight
    interval: 15s
    external_labels: { runbooks: docs/runbooks }
    input_series:
      - series: 'up{job="stemedb", instance="node-1"}'
        values: 1x200
      - series: 'up{job="stemedb", instance="node-2"}'
        values: 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0 1x6 0
    alert_rule_test:
      - alertname: StemeDBNodeFlapping
        eval_time: 20m
        exp_alerts: []
      - alertname: StemeDBNodeDown
        eval_time: 20m
        exp_alerts: []
