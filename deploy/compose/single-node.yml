# One node, for a pilot. It is open to this machine, until `stemedb key add NAME --root` in the
# container:
#
#   docker compose -f deploy/compose/single-node.yml up -d --wait
#       then http://127.0.0.1:18180/docs
#
# Operators work inside of the container:
#
#   docker compose -f deploy/compose/single-node.yml exec node /stemedb status
services:
  node:
    image: ${STEMEDB_IMAGE:-stemedb}
    build: ../..
    restart: unless-stopped
    stop_grace_period: 20s # more than STEMEDB_SHUTDOWN_DEADLINE_MS
    ports: ["${STEMEDB_PUBLISH:-127.0.0.1}:18180:18180"]
    environment:
      RUST_LOG: ${RUST_LOG:-info,openraft=off}
    volumes: ["data:/var/lib/stemedb"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 16384 # a connection is a file

volumes: {data: {}}
