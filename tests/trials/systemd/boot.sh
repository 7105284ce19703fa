#!/usr/bin/env bash
# Boots Debian with systemd in containers and installs nodes there as docs/guide/install.md,
# docs/guide/access.md and docs/reference/systemd.md say, word for word. One has to hold what the
# unit promises: started means ready, the sandbox, the watchdog, wrong settings, and the jobs, which
# send a key. Three more have to become one cluster that takes nothing without a key. Before that,
# the deb has to pass lintian, and is installed, upgraded, removed and purged as the guide and
# docs/reference/packages.md say.
#
#   tests/trials/systemd/boot.sh [deb]
#
# deb: only the package
#
# Wants docker, debootstrap, lintian, cargo and root. A node that is built already can be named with
# STEMEDB, and an image with systemd that `../debian.sh` made with STEMEDB_DEBIAN. RELEASED
# names programs of earlier releases, separated by colons: a package of each is upgraded. Without
# it, an earlier revision of the same package is. The containers have the page's addresses, 10.0.0.1
# to 10.0.0.3, on a network without a way out. All of it is removed at the end.
set -euo pipefail
cd "$(dirname "$0")/../../.."

readonly PATIENCE_S=60
readonly GUIDE=docs/guide/install.md UNITS=docs/reference/systemd.md
readonly PACKAGES=docs/reference/packages.md

