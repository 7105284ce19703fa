# Whether an upgrade may restart the node, for both the deb and the rpm. It waits five minutes for
# the cluster to spare it. A node that gives no verdict, as one of an earlier release, is restarted.
may_restart() (
    systemctl is-active --quiet stemedb.service || exit 0
    export STEMEDB_DATA_DIR=/var/lib/stemedb
    # The file is systemd's, not a script.
    for name in STEMEDB_DATA_DIR STEMEDB_ADMIN_URL STEMEDB_CA STEMEDB_ACCESS_KEY_FILE; do
        value=$(sed -n "s/^$name=//p" /etc/stemedb/stemedb.env | tail -n 1 | tr -d "\"'\r")
        [ -z "$value" ] || export "$name=$value"
    done
    status=0
    PATH=/usr/bin:/bin timeout 300 stemedb node ok-to-stop --wait --allow-downtime || status=$?
    if [ "$status" -eq 124 ]; then
        echo "stemedb: the cluster needs this node, so it still runs the former release. Run" \
            "'stemedb node ok-to-stop --wait --allow-downtime && systemctl restart stemedb'" >&2
        exit 1
    fi
    [ "$status" -eq 0 ] || echo "stemedb: the node gave no verdict, and is restarted anyway" >&2
)
