# packages.py fills in the values and lays out the files. Nothing is compiled or stripped here.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w@XZ_LEVEL@.xzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: stemedb
Version: @VERSION@
Release: @REVISION@
Summary: A @SUMMARY@
License: Apache-2.0
Packager: @MAINTAINER@
AutoReqProv: no
Requires: /usr/bin/kill
Requires(post): /usr/sbin/useradd, /usr/sbin/groupadd, coreutils
Recommends: ca-certificates

%description
@DESCRIPTION@

%install
cp -a '@FILES@/.' '%{buildroot}'

%post
set -e
@SETUP@

@MAY_RESTART@

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
    # A node may wait for its cluster without end. The restart goes on after the timeout.
    if [ "$1" -gt 1 ] && may_restart; then
        timeout 60 systemctl try-restart stemedb.service stemedb-quarantine.service ||
            echo "stemedb: the node is not ready: see 'systemctl status stemedb'" >&2
    fi
fi
# Started without settings, a node would found a cluster of its own.
[ "$1" -gt 1 ] ||
    echo "stemedb: edit /etc/stemedb/stemedb.env, then run 'systemctl enable --now stemedb'"

%preun
if [ "$1" -eq 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now stemedb-backup.timer stemedb-verify.timer stemedb-drill.timer \
        stemedb-backup.service stemedb-verify.service stemedb-drill.service \
        stemedb-quarantine.service stemedb.service || true
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
fi

%files
/usr/bin/stemedb
/usr/lib/systemd/system/stemedb*
/usr/share/stemedb
/usr/share/bash-completion/completions/stemedb
/usr/share/fish/vendor_completions.d/stemedb.fish
/usr/share/zsh/site-functions/_stemedb
%doc /usr/share/doc/stemedb
%license /usr/share/licenses/stemedb
@MANUAL@
