# Envoy in front of the nodes of StemeDB: TLS and HTTP/2 outside, HTTP/2 inside. Tried with Envoy
# 1.40.
#
# Edit these settings: the nodes (at the end), the certificate. `just balancers`
# restarts a cluster behind this very file and counts what clients notice.
#
# Wherever a time or a size follows a setting of the nodes, the setting is named
# (docs/settings.toml): change both.

# Envoy's own administration: local access only.
admin:
  address: {socket_address: {address: 127.0.0.1, port_value: 9901}}

overload_manager:
  resource_monitors:
    - name: envoy.resource_monitors.global_downstream_max_connections
      typed_config:
        "@type": "type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.\
          v3.DownstreamConnectionsConfig"
        max_active_downstream_connections: 20000

static_resources:
  listeners:
    - name: clients
      address: {socket_address: {address: 0.0.0.0, port_value: 443}}
      # one envelope, so that a second node can be sent all of it
      per_connection_buffer_limit_bytes: 262144
      filter_chains:
        - transport_socket:
            name: envoy.transport_sockets.tls
            typed_config:
              "@type":
                type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
              common_tls_context:
                alpn_protocols: [h2, http/1.1]
                tls_params: {tls_minimum_protocol_version: TLSv1_2}
                tls_certificates:
                  - certificate_chain: {filename: /etc/envoy/tls/stemedb.crt}
                    private_key: {filename: /etc/envoy/tls/stemedb.key}
          filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": "type.googleapis.com/envoy.extensions.\
                  filters.network.http_connection_manager.v3.HttpConnectionManager"
                stat_prefix: clients
                use_remote_address: true
                normalize_path: true # or /v1/x/../admin would pass the rule below
                merge_slashes: true
                server_header_transformation: PASS_THROUGH
                request_headers_timeout: 10s
                stream_idle_timeout: 40s # a client may pause for http.body_pause_ms_max (30s)
                common_http_protocol_options: {idle_timeout: 300s}
                max_request_headers_kb: 96 # a query may hold a vector
                http2_protocol_options:
                  max_concurrent_streams: 128
                  initial_stream_window_size: 65536
                  initial_connection_window_size: 1048576
                http_filters:
                  # A request is forwarded once complete, so a slow client holds no node. One
                  # envelope: http.body_bytes_max.
                  - name: envoy.filters.http.buffer
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.buffer.v3.Buffer
                      max_request_bytes: 262144
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                      suppress_envoy_headers: true
                # Envoy's own errors have the form of every other problem. Clients of a
                # node know one status for "later", 503 with Retry-After, so that is what they get.
                local_reply_config:
                  mappers:
                    - filter:
                        status_code_filter:
                          comparison: {op: GE, value: {default_value: 500, runtime_key: unused}}
                      status_code: 503
                      headers_to_add:
                        - header: {key: retry-after, value: "1"}
                  body_format:
                    content_type: application/problem+json
                    json_format:
                      type: urn:stemedb:problem:load_balancer
                      title: Answered by the load balancer
                      status: "%RESPONSE_CODE%"
                      code: load_balancer
                      detail: no node answered this request; sending it again is safe
                route_config:
                  name: stemedb
                  # The pages under /docs load what they need from here, and are not to be framed;
                  # answers in JSON are never pages.
                  response_headers_to_add:
                    - header: {key: strict-transport-security, value: max-age=31536000}
                    - header:
                        key: content-security-policy
                        value: >-
                          default-src 'self'; style-src 'self' 'unsafe-inline';
                          img-src 'self' data:; frame-ancestors 'none'
                    - header: {key: x-content-type-options, value: nosniff}
                    - header: {key: referrer-policy, value: no-referrer}
                  virtual_hosts:
                    - name: stemedb
                      domains: ["*"]
                      # A failed request is retried on another node. Writes too: a record sent twice
                      # is one record. A node that is at its limit answers 503 as well; three tries
                      # in all keep that from multiplying.
                      retry_policy:
                        retry_on: connect-failure,refused-stream,reset,gateway-error
                        num_retries: 2
                        # A node answers a write within write.deadline_ms (5s), with 503 if need be,
                        # and a read waits for other nodes no longer than read.deadline_ms (2s). A
                        # node that is silent for longer hangs.
                        per_try_timeout: 6s
                        retry_host_predicate: &another_node
                          - name: envoy.retry_host_predicates.previous_hosts
                            typed_config:
                              "@type": "type.googleapis.com/envoy.extensions.\
                                retry.host.previous_hosts.v3.PreviousHostsPredicate"
                        host_selection_retry_max_attempts: 5
                      routes:
                        # Metrics are those of one node and are fetched there. Administration is on
                        # another port of the nodes; this stands here for the day on which somebody
                        # writes that port below.
                        - match: {prefix: /v1/admin}
                          direct_response: {status: 404}
                        - match: {prefix: /metrics}
                          direct_response: {status: 404}
                        # All records in, or out, a line each: as long as they like, passed on as
                        # they come. Once lines have been sent on there is no second try: the client
                        # sees the end, and sends again what was not acknowledged.
                        - match: {path: /v1/records}
                          route:
                            cluster: stemedb
                            timeout: 0s
                            retry_policy: &stream
                              retry_on: connect-failure,refused-stream,gateway-error
                              num_retries: 2
                              retry_host_predicate: *another_node
                              host_selection_retry_max_attempts: 5
                          typed_per_filter_config:
                            envoy.filters.http.buffer:
                              "@type": "type.googleapis.com/envoy.extensions.filters.http.buffer.\
                                v3.BufferPerRoute"
                              disabled: true
                        # Events as they happen; nothing may happen for long.
                        - match: {path: /v1/feed}
                          route:
                            cluster: stemedb
                            timeout: 0s
                            idle_timeout: 3600s
                            retry_policy: *stream
                        # The text of a source has up to 1.2 MiB, in JSON up to twice that.
                        - match: {path: /v1/sources}
                          route: {cluster: stemedb, timeout: 12s}
                          request_body_buffer_limit: 2621440
                          typed_per_filter_config:
                            envoy.filters.http.buffer:
                              "@type": "type.googleapis.com/envoy.extensions.filters.http.buffer.\
                                v3.BufferPerRoute"
                              buffer: {max_request_bytes: 2621440}
                        - match: {prefix: /}
                          route: {cluster: stemedb, timeout: 12s}

  clusters:
    - name: stemedb
      type: STRICT_DNS
      connect_timeout: 1s
      lb_policy: LEAST_REQUEST
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config:
            http2_protocol_options:
              # Keep-alive probes detect a machine that has disappeared.
              connection_keepalive: {interval: 2s, timeout: 2s}
      # Where the nodes speak HTTPS, uncomment this. The certificates of all nodes
      # have to name `stemedb`, too.
      # transport_socket:
      #   name: envoy.transport_sockets.tls
      #   typed_config:
      #     "@type":
      #       type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
      #     common_tls_context:
      #       alpn_protocols: [h2]
      #       validation_context:
      #         trusted_ca: {filename: /etc/envoy/tls/nodes.crt}
      #         match_typed_subject_alt_names: [{san_type: DNS, matcher: {exact: stemedb}}]
      # A node that stops, starts or lacks something says so at /v1/ready.
      health_checks:
        - http_health_check: {path: /v1/ready, codec_client_type: HTTP2}
          interval: 1s
          no_traffic_interval: 1s
          timeout: 1s
          unhealthy_threshold: 2
          healthy_threshold: 1
      # A node that fails between two health checks is ejected at once, but never more than one of
      # three.
      outlier_detection:
        consecutive_gateway_failure: 3
        enforcing_consecutive_gateway_failure: 100
        enforcing_consecutive_5xx: 0
        enforcing_success_rate: 0
        interval: 1s
        base_ejection_time: 2s
        max_ejection_time: 10s
        max_ejection_percent: 34
      # With one node left it gets everything. Only if none is ready are all asked: their answers
      # say what is wrong.
      common_lb_config:
        healthy_panic_threshold: {value: 1}
      # As many as three nodes take (http.inflight_requests_max). When a node dies all that it had
      # is tried again at once; by default Envoy lets three tries through and fails the others.
      circuit_breakers:
        thresholds:
          - max_connections: 1024
            max_pending_requests: 3072
            max_requests: 3072
            max_retries: 3072
      # The nodes, at the port for clients (bind_addr). Never 18181: that port erases claims, and is
      # for operators only.
      load_assignment:
        cluster_name: stemedb
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: node-1, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-2, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-3, port_value: 18180}}}
