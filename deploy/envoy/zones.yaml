      # For a cluster in several zones: use this block in place of `load_assignment` at the end of
      # envoy.yaml. Each zone gets a load balancer that lists its own nodes first.
      # `just regions --balancer envoy` cuts off and destroys a zone behind this file.
      load_assignment:
        cluster_name: stemedb
        # The own zone keeps all requests while at least half of its nodes are ready.
        policy: {overprovisioning_factor: 200}
        endpoints:
          - priority: 0 # the own zone
            lb_endpoints:
              - endpoint: {address: {socket_address: {address: node-1, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-2, port_value: 18180}}}
          - priority: 1 # the other zones, without a witness
            lb_endpoints:
              - endpoint: {address: {socket_address: {address: node-3, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-4, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-5, port_value: 18180}}}
              - endpoint: {address: {socket_address: {address: node-6, port_value: 18180}}}
