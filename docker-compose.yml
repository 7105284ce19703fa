# Three nodes that are one cluster, nginx in front, Prometheus with the alert rules, Grafana with
# the dashboards:
#
#   docker compose up -d --wait
#       then http://127.0.0.1:18180/docs
#   docker compose exec node-1 /stemedb key show
#       the access key for you; others get their own: docs/guide/access.md
#   docker compose down
#       stops them; the data stays. With -v it goes, and all keys with it
#
# Clients have 18180, and 18443 with TLS; Prometheus is on 9090 and Grafana on 3000. All that is for
# this machine alone unless STEMEDB_PUBLISH is another address. The admin listeners can erase
# claims: they are on the network `cluster`, which has no way out. STEMEDB_SUBNET moves it, if these
# addresses are taken.

x-node: &node
  image: ${STEMEDB_IMAGE:-stemedb}
  build: . # made once, for all three and the key
  restart: unless-stopped
  # more than STEMEDB_SHUTDOWN_NOTICE_MS and STEMEDB_SHUTDOWN_DEADLINE_MS together
  stop_grace_period: 20s
  depends_on:
    cluster-key:
      condition: service_completed_successfully
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 16384 # a connection is a file

x-key: &key
  image: ${STEMEDB_IMAGE:-stemedb}
  build: .
  healthcheck: {disable: true}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-settings: &settings
  STEMEDB_ADMIN_ADDR: 0.0.0.0:18181
  STEMEDB_SEEDS: node-1:18183,node-2:18183,node-3:18183
  STEMEDB_BOOTSTRAP_EXPECT: 3
  STEMEDB_SHUTDOWN_NOTICE_MS: 3s # nginx has as long to notice
  STEMEDB_CLUSTER_KEY_FILE: /etc/stemedb/cluster.key
  # a volume here; s3://bucket/folder outlives this machine
  STEMEDB_BACKUP_ADDRESS: /var/backups/stemedb
  RUST_LOG: ${RUST_LOG:-info,openraft=off}

services:
  # Makes the key of the cluster at the first start, and ends. It never writes over one.
  cluster-key:
    <<: *key
    command: [keygen, --cluster, --keep, --out, /etc/stemedb/cluster.key]
    network_mode: none
    volumes: ["cluster-key:/etc/stemedb"]

  # Makes the first access key, before clients get in. A cluster that was started before there were
  # keys has no file for one in its volume: it stays open, and this says so.
  operators-key:
    <<: *key
    command: [key, create, operators, --root, --fill, /etc/stemedb/operators.key]
    network_mode: service:node-1 # on the machine of a node no key is needed
    depends_on: {node-1: {condition: service_healthy}}
    volumes: ["node-1:/var/lib/stemedb", "cluster-key:/etc/stemedb"]

  # Makes the key that Prometheus sends, unless the cluster is open.
  prometheus-key:
    <<: *key
    command:
      [key, create, compose-prometheus, --metrics, --fill, /etc/prometheus-key/prometheus.key]
    network_mode: service:node-1
    depends_on: {operators-key: {condition: service_completed_successfully}}
    volumes: ["node-1:/var/lib/stemedb", "prometheus-key:/etc/prometheus-key"]

  node-1:
    <<: *node
    environment: {<<: *settings, STEMEDB_ADVERTISE_HOST: node-1}
    networks: {cluster: {ipv4_address: "${STEMEDB_SUBNET:-10.181.80}.11"}}
    volumes:
      - node-1:/var/lib/stemedb
      - cluster-key:/etc/stemedb:ro
      - backups:/var/backups/stemedb

  node-2:
    <<: *node
    environment: {<<: *settings, STEMEDB_ADVERTISE_HOST: node-2}
    networks: {cluster: {ipv4_address: "${STEMEDB_SUBNET:-10.181.80}.12"}}
    volumes:
      - node-2:/var/lib/stemedb
      - cluster-key:/etc/stemedb:ro
      - backups:/var/backups/stemedb

  node-3:
    <<: *node
    environment: {<<: *settings, STEMEDB_ADVERTISE_HOST: node-3}
    networks: {cluster: {ipv4_address: "${STEMEDB_SUBNET:-10.181.80}.13"}}
    volumes:
      - node-3:/var/lib/stemedb
      - cluster-key:/etc/stemedb:ro
      - backups:/var/backups/stemedb

  nginx:
    image: nginx:1.27
    restart: unless-stopped
    depends_on:
      node-1: &started {condition: service_started} # it looks their names up when it starts
      node-2: *started
      node-3: *started
      operators-key: {condition: service_completed_successfully}
    networks: [cluster, outside]
    ports: ["${STEMEDB_PUBLISH:-127.0.0.1}:18180:18180", "${STEMEDB_PUBLISH:-127.0.0.1}:18443:443"]
    volumes:
      - ./deploy/nginx/stemedb.conf:/etc/nginx/stemedb.conf:ro
      - ./deploy/compose/without-tls.conf:/etc/nginx/conf.d/without-tls.conf:ro
      - ./deploy/compose/certificate.sh:/docker-entrypoint.d/05-certificate.sh:ro
      - ./deploy/compose/site.sh:/docker-entrypoint.d/06-site.sh:ro
      - tls:/etc/nginx/tls # stemedb.crt and stemedb.key: put your own there

  prometheus:
    image: prom/prometheus:v3.1.0
    restart: unless-stopped
    depends_on: {prometheus-key: {condition: service_completed_successfully}}
    networks: [cluster, outside]
    ports: ["${STEMEDB_PUBLISH:-127.0.0.1}:9090:9090"]
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
      - prometheus-key:/etc/stemedb:ro
      - prometheus:/prometheus

  # Looks at the certificate that clients see, for Prometheus.
  blackbox:
    image: prom/blackbox-exporter:v0.25.0
    restart: unless-stopped
    networks: [cluster]
    command: [--config.file=/etc/blackbox/blackbox.yml]
    volumes: ["./deploy/prometheus/blackbox.yml:/etc/blackbox/blackbox.yml:ro"]

  grafana:
    image: grafana/grafana:11.4.0
    restart: unless-stopped
    depends_on: [prometheus]
    networks: [outside]
    ports: ["${STEMEDB_PUBLISH:-127.0.0.1}:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true" # who gets here may look; to change anything is for admin
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-admin}
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/dashboards:/var/lib/grafana/dashboards:ro
      - grafana:/var/lib/grafana

networks:
  cluster:
    internal: true
    ipam: {config: [{subnet: "${STEMEDB_SUBNET:-10.181.80}.0/24"}]}
  outside: {}

volumes:
  cluster-key: {}
  prometheus-key: {}
  backups: {}
  node-1: {}
  node-2: {}
  node-3: {}
  tls: {}
  prometheus: {}
  grafana: {}
