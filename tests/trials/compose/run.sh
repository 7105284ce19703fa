#!/usr/bin/env bash
# Tries the image and docker-compose.yml: one cluster with keys from its beginning, a claim written
# by one node and read from another, both by way of nginx, a node killed, the claim read and another
# one written without it, Prometheus noticing, the node back. Then a cluster that began without
# keys, which stays open until somebody closes it. Then the pilot's one node. The blocks of
# commands in docs/guide/containers.md are read from the page and run as they are typed; variables
# give them the trial's own names, addresses and images.
#
#   tests/trials/compose/run.sh [--skip-without-docker]
#
# Wants docker, cargo, debootstrap, python3 and root. If there is no `docker compose`, micromamba
# installs it in target/docker-compose. No image is pulled: the binary is built here, nginx and
# Prometheus are Debian's, and Grafana, which Debian has not, is left out. A binary that is built
# already, static or not, can be named with STEMEDB, an image of `tests/trials/debian.sh` with
# STEMEDB_DEBIAN. Containers, volumes, networks and images are removed at the end. Exits 1 if
# something fails or is missing; with --skip-without-docker a machine without docker is no failure.
set -euo pipefail
cd "$(dirname "$0")/../../.."

readonly PATIENCE_S=120
readonly BINARY=target/image/stemedb
readonly PILOT=deploy/compose/single-node.yml GUIDE=docs/guide/containers.md
export COMPOSE_FILE=docker-compose.yml:tests/trials/compose/of-debian.yml
export COMPOSE_PROJECT_NAME="stemedb-try-$$" STEMEDB_IMAGE="stemedb-try-$$" \
    STEMEDB_SUBNET="${STEMEDB_SUBNET:-10.181.81}"
export STEMEDB_PUBLISH="${STEMEDB_PUBLISH:-127.0.81.1}" # beside a cluster that runs already

source tests/trials/trial.sh
missing() {
    [[ "$skip" ]] || fail "$*"
    echo "skipped: $*"
    exit 0
}

skip=""
case "${1:-}" in
    "") ;;
    --skip-without-docker) skip=yes ;;
    -h | --help) sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$0"; exit 0 ;;
    *) fail "there is no $1; see --help" ;;
esac
mapfile -d '' blocks < <(.ci/pages.py --blocks compose "$GUIDE" \
    "compose up" "key show" "/stemedb status" "kill node-1" "$PILOT")
wait $! # fails if the page has other blocks than these
readonly START=${blocks[0]} EXPORT_KEY=${blocks[1]} STATUS=${blocks[2]} KILL=${blocks[3]} \
    START_PILOT=${blocks[4]}
# Runs a block of the page in this shell, which keeps what the block exports.
follow() {
    printf '$ %s' "$1"
    eval "$1"
}

command -v docker >/dev/null || missing "there is no docker"
docker info >/dev/null 2>&1 ||
    missing "docker does not answer: does its daemon run, and may you talk to it?"
# Debian 12 has only docker-compose 1, which is no plugin of docker and has no `--wait`.
if ! docker compose version >/dev/null 2>&1; then
    export DOCKER_CONFIG="$PWD/target/docker-compose"
    [[ -e "$DOCKER_CONFIG/bin/docker-compose" ]] ||
        micromamba create --quiet --yes --prefix "$DOCKER_CONFIG" --channel conda-forge \
            docker-compose || missing "there is no docker compose"
    mkdir -p "$DOCKER_CONFIG/cli-plugins"
    ln -sf ../bin/docker-compose "$DOCKER_CONFIG/cli-plugins/"
fi
docker compose version
compose() { docker compose "$@"; }
pilot() { compose --file "$PILOT" "$@"; }

say "a binary"
[[ -n "${STEMEDB:-}" ]] || STEMEDB=$(deploy/profile/build.sh)
mkdir -p "$(dirname "$BINARY")"
[[ -e "$BINARY" ]] && was_there=yes || was_there=""
strip --strip-debug -o "$BINARY" "$STEMEDB"

work=$(mktemp -d) made=""
finish() {
    local status=$?
    if [[ "$status" != 0 ]]; then compose logs --no-color --tail 20 || true; fi
    compose down --volumes --timeout 1 >/dev/null 2>&1 || true
    pilot down --volumes --timeout 1 >/dev/null 2>&1 || true
    docker image rm --force "$STEMEDB_IMAGE" ${made:+"$made"} >/dev/null 2>&1 || true
    rm -rf "$work"
    [[ "$was_there" ]] || rm -f "$BINARY"
}
trap finish EXIT

say "the image"
docker build --quiet --target from-binary --tag "$STEMEDB_IMAGE" .
if libraries=$(ldd "$BINARY" 2>/dev/null | grep -o '/[^ ]*'); then
    say "the binary is not static, so the image gets this machine's libraries"
    mkdir -p "$work/image/root"
    xargs cp --parents --target-directory "$work/image/root" <<<"$libraries"
    printf 'FROM %s\nCOPY root /\n' "$STEMEDB_IMAGE" >"$work/image/Dockerfile"
    docker build --quiet --tag "$STEMEDB_IMAGE" "$work/image"
fi
docker image inspect --format '{{.Size}} bytes, as user {{.Config.User}}' "$STEMEDB_IMAGE"

