# For Prometheus' blackbox exporter: until when a certificate is good, regardless of its issuer.
modules:
  certificate:
    prober: tcp
    tcp:
      tls: true
      tls_config:
        insecure_skip_verify: true
