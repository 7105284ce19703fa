# Envoy as a load balancer for StemeDB: TLS and HTTP/2 to clients, HTTP/2 to the nodes. Tested with
# Envoy 1.40.
#
# Edit the node addresses (at the end) and the certificate paths. `just balancers` restarts a
# cluster behind this file and counts the failures that clients see.
#
# Where a timeout or size depends on a node setting, a comment names that setting (see
# docs/settings.toml). Change both together.

# Envoy's admin interface, for local access only.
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
      # Large enough for one signed record, so that a request can be retried on another node.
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
                normalize_path: true # else /v1/x/../admin would bypass the rule below
                merge_slashes: true
                server_header_transformation: PASS_THROUGH
                request_headers_timeout: 10s
                stream_idle_timeout: 40s # a client may pause for http.body_pause_ms_max (30s)
                common_http_protocol_options: {idle_timeout: 300s}
                max_request_headers_kb: 64 # as in the nodes; a query string may contain a vector
                http2_protocol_options:
                  max_concurrent_streams: 128
                  initial_stream_window_size: 65536
                  initial_connection_window_size: 1048576
                # The request log has no query string, header or body. They can hold keys, subjects
                # and conditions, and an erasure cannot reach this log.
                access_log:
                  - name: envoy.access_loggers.stdout
                    typed_config:
                      "@type": "type.googleapis.com/envoy.extensions.access_loggers.stream.\
                        v3.StdoutAccessLog"
                      log_format:
                        json_format:
                          time: "%START_TIME%"
                          client: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"
                          method: "%REQ(:METHOD)%"
                          path: "%PATH(NQ:PATH)%"
                          status: "%RESPONSE_CODE%"
                          milliseconds: "%DURATION%"
                          bytes_received: "%BYTES_RECEIVED%"
                          bytes_sent: "%BYTES_SENT%"
                          node: "%UPSTREAM_HOST%"
                          tries: "%UPSTREAM_REQUEST_ATTEMPT_COUNT%"
                          flags: "%RESPONSE_FLAGS%"
                http_filters:
                  # Rate limits for each client address. An upload, a download or a stream is one
                  # request. The general limit is about twice what three nodes serve on two cores,
                  # so it stops only floods: lower it to suit your clients. A login needs no access
                  # key, and has a low limit.
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": "type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.\
                        v3.LocalRateLimit"
                      stat_prefix: clients
                      filter_enabled: {default_value: {numerator: 100}}
                      filter_enforced: {default_value: {numerator: 100}}
                      token_bucket: &requests
                        {max_tokens: 20000, tokens_per_fill: 20000, fill_interval: 1s}
                      always_consume_default_token_bucket: false # addresses share no bucket
                      max_dynamic_descriptors: 20000
                      descriptors:
                        - entries: [{key: remote_address}]
                          token_bucket: *requests
                        - entries: [{key: header_match, value: login}, {key: remote_address}]
                          token_bucket: {max_tokens: 100, tokens_per_fill: 10, fill_interval: 1s}
                      rate_limits:
                        - actions: [{remote_address: {}}]
                        - actions:
                            - header_value_match:
                                descriptor_value: login
                                headers: [{name: ":path", string_match: {prefix: /v1/login}}]
                            - remote_address: {}
                      response_headers_to_add:
                        - header: {key: retry-after, value: "1"}
                  # Buffers each request before forwarding it, so a slow client does not tie up a
                  # node. The limit is that of one signed record (http.body_bytes_max).
                  - name: envoy.filters.http.buffer
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.buffer.v3.Buffer
                      max_request_bytes: 262144
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                      suppress_envoy_headers: true
                # Errors that Envoy generates use the same problem+json format as the nodes' errors.
                # Clients expect 503 with Retry-After for "try again later", so every 5xx is mapped
                # to that. The first mapper that matches applies.
                local_reply_config:
                  mappers:
                    - filter:
                        status_code_filter:
                          comparison: {op: EQ, value: {default_value: 429, runtime_key: unused}}
                      body_format_override:
                        content_type: application/problem+json
                        json_format:
                          type: urn:stemedb:problem:load_balancer
                          title: Answered by the load balancer
                          status: "%RESPONSE_CODE%"
                          code: load_balancer
                          detail: too many requests from this address; send it again in a second
                    - filter:
                        status_code_filter:
                          comparison: {op: GE, value: {default_value: 500, runtime_key: unused}}
                      status_code: 503
                      headers_to_add:
                        - header: {key: retry-after, value: "1"}
                    - filter:
                        status_code_filter:
                          comparison: {op: EQ, value: {default_value: 413, runtime_key: unused}}
                      body_format_override:
                        content_type: application/problem+json
                        json_format:
                          type: urn:stemedb:problem:load_balancer
                          title: Answered by the load balancer
                          status: "%RESPONSE_CODE%"
                          code: load_balancer
                          detail: >-
                            the body is too long: send many records as lines to /v1/records; the
                            limit is 2.5 MiB for a source or an act, and 256 KiB elsewhere
                    # Any other 4xx but a timeout would be refused again.
                    - filter:
                        or_filter:
                          filters:
                            - status_code_filter:
                                comparison:
                                  {op: LE, value: {default_value: 407, runtime_key: unused}}
                            - status_code_filter:
                                comparison:
                                  {op: GE, value: {default_value: 409, runtime_key: unused}}
                      body_format_override:
                        content_type: application/problem+json
                        json_format:
                          type: urn:stemedb:problem:load_balancer
                          title: Answered by the load balancer
                          status: "%RESPONSE_CODE%"
                          code: load_balancer
                          detail: nothing here takes such a request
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
                  # The pages under /docs load resources only from this origin and must not be
                  # framed. Browsers must never render a JSON response as a page.
                  response_headers_to_add:
                    - header: {key: strict-transport-security, value: max-age=31536000}
                    - header:
                        key: content-security-policy
                        value: >-
                          default-src 'self'; style-src 'self' 'unsafe-inline';
                          img-src 'self' data:; frame-ancestors 'none'
                      append_action: ADD_IF_ABSENT # the dashboard's own policy allows logins
                    - header: {key: x-content-type-options, value: nosniff}
                    - header: {key: referrer-policy, value: no-referrer}
                  virtual_hosts:
                    - name: stemedb
                      domains: ["*"]
                      # A failed request is retried on another node. That is safe for writes,
                      # because a record that is sent twice is stored once. An overloaded node also
                      # answers 503, so the limit of three tries keeps retries from multiplying the
                      # load.
                      retry_policy:
                        retry_on: connect-failure,refused-stream,reset,gateway-error
                        num_retries: 2
                        # A node answers a write within write.deadline_ms (5s), with 503 if
                        # necessary, and a read waits at most read.deadline_ms (2s) for other nodes.
                        # A node that takes longer is hung.
                        per_try_timeout: 6s
                        retry_host_predicate: &another_node
                          - name: envoy.retry_host_predicates.previous_hosts
                            typed_config:
                              "@type": "type.googleapis.com/envoy.extensions.\
                                retry.host.previous_hosts.v3.PreviousHostsPredicate"
                        host_selection_retry_max_attempts: 20
                        # With zones.yaml, the third try goes to another zone.
                        retry_priority: &another_zone
                          name: envoy.retry_priorities.previous_priorities
                          typed_config:
                            "@type": "type.googleapis.com/envoy.extensions.\
                              retry.priority.previous_priorities.v3.PreviousPrioritiesConfig"
                            update_frequency: 2
                      routes:
                        # Metrics are per node, so scrape each node directly. The admin API is on a
                        # different port; it is blocked here in case somebody lists that port in the
                        # endpoints by mistake.
                        - match: {prefix: /v1/admin}
                          direct_response: {status: 404}
                        - match: {prefix: /metrics}
                          direct_response: {status: 404}
                        # Bulk import and export, one record per line, streamed with no limit on
                        # size or duration. Once lines have been forwarded, Envoy does not retry:
                        # the client sees the stream end and resends what was not acknowledged.
                        - match: {path: /v1/records}
                          route:
                            cluster: stemedb
                            timeout: 0s
                            retry_policy: &stream
                              retry_on: connect-failure,refused-stream,gateway-error
                              num_retries: 2
                              retry_host_predicate: *another_node
                              retry_priority: *another_zone
                              host_selection_retry_max_attempts: 20
                          typed_per_filter_config:
                            envoy.filters.http.buffer:
                              "@type": "type.googleapis.com/envoy.extensions.filters.http.buffer.\
                                v3.BufferPerRoute"
                              disabled: true
                        # These begin only after a pass over all rows.
                        - match: {safe_regex: {regex: "/v1/(table.*|review|decisions)"}}
                          route:
                            cluster: stemedb
                            timeout: 0s
                            idle_timeout: 600s
                            retry_policy: *stream
                        # A live event stream, which may be idle for a long time.
                        - match: {path: /v1/feed}
                          route:
                            cluster: stemedb
                            timeout: 0s
                            idle_timeout: 3600s
                            retry_policy: *stream
                        # A source's text can be up to 1.2 MiB, and up to twice that as JSON.
                        # An act may have a long list.
                        - match: {safe_regex: {regex: "/v1/(sources|acts)"}}
                          route: {cluster: stemedb, timeout: 120s}
                          request_body_buffer_limit: 2621440
                          typed_per_filter_config:
                            envoy.filters.http.buffer:
                              "@type": "type.googleapis.com/envoy.extensions.filters.http.buffer.\
                                v3.BufferPerRoute"
                              buffer: {max_request_bytes: 2621440}
                        # The time includes the client's reading of the response.
                        - match: {prefix: /}
                          route: {cluster: stemedb, timeout: 120s}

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
              # With Envoy's default window, a few slow downloads fill the connection to a node, and
              # stall the other requests on it.
              initial_stream_window_size: 65536
              # Keep-alive probes detect a machine that has disappeared.
              connection_keepalive: {interval: 2s, timeout: 2s}
      # If the nodes serve HTTPS, uncomment this block. Every node's certificate must also include
      # the name `stemedb`.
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
      # /v1/ready fails while a node is starting, stopping or otherwise unable to serve. Nodes
      # accept the name `localhost` whatever http.hosts lists.
      health_checks:
        - http_health_check: {host: localhost, path: /v1/ready, codec_client_type: HTTP2}
          interval: 1s
          no_traffic_interval: 1s
          timeout: 1s
          unhealthy_threshold: 2
          healthy_threshold: 1
      # Ejects a node that does not answer without waiting for the next health check, but never more
      # than one node in three. No response counts against a node: a 503 may be due to the request,
      # such as `consistency=all` while another node is down.
      outlier_detection:
        split_external_local_origin_errors: true
        consecutive_local_origin_failure: 3
        enforcing_consecutive_local_origin_failure: 100
        enforcing_local_origin_success_rate: 0
        enforcing_consecutive_gateway_failure: 0
        enforcing_consecutive_5xx: 0
        enforcing_success_rate: 0
        interval: 1s
        base_ejection_time: 2s
        max_ejection_time: 10s
        max_ejection_percent: 34
      # If only one node is healthy, it gets all requests. Envoy sends requests to unhealthy nodes
      # only if none is ready, so that their responses tell clients what is wrong.
      common_lb_config:
        healthy_panic_threshold: {value: 1}
      # Sized for the capacity of three nodes (http.inflight_requests_max each). When a node dies,
      # all its requests are retried at once; by default Envoy would allow three concurrent retries
      # and fail the rest.
      circuit_breakers:
        thresholds:
          - max_connections: 1024
            max_pending_requests: 3072
            max_requests: 3072
            max_retries: 3072
      # The nodes' client port (bind_addr). Never use 18181: that is the admin port, which can erase
      # claims and is for operators only.
      load_assignment:
        cluster_name: stemedb
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: node-1, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-2, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-3, port_value: 18180}}}