if [[ -z "${STEMEDB_DEBIAN:-}" ]]; then
    say "Debian with nginx and Prometheus"
    made="$STEMEDB_IMAGE-debian"
    tests/trials/debian.sh "$made" nginx-light openssl prometheus prometheus-blackbox-exporter
fi
export STEMEDB_DEBIAN="${STEMEDB_DEBIAN:-$made}"

# Whether the health check of a container is content.
is_healthy() { [[ "$(docker inspect --format '{{.State.Health.Status}}' "$1")" == healthy ]]; }
healthy() { is_healthy "$(compose ps --quiet "$1")" || fail "$1 is not healthy after the start"; }
# Whether Prometheus answers a question with this number.
counts() {
    local answer
    answer=$(curl --silent --data-urlencode "query=$2" "http://$STEMEDB_PUBLISH:9090/api/v1/query")
    [[ "$answer" == *"\"$1\"]"* ]]
}
readonly NODES_UP='sum(up{job="stemedb"})' \
    CERTIFICATES='count(probe_ssl_earliest_cert_expiry > time())'
readonly BALANCER="http://$STEMEDB_PUBLISH:18180"
at() { echo "http://$STEMEDB_SUBNET.1$1:18180"; }
claim() { "$BINARY" assert --url "$1" --key "$work/key" "try://compose" "$2" "$3" >/dev/null; }
reads() {
    local answer
    answer=$("$BINARY" query --url "$1" "try://compose" "$2")
    [[ "$answer" == *"$3"* ]] || fail "$1 does not know that $2 is $3: $answer"
}

# Whether a question to nginx gets this status; more arguments are curl's.
answers() {
    local status
    status=$(curl --silent --output /dev/null --write-out '%{http_code}' "${@:2}" \
        "$BALANCER/v1/query?subject=try://compose")
    [[ "$status" == "$1" ]]
}
start() {
    follow "$START"
    for node in node-1 node-2 node-3; do healthy "$node"; done
}

say "three nodes, nginx and Prometheus"
start
until_holds "Prometheus has all three answer" counts 3 "$NODES_UP"
until_holds "it watches the certificate of nginx" counts 1 "$CERTIFICATES"

say "nobody gets in without a key; one command shows that of operators"
until_holds "nginx answers 401" answers 401
follow "$EXPORT_KEY"
answers 200 --header "Authorization: Bearer $STEMEDB_ACCESS_KEY" ||
    fail "nginx does not take the key of operators"
follow "$STATUS"
compose exec -T node-1 /stemedb key list
# Prometheus' own image runs as nobody, that of Debian as root.
nobody_reads() {
    docker run --rm --user 65534 --volume "${COMPOSE_PROJECT_NAME}_$1:/keys:ro" "$STEMEDB_DEBIAN" \
        test -r "/keys/$2"
}
nobody_reads prometheus-key prometheus.key || fail "Prometheus cannot read its key"
! nobody_reads cluster-key operators.key || fail "others may read the key of operators"

say "written by node-1, read from node-3, and by way of nginx, with TLS and without"
"$BINARY" keygen --out "$work/key" >/dev/null
claim "$(at 1)" first Sucre
reads "$(at 3)" first Sucre
reads "$BALANCER" first Sucre
curl --silent --show-error --fail --insecure "https://$STEMEDB_PUBLISH:18443/v1/ready" >/dev/null

say "node-1 is killed: clients of nginx have the claim, and write another one;" \
    "Prometheus misses a node"
follow "$KILL"
reads "$BALANCER" first Sucre
claim "$BALANCER" second Potosi
until_holds "Prometheus misses one" counts 2 "$NODES_UP"

say "node-1 is back, and knows both; all keys are the old ones"
start
reads "$(at 1)" first Sucre
reads "$(at 1)" second Potosi
[[ "$(compose exec -T node-1 /stemedb key show)" == "$STEMEDB_ACCESS_KEY" ]] ||
    fail "there is another key of operators"
compose down --volumes --timeout 1 >/dev/null 2>&1
unset STEMEDB_ACCESS_KEY

say "a cluster that began before there were keys stays open, and says so"
compose run --rm cluster-key >/dev/null
docker run --rm --volume "${COMPOSE_PROJECT_NAME}_cluster-key:/keys" "$STEMEDB_DEBIAN" \
    rm /keys/operators.key
start
compose logs --no-color operators-key | grep "stays open" || fail "it does not say that it is open"
claim "$BALANCER" first Sucre
reads "$BALANCER" first Sucre
until_holds "Prometheus has all three answer" counts 3 "$NODES_UP"

say "until somebody closes it; Prometheus gets its key at the next start"
compose exec -T node-1 /stemedb key create operators --root >/dev/null
until_holds "nginx answers 401" answers 401
start
until_holds "Prometheus has all three answer" counts 3 "$NODES_UP"
compose down --volumes --timeout 1 >/dev/null 2>&1

say "the pilot: one node, which keeps a claim over a restart"
follow "$START_PILOT"
node=$(pilot ps --quiet node)
claim "$BALANCER" first Sucre
pilot restart node
until_holds "the node is healthy" is_healthy "$node"
reads "$BALANCER" first Sucre
say "done"
