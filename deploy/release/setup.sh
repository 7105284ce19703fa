# The user and the settings, for both the deb and the rpm. Whatever exists is left as it is.
getent group stemedb >/dev/null || groupadd --system stemedb
getent passwd stemedb >/dev/null ||
    useradd --system --gid stemedb --home-dir /var/lib/stemedb --shell /usr/sbin/nologin stemedb
[ -d /etc/stemedb ] || install -d -m 750 -g stemedb /etc/stemedb
# The package does not own this file, so that no upgrade stops to ask about it.
[ -e /etc/stemedb/stemedb.env ] ||
    install -m 640 -g stemedb /usr/share/stemedb/stemedb.env.example /etc/stemedb/stemedb.env

for earlier in /usr/local/bin/stemedb /etc/systemd/system/stemedb.service; do
    if [ -f "$earlier" ]; then
        echo "stemedb: $earlier takes precedence over the file of this package;" \
            "remove it if it is left from an installation by hand" >&2
    fi
done
