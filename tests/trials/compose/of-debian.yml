# nginx and Prometheus of Debian in place of their images, for run.sh, which pulls none. This file
# repeats the start-up steps of those images.
services:
  nginx:
    image: $STEMEDB_DEBIAN
    entrypoint:
      - sh
      - -c
      - 'for script in /docker-entrypoint.d/*; do "$$script"; done; exec nginx -g "daemon off;"'

  blackbox:
    image: $STEMEDB_DEBIAN
    entrypoint: [prometheus-blackbox-exporter]

  prometheus:
    image: $STEMEDB_DEBIAN
    entrypoint:
      - prometheus
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus

  # Debian has no Grafana. Compose leaves out a service whose profile is not asked for.
  grafana:
    profiles: [grafana]
