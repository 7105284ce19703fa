# What alerts and dashboards both ask for. A name is level:metric:operation; `cluster` is all that
# this Prometheus watches.

groups:
  - name: stemedb-recording
    rules:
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

      # Everybody measures how far a peer is behind; the worst figure counts.
      - record: peer:replication_lag_seconds:max
        expr: max by (peer) (replication_lag_seconds)

      # Each partition is counted by one node, so this adds up.
      - record: cluster:stemedb_under_replicated_records:sum
        expr: sum(stemedb_under_replicated_records)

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
        expr: max by (instance) (1 - stemedb_disk_free_bytes / stemedb_disk_size_bytes)

      # When the first of them is full at the last hour's rate; no series while none fills up.
      - record: instance:stemedb_disk_left_seconds:deriv1h
        expr: |
          min by (instance) (stemedb_disk_free_bytes / -(deriv(stemedb_disk_free_bytes[1h]) < 0))
