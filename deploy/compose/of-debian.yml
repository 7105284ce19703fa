# nginx and Prometheus of Debian in place of their images, for run.sh, which pulls none. What those
# do when they start stands here.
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
