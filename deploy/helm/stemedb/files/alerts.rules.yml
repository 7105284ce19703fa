# Alerts have two severities: `page` should wake someone, and `ticket` can wait until morning.
#
# `unless ... ALERTS{...}` suppresses an alert while a more serious one that explains it fires. The
# order of the rules therefore matters, so they are all in one group, which Prometheus evaluates in
# order.
#
# A missed scrape must not restart a `for` timer, because a sick node misses scrapes. So rules read
# a gauge's last value of two minutes, and an alert that is only pending suppresses nothing.

groups:
  - name: stemedb-alerts
    rules:
      # -- nodes

      - alert: StemeDBNoLeader
        expr: |
          cluster:stemedb_leaders:count == 0
          or absent(up{job="stemedb"} == 1)
        for: 1m
        labels:
          severity: page
        annotations:
          summary: No node leads a majority of the cluster
          impact: >-
            Nodes and settings cannot be changed. If most nodes are down or cut off, writes fail,
            too.
          runbook: '{{ $externalLabels.runbooks }}/lost-quorum.md'

      # If Prometheus cannot reach the zone either, StemeDBNodeDown fires for its nodes instead.
      - alert: StemeDBZoneCutOff
        expr: |
          count(count by (node) (instance:stemedb_findings:last{code="zone_cut_off"}))
          unless on () ALERTS{alertname="StemeDBNoLeader", alertstate="firing"}
        for: 1m
        labels:
          severity: page
        annotations:
          summary: A zone is cut off, as {{ $value }} of the nodes report
          impact: These nodes refuse writes, and their answers may be stale.
          runbook: '{{ $externalLabels.runbooks }}/lost-zone.md'

      # A node reports this finding after 15 s without a commit. Having a leader does not prove that
      # the control plane makes progress.
      - alert: StemeDBControlStalled
        expr: |
          count(
            instance:stemedb_findings:last{code="control_stalled"}
            unless on (instance) instance:stemedb_findings:last{code=~"zone_cut_off|disk_stalled"}
          )
          unless on () ALERTS{alertname="StemeDBNoLeader", alertstate="firing"}
        for: 2m
        labels:
          severity: page
        annotations:
          summary: The control plane is stalled, though most nodes are up
          impact: A key that is revoked may keep working. Nodes and settings cannot be changed.
          runbook: '{{ $externalLabels.runbooks }}/lost-quorum.md'

      # This also fires if all disks hang, in which case the nodes stay ready.
      - alert: StemeDBDiskStalled
        expr: max by (instance) (instance:stemedb_findings:last{code="disk_stalled"})
        for: 1m
        labels:
          severity: page
        annotations:
          summary: The disk of {{ $labels.instance }} does not respond
          impact: The node stores nothing. The others answer for it, if their disks work.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # The delay allows for a restart, which takes seconds, or a reboot, which takes two minutes.
      # A pending pod has no address, and so no `up`. It shows when a node misses a member, and
      # knows of more nodes than Prometheus has targets. Gossip must miss the member too: up to
      # release 0.3.0, one that only answers no calls is reported as down, and would count twice.
      - alert: StemeDBNodeDown
        expr: |
          (
            (up{job="stemedb"} == 0 or stemedb_ready == 0)
            unless on (instance) instance:stemedb_findings:last{code="zone_cut_off"}
            unless on (instance) ALERTS{alertname="StemeDBDiskStalled", alertstate="firing"}
            or max(
              count by (instance) (instance:stemedb_findings:last{code=~"node_down|node_unheard"})
              + max by (instance) (last_over_time(stemedb_members{state="alive"}[2m])) + 1
              and on (instance) (
                last_over_time(stemedb_members{state="down"}[2m]) > 0
                or instance:stemedb_findings:last{code="node_unheard"}
              )
            ) > count(up{job="stemedb"})
          )
          unless on () ALERTS{alertname="StemeDBNoLeader", alertstate="firing"}
        for: 3m
        labels:
          severity: page
        annotations:
          summary: >-
            {{ or $labels.instance "A node without an address, such as a pending pod," }}
            is down or not ready
          impact: >-
            The others answer for it. Some records have one copy less, and another failure may stop
            writes.
          runbook: '{{ $externalLabels.runbooks }}/server-wont-start.md'

      # A node that keeps coming back never fires StemeDBNodeDown. Two reboots, or a missed scrape
      # now and then, stay below these thresholds.
      - alert: StemeDBNodeFlapping
        expr: |
          (
            1 - avg_over_time(instance:stemedb_available:bool[15m]) > 0.2
            and resets(instance:stemedb_available:bool[15m]) >= 3
          )
          unless on (instance) ALERTS{
            alertname=~"StemeDB(NodeDown|DiskStalled)", alertstate="firing"
          }
        for: 1m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.instance }} is down or not ready again and again'
          impact: Requests to it fail or wait, and its records have one copy less each time.
          runbook: '{{ $externalLabels.runbooks }}/server-wont-start.md'

      # At an offset of 10 s (`clock_offset_max_ms`) a node refuses writes and is not ready. The
      # alert blames the node with the largest offset.
      - alert: StemeDBClockSkew
        expr: |
          max(abs(last_over_time(stemedb_clock_offset_seconds[2m]))) > 1
          unless on () ALERTS{alertname="StemeDBNodeDown", alertstate="firing"}
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: >-
            The clock of
            {{ range query "topk(1, abs(last_over_time(stemedb_clock_offset_seconds[2m])))"
            }}{{ .Labels.instance }}{{ end }}
            is {{ $value | humanizeDuration }} off
          impact: It stamps records with a wrong time, and from 10 s on it refuses writes.
          runbook: '{{ $externalLabels.runbooks }}/server-wont-start.md'

      # Covers every finding that has no alert of its own; docs/reference/findings.md lists the
      # codes. A flapping node reports its findings only intermittently, so the rule looks back two
      # minutes, which is longer than a restart. A node that gossips but does not answer one peer's
      # calls stays ready, so StemeDBNodeDown does not cover it. That peer reports `node_unreached`,
      # or `node_down` up to release 0.3.0.
      - alert: StemeDBFinding
        expr: |
          max by (code, node) (
            max_over_time(
              stemedb_findings{
                severity!="note",
                code!~"node_down|node_unheard|records_damaged|records_lost|control_stalled",
                code!="capacity_low"
              }[2m]
            )
            or (
              instance:stemedb_findings:last{code="node_down"}
              and on (instance) last_over_time(stemedb_members{state="down"}[2m]) == 0
            )
          )
          unless on () ALERTS{
            alertname=~"StemeDB(NoLeader|NodeDown|DiskFull|ReplicationLagHigh|UnderReplicated)",
            alertstate="firing"
          }
          unless on () ALERTS{
            alertname=~"StemeDB(ZoneCutOff|ControlStalled|DiskStalled)", alertstate="firing"
          }
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: >-
            {{ with $labels.node }}Node {{ . }}{{ else }}The cluster{{ end }} is unhealthy:
            {{ $labels.code }}
          impact: '`stemedb status` says what is wrong, what works meanwhile, and what helps.'
          runbook: '{{ $externalLabels.runbooks }}/server-wont-start.md'

      - alert: StemeDBDiskFull
        expr: last_over_time(stemedb_disk_full[2m]) == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: A disk of {{ $labels.instance }} is full
          impact: The node refuses writes. Reads continue.
          runbook: '{{ $externalLabels.runbooks }}/disk-full.md'

      # Only local acknowledgement leaves writes in one zone; the replication alerts cover any other
      # lag between zones. The threshold is half of the default `--zone-lag-max`.
      - alert: StemeDBZoneLag
        expr: |
          max(
            max_over_time(stemedb_zone_backlog_seconds[1m])
            or last_over_time(stemedb_zone_backlog_seconds[2m])
          ) > 5
          unless on () ALERTS{alertname=~"StemeDB(NoLeader|ZoneCutOff)", alertstate="firing"}
        for: 3m
        labels:
          severity: page
        annotations:
          summary: Acknowledged writes stay in one zone for {{ $value | humanizeDuration }}
          impact: They are lost with that zone. At `--zone-lag-max` it refuses writes.
          runbook: '{{ $externalLabels.runbooks }}/lost-zone.md'

      # -- replication: these alerts are suppressed while a node is down or refuses writes, and
      # their `for` timers start over when it recovers

      # With the median, a node that catches up for a moment does not restart the timer.
      - alert: StemeDBReplicationLagHigh
        expr: |
          max_over_time(peer:replication_lag_seconds:max[1m])
          and quantile_over_time(0.5, peer:replication_lag_seconds:max[1m]) > 10
          unless on () cluster:stemedb_dead_nodes:count
          unless on () ALERTS{
            alertname=~"StemeDB(NoLeader|ZoneCutOff|NodeDown|DiskFull)", alertstate="firing"
          }
        for: 3m
        labels:
          severity: page
        annotations:
          summary: >-
            Node {{ $labels.peer }} lacks records that are {{ $value | humanizeDuration }} old
          impact: These records have one copy too few.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # A slow node catches up and falls behind again seconds later, so the rule uses the maximum
      # over two minutes.
      - alert: StemeDBReplicationLag
        expr: |
          max_over_time(peer:replication_lag_seconds:max[2m]) > 5
          unless on () cluster:stemedb_dead_nodes:count
          unless on () ALERTS{
            alertname=~"StemeDB(NoLeader|ZoneCutOff|NodeDown|DiskFull)", alertstate="firing"
          }
          unless on (peer) ALERTS{alertname="StemeDBReplicationLagHigh", alertstate="firing"}
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.peer }} is {{ $value | humanizeDuration }} behind
          impact: Every new record has one copy less for that long.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # With a slow disk, the newest records are always waiting to be replicated. That should not
      # page anyone, so the threshold is ten seconds' worth of writes.
      - alert: StemeDBUnderReplicated
        expr: |
          cluster:stemedb_under_replicated_records:sum > 10 * cluster:stemedb_assertions:rate5m
          unless on () cluster:stemedb_dead_nodes:count
          unless on () ALERTS{
            alertname=~"StemeDB(NoLeader|ZoneCutOff|NodeDown|DiskFull)", alertstate="firing"
          }
          unless on () ALERTS{alertname="StemeDBReplicationLagHigh", alertstate="firing"}
        for: 5m
        labels:
          severity: page
        annotations:
          summary: '{{ $value }} records have too few copies, though all nodes are up'
          impact: The loss of one more disk may lose them.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # Within seconds, a comparison normally either finds two nodes equal or starts to transfer
      # records. If it does neither, the nodes do not know what is missing, and the alerts above
      # cannot fire.
      - alert: StemeDBRepairStalled
        expr: |
          max(
            last_over_time(stemedb_repair_same_age_seconds[2m])
            unless last_over_time(stemedb_repair_left_seconds[2m])
          ) > 600
          unless on () cluster:stemedb_dead_nodes:count
          unless on () ALERTS{
            alertname=~"StemeDB(NoLeader|ZoneCutOff|NodeDown|DiskFull)", alertstate="firing"
          }
          unless on () ALERTS{
            alertname=~"StemeDBReplicationLagHigh|StemeDBUnderReplicated", alertstate="firing"
          }
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: >-
            Two nodes last had the same records {{ $value | humanizeDuration }} ago, and sync stalls
          impact: >-
            Neither gets the records that it lacks, so some records may have one copy less.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # -- clients; a few slow or failed requests at night are no reason to wake anyone

      - alert: StemeDBErrors
        expr: |
          (
            cluster:stemedb_http_errors:ratio_rate5m > 0.01
            and cluster:stemedb_http_errors:rate5m > 0.1
          )
          unless on () ALERTS{alertname="StemeDBNoLeader", alertstate="firing"}
        for: 5m
        labels:
          severity: page
        annotations:
          summary: '{{ $value | humanizePercentage }} of all requests fail'
          impact: Clients see errors, or wait while they retry.
          runbook: '{{ $externalLabels.runbooks }}/high-query-latency.md'

      - alert: StemeDBQueriesSlow
        expr: |
          cluster:stemedb_query_latency_seconds:p99_5m > 0.5
          and cluster:stemedb_queries:rate5m > 1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: One query in a hundred takes {{ $value | humanizeDuration }} or longer
          impact: Readers wait.
          runbook: '{{ $externalLabels.runbooks }}/high-query-latency.md'

      # -- CPU and memory

      - alert: StemeDBCpuHigh
        expr: instance:stemedb_cpu_used:ratio_rate5m > 0.7
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPU limit'
          impact: The node has little reserve for a peak, or for the work of a failed node.
          runbook: '{{ $externalLabels.runbooks }}/high-query-latency.md'

      - alert: StemeDBMemoryHigh
        expr: instance:stemedb_memory_used:ratio > 0.8
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: >-
            {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit
          impact: More reads go to the disk. At the limit, the kernel kills the node.
          runbook: '{{ $externalLabels.runbooks }}/high-query-latency.md'

      # -- disks

      # After 100 ms (`write.owner_deadline_ms`) a write goes to a stand-in instead of this node.
      - alert: StemeDBFsyncSlow
        expr: instance:stemedb_wal_fsync_latency_seconds:p99_5m > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: >-
            One fsync in a hundred on {{ $labels.instance }} takes {{ $value | humanizeDuration }}
            or longer
          impact: >-
            Writes wait for this disk, or go to another node first. Disks that fail often become
            slow before.
          runbook: '{{ $externalLabels.runbooks }}/high-replication-lag.md'

      # An import into an empty disk shows the same growth for an hour, so the rule waits until the
      # disk is half full.
      - alert: StemeDBDiskFillsUp
        expr: |
          (
            instance:stemedb_disk_left_seconds:deriv1h < 4 * 3600
            and instance:stemedb_disk_used:ratio > 0.5
          )
          unless on (instance) ALERTS{alertname="StemeDBDiskFull", alertstate="firing"}
        for: 15m
        labels:
          severity: page
        annotations:
          summary: A disk of {{ $labels.instance }} is full in {{ $value | humanizeDuration }}
          impact: The node will then refuse writes.
          runbook: '{{ $externalLabels.runbooks }}/disk-full.md'

      - alert: StemeDBDiskUsed
        expr: |
          instance:stemedb_disk_used:ratio > 0.8
          unless on (instance) ALERTS{
            alertname=~"StemeDBDiskFull|StemeDBDiskFillsUp", alertstate="firing"
          }
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: A disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full
          impact: None yet. Compaction needs room, and a node that is full refuses writes.
          runbook: '{{ $externalLabels.runbooks }}/disk-full.md'

      # docs/reference/limits.md lists the limits, each with its way out.
      - alert: StemeDBCapacityLow
        expr: max by (limit) (last_over_time(stemedb_capacity_used_ratio[2m])) >= 0.8
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The limit {{ $labels.limit }} is {{ $value | humanizePercentage }} used
          impact: None yet. docs/reference/limits.md says what happens at the limit, and what helps.
          runbook: '{{ $externalLabels.runbooks }}/disk-full.md'

      # Fires until the records are restored or an operator accepts the loss.
      - alert: StemeDBRecordsLost
        expr: count(instance:stemedb_findings:last{code="records_lost"})
        for: 2m
        labels:
          severity: page
        annotations:
          summary: Records are gone from the logs of {{ $value }} nodes, and no peer sends them
          impact: Answers may lack acknowledged claims, and say so. A backup may have them.
          runbook: '{{ $externalLabels.runbooks }}/restore-from-backup.md'

      # If any other node had an intact copy, the records would have been repaired by now.
      - alert: StemeDBDamageNotHealed
        expr: |
          last_over_time(stemedb_damaged_records[2m]) > 0
          unless on () ALERTS{alertname="StemeDBRecordsLost", alertstate="firing"}
        for: 30m
        labels:
          severity: page
        annotations:
          summary: >-
            {{ $value }} records on {{ $labels.instance }} are damaged, and no peer repairs them
          impact: They may be lost on all nodes. A backup has them.
          runbook: '{{ $externalLabels.runbooks }}/restore-from-backup.md'

      # Damage may be repaired and forgotten within seconds, or stay on record until its segment is
      # compacted. The rule therefore compares both metrics with their values a day ago, and the
      # alert resolves one day after the damage was found.
      - alert: StemeDBDamageFound
        expr: |
          (increase(stemedb_healed_records_total[1d]) > 0 or delta(stemedb_scrub_damaged[1d]) > 0)
          unless on (instance) ALERTS{alertname="StemeDBDamageNotHealed", alertstate="firing"}
          unless on () ALERTS{alertname="StemeDBRecordsLost", alertstate="firing"}
        labels:
          severity: ticket
        annotations:
          summary: The scrubber found damage in the log of {{ $labels.instance }}
          impact: >-
            None for clients: other nodes have the records. The disk may corrupt more data.
          runbook: '{{ $externalLabels.runbooks }}/replace-node.md'

      # -- problems that would otherwise be noticed too late

      - alert: StemeDBCertificateExpires
        expr: last_over_time(probe_ssl_earliest_cert_expiry[2m]) - time() < 14 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          impact: From then on clients refuse to connect.
          runbook: '{{ $externalLabels.runbooks }}/rotate-keys.md'

      # Only nodes that serve HTTPS export this metric. They reload a renewed certificate
      # automatically.
      - alert: StemeDBNodeCertificateExpires
        expr: last_over_time(stemedb_certificate_expiry_timestamp_seconds[2m]) - time() < 14 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          impact: From then on clients, commands and Prometheus refuse to connect to this node.
          runbook: '{{ $externalLabels.runbooks }}/rotate-keys.md'

      # A node makes a backup every few seconds. It exports no age until its first backup since
      # startup, which is the case that the second condition covers.
      - alert: StemeDBBackupOld
        expr: |
          max(last_over_time(stemedb_backup_age_seconds[2m])) > 900
          or count(
            max_over_time(up{job="stemedb"}[2m]) == 1
            unless on (instance) last_over_time(stemedb_backup_age_seconds[2m])
          )
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: A node has had no backup for 15 minutes, or none ever
          impact: Losing all nodes would lose the writes acknowledged since the last backup.
          runbook: '{{ $externalLabels.runbooks }}/disaster-recovery.md'