source tests/trials/trial.sh
source tests/trials/systemd/deb.sh
[[ $# == 0 || "$*" == deb ]] || { sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$0"; exit 0; }
command -v lintian >/dev/null || fail "first: apt-get install lintian"

if [[ -z "${STEMEDB:-}" ]]; then
    say "a node"
    cargo build --release --locked --package stemedb --bin stemedb
    STEMEDB="${CARGO_TARGET_DIR:-target}/release/stemedb"
fi
made="" machine="" machines=() work=$(mktemp -d)
readonly NETWORK="stemedb-boot-$$"
finish() {
    local status=$?
    if [[ "$status" != 0 && "$machine" ]]; then
        on journalctl --no-pager --lines 30 --unit 'stemedb*' || true
    fi
    docker rm --force --volumes "${machines[@]}" >/dev/null 2>&1 || true
    docker network rm "$NETWORK" >/dev/null 2>&1 || true
    docker image rm --force ${made:+"$made"} >/dev/null 2>&1 || true
    rm -rf "$work"
}
trap finish EXIT
if [[ -z "${STEMEDB_DEBIAN:-}" ]]; then
    say "Debian with systemd"
    made="stemedb-boot-$$" STEMEDB_DEBIAN="stemedb-boot-$$"
    tests/trials/debian.sh "$made" systemd systemd-sysv dbus procps
fi

docker network create --internal --subnet 10.0.0.0/24 --gateway 10.0.0.254 "$NETWORK" >/dev/null

# Boots a machine with this address, and has what follows done there.
boot() {
    machine=$(docker run --detach --network "$NETWORK" --ip "$1" --cgroupns host \
        --volume /sys/fs/cgroup:/sys/fs/cgroup --tmpfs /run --tmpfs /run/lock \
        --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt seccomp=unconfined \
        --security-opt apparmor=unconfined --security-opt systempaths=unconfined \
        "$STEMEDB_DEBIAN" /sbin/init)
    machines+=("$machine")
    until_holds "systemd runs" on systemctl list-units
    docker exec "$machine" touch /etc/environment
    on mkdir -p deploy
    docker cp "$STEMEDB" "$machine:/srv/stemedb" >/dev/null
    docker cp deploy/systemd "$machine:/srv/deploy/" >/dev/null
}
# With the variables of somebody who logs in there.
on() {
    docker exec --workdir /srv "$machine" bash -c 'set -a; . /etc/environment; exec "$@"' bash "$@"
}

# block WORDS PAGE HEADING: the first block under that heading of the page that has these words.
block() {
    local found page="$2" part="$3"
    found=$(awk -v words="$1" -v part="## $part" '/^## /{here = $0 == part} !here{next} /^```/{
        if (inside && index(block, words)) {printf "%s", block; exit};
        inside = !inside; block = ""; next} inside{block = block $0 "\n"}' \
        "$page")
    [[ "$found" ]] || fail "no block of $page has: $1"
    echo "$found"
}
follow() {
    local commands
    commands=$(block "$@")
    on bash -euc "$commands" 2>&1 | sed 's/^/    /'
}
install_by_hand() { follow "install -m 755 stemedb" "$UNITS" "Installing without a package"; }
start_node() { follow "systemctl enable --now --no-block stemedb" "$GUIDE" "Form the cluster"; }
# The steps that docs/guide/access.md has for the first key, and for every machine that has it.
make_key() { follow "key add operators" docs/guide/access.md "The first key"; }
use_key() {
    follow "/etc/environment" docs/guide/access.md "The first key"
    [[ "$(docker exec "$machine" stemedb node list 2>&1)" == *"requires an access key"* ]] ||
        fail "the node answers without a key"
    on stemedb status | grep "access *by key" || fail "the node is open: $(on stemedb status)"
}
# What systemd knows of the unit, and what the kernel knows of its process.
shown() { on systemctl show --value --property "$1" stemedb; }
status_of() { on sed -n "s/^$1:\s*//p" "/proc/$(shown MainPID)/status"; }

try_deb
[[ "$*" != deb ]] || { say "done"; exit 0; }

say "a machine; installed as the page says, started means ready"
boot 10.0.0.1
install_by_hand
start_node
on systemctl start stemedb
on stemedb status --ready
on systemctl restart stemedb
on stemedb status --ready
make_key
use_key

say "the sandbox"
[[ "$(status_of CapEff)$(status_of CapBnd)" == 00000000000000000000000000000000 ]] ||
    fail "the node has capabilities"
[[ "$(status_of NoNewPrivs) $(status_of Seccomp)" == "1 2" ]] || fail "the node is not confined"
[[ "$(shown User)" == stemedb ]] || fail "the node is $(shown User)"
[[ "$(on stat --format %U:%a /var/lib/stemedb)" == stemedb:700 ]] || fail "others may read the data"
on systemd-analyze security --no-pager stemedb | tail -n 1

say "claims, and a reload"
docker cp examples/countries/countries.ndjson.gz "$machine:/srv/" >/dev/null
on stemedb import --key-dir keys countries.ndjson.gz
on systemctl reload stemedb
on systemctl kill -s HUP stemedb
on stemedb status --ready

say "a node that hangs is started anew, with all that it had"
on bash -euc "mkdir -p /run/systemd/system/stemedb.service.d
    printf '%s\n' '[Service]' WatchdogSec=3s >/run/systemd/system/stemedb.service.d/watchdog.conf
    systemctl daemon-reload
    systemctl restart stemedb"
hung=$(shown MainPID)
on kill -STOP "$hung"
is_anew() {
    [[ "$(shown MainPID)" != 0 && "$(shown MainPID)" != "$hung" &&
        "$(shown ActiveState)" == active ]]
}
until_holds "the watchdog notices" is_anew
[[ "$(on stemedb query geo://country/BO capital)" == *Sucre* ]] || fail "a claim is gone"

say "backups: the jobs, and their timers"
follow "ReadWritePaths=/srv/backups" "$UNITS" "Backups into a folder"
follow "stemedb-backup.timer" "$UNITS" "Backups into a folder"
for job in backup verify drill; do on systemctl start "stemedb-$job"; done
on systemctl list-timers --no-pager 'stemedb-*'

say "the curator that watches"
follow "curator add" "$UNITS" "A curator that watches"
sleep 3
watches=$(on systemctl show --property ActiveState --property NRestarts stemedb-quarantine)
[[ "$watches" == *ActiveState=active* && "$watches" == *NRestarts=0* ]] ||
    fail "it does not watch: $(on journalctl --no-pager --lines 5 --unit stemedb-quarantine)"

replace_by_deb

say "wrong settings are not tried again"
on bash -euc "echo STEMEDB_BIND_ADDR=nowhere >>/etc/stemedb/stemedb.env"
! on systemctl restart stemedb 2>/dev/null || fail "the node starts with wrong settings"
[[ "$(shown ActiveState) $(shown ExecMainStatus)" == "failed 2" ]] ||
    fail "it is $(shown ActiveState), after $(shown ExecMainStatus)"
docker rm --force --volumes "$machine" >/dev/null

say "three machines, with the settings that the page gives them, are one cluster"
settings=$(block STEMEDB_BOOTSTRAP_EXPECT=3 "$GUIDE" "Form the cluster")
machines=()
for number in 1 2 3; do
    boot "10.0.0.$number"
    install_by_hand
    # Each has its own addresses.
    sed "s/^\(STEMEDB_[A-Z]*_ADDR=10.0.0\).1:/\1.$number:/" <<<"$settings" |
        docker exec --interactive "$machine" tee --append /etc/stemedb/stemedb.env >/dev/null
    [[ "$number" != 1 ]] || {
        on stemedb keygen --cluster --out cluster.key
        docker cp "$machine:/srv/cluster.key" "$work/" >/dev/null
    }
    docker cp "$work/cluster.key" "$machine:/srv/" >/dev/null
    follow "install -m 600" "$GUIDE" "Form the cluster"
    start_node
done
for machine in "${machines[@]}"; do
    on systemctl start stemedb
    [[ "$(on stemedb status)" == *"3 of 3"* ]] ||
        fail "not all three are there: $(on stemedb status)"
done
make_key
docker cp "$machine:/etc/stemedb/operators.key" "$work/" >/dev/null
for machine in "${machines[@]}"; do
    docker cp "$work/operators.key" "$machine:/etc/stemedb/" >/dev/null
    use_key
done
say "done"
