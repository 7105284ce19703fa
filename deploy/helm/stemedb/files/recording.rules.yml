# What alerts and dashboards both ask for. A name is level:metric:operation; `cluster` is all that
# this Prometheus watches.
#
# A failed scrape hides all series of its node, so rules use a gauge's last value of two minutes.

groups:
  - name: stemedb-recording
    rules:
      # A finding ends when a scrape lacks it, but not when a scrape fails.
      - record: instance:stemedb_findings:last
        expr: |
          stemedb_findings
          or (last_over_time(stemedb_findings[2m]) and on (instance) up{job="stemedb"} == 0)

      # 1 for a node that answers its scrape and is ready, else 0.
      - record: instance:stemedb_available:bool
        expr: min by (instance) (stemedb_ready or up{job="stemedb"})

      # Nodes that have missed all scrapes for a minute, while other nodes miss a member too.
      - record: cluster:stemedb_dead_nodes:count
        expr: |
          count(max_over_time(up{job="stemedb"}[1m]) == 0)
          and on () instance:stemedb_findings:last{code="node_down"}

      # Leaders of the control plane that see a majority of the members. One that is cut off from
      # the others goes on calling itself leader. Of more than five nodes only five vote, so there
      # this is nearly, not exactly, what they need.
      # A node that never had a cluster has no `stemedb_members` and does not count.
      - record: cluster:stemedb_leaders:count
        expr: |
          sum(
            stemedb_raft_is_leader
            * on (instance) (
              stemedb_members{state="alive"} + 1 > bool on (instance) stemedb_members{state="down"}
            )
          )
          or 0 * count(
            last_over_time(stemedb_raft_is_leader[2m])
            and on (instance) last_over_time(stemedb_members[2m])
          )

      # Everybody measures how far a peer is behind; the worst figure counts.
      - record: peer:replication_lag_seconds:max
        expr: max by (peer) (last_over_time(replication_lag_seconds[2m]))

      # Each partition is counted by one node, so this adds up.
      - record: cluster:stemedb_under_replicated_records:sum
        expr: sum(last_over_time(stemedb_under_replicated_records[2m]))

      # Each copy counts.
      - record: cluster:stemedb_assertions:rate5m
        expr: sum(rate(stemedb_assertions_total[5m]))

      - record: cluster:stemedb_queries:rate5m
        expr: sum(rate(stemedb_query_latency_seconds_count[5m]))

      - record: cluster:stemedb_query_latency_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (le) (rate(stemedb_query_latency_seconds_bucket[5m])))

      - record: cluster:stemedb_write_latency_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (le) (rate(stemedb_write_latency_seconds_bucket[5m])))

      - record: instance:stemedb_wal_fsync_latency_seconds:p99_5m
        expr: |
          histogram_quantile(
            0.99, sum by (instance, le) (rate(stemedb_wal_fsync_latency_seconds_bucket[5m]))
          )

      # Left out: /v1/ready, whose 503 is an answer, and 507, which has alerts of its own.
      - record: cluster:stemedb_http_errors:rate5m
        expr: |
          sum(
            rate(stemedb_http_requests_total{route!="/v1/ready", status=~"5..", status!="507"}[5m])
          )

      - record: cluster:stemedb_http_errors:ratio_rate5m
        expr: |
          cluster:stemedb_http_errors:rate5m
          / sum(rate(stemedb_http_requests_total{route!="/v1/ready"}[5m]))

      # The fuller of the disks of log and index; often they are one.
      - record: instance:stemedb_disk_used:ratio
        expr: |
          1 - min by (instance) (
            last_over_time(stemedb_disk_free_bytes[2m])
            / last_over_time(stemedb_disk_size_bytes[2m])
          )

      # When the first of them is full at the last hour's rate; no series while none fills up.
      - record: instance:stemedb_disk_left_seconds:deriv1h
        expr: |
          min by (instance) (
            last_over_time(stemedb_disk_free_bytes[2m]) / -(deriv(stemedb_disk_free_bytes[1h]) < 0)
          )

      # The limits are those of the node's container or systemd unit, or else of its machine.
      # A plain `rate` would dip whenever scrapes are missing at an end of its window.
      - record: instance:stemedb_cpu_used:ratio_rate5m
        expr: |
          max by (instance) (
            avg_over_time(irate(process_cpu_seconds_total{job="stemedb"}[2m])[5m:])
            / last_over_time(stemedb_cpu_limit_cores[2m])
          )

      - record: instance:stemedb_memory_used:ratio
        expr: |
          max by (instance) (
            last_over_time(process_resident_memory_bytes{job="stemedb"}[2m])
            / last_over_time(stemedb_memory_limit_bytes[2m])
          )

      # The hit rate of the answer cache; no series while no query could use the cache.
      - record: instance:stemedb_cache_hits:ratio_rate5m
        expr: |
          max by (instance) (
            rate(stemedb_cache_hits_total[5m])
            / (rate(stemedb_cache_hits_total[5m]) + rate(stemedb_cache_misses_total[5m]) > 0)
          )
