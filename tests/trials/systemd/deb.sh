# The part of boot.sh that tries the deb. It uses that script's machines and functions.
# shellcheck shell=bash disable=SC2154

try_deb() {
    local earlier
    say "the deb passes lintian"
    STEMEDB="$STEMEDB" deploy/release/make.py deb --fast --revision 2 --out "$work/new" >/dev/null
    lintian --allow-root --fail-on error,warning "$work"/new/*.deb
    IFS=: read -ra earlier <<<"${RELEASED:-$STEMEDB}"
    for program in "${earlier[@]}"; do
        rm -rf "$work/old"
        STEMEDB="$program" deploy/release/make.py deb --fast --out "$work/old" >/dev/null
        boot 10.0.0.1
        install_deb
        upgrade_deb
        remove_deb
        docker rm --force --volumes "$machine" >/dev/null
        machine=""
    done
}

install_deb() {
    say "installed, it starts only when it is told to"
    offer_deb old
    follow "apt-get install" "$GUIDE" "Install the package"
    [[ "$(shown ActiveState) $(shown UnitFileState)" == "inactive disabled" ]] ||
        fail "the node starts before it has settings"
    [[ "$(on stat --format %U:%G:%a /etc/stemedb/stemedb.env)" == root:stemedb:640 ]] ||
        fail "the settings have another owner or mode"
    on bash -euc "echo STEMEDB_BIND_ADDR=127.0.0.1:18190 >>/etc/stemedb/stemedb.env
        echo STEMEDB_URL=http://127.0.0.1:18190 >>/etc/environment"
    follow "systemctl enable --now" "$GUIDE" "Install the package"
    on stemedb keygen --out alice.key >/dev/null
    on stemedb assert --key alice.key geo://country/BO capital Sucre >/dev/null
    serves_the_claim
}

upgrade_deb() {
    local before
    say "upgraded, it runs the new program with the same data and settings"
    before=$(shown MainPID)
    offer_deb new
    follow "apt-get install" "$PACKAGES" Upgrading
    [[ "$(shown MainPID)" != "$before" ]] || fail "the node was not restarted"
    runs_the_package
    [[ "$(on stemedb --version)" == "$("$STEMEDB" --version)" ]] || fail "it is another version"
    serves_the_claim
    on test -s /usr/share/man/man1/stemedb-query.1.gz || fail "there are no manual pages"
    on bash -ec ". /usr/share/bash-completion/completions/stemedb; complete -p stemedb" >/dev/null
    [[ -z "$(on dpkg --verify stemedb)" ]] || fail "files differ from the package's sums"
    on bash -c "systemd-analyze verify --man=no /usr/lib/systemd/system/stemedb*.{service,timer}"
}

remove_deb() {
    say "removed, it stops and leaves data and settings"
    on systemctl enable --now stemedb-backup.timer 2>/dev/null
    follow "apt-get remove" "$PACKAGES" Removing
    ! on pgrep --exact stemedb || fail "the node still runs"
    ! on systemctl is-active --quiet stemedb-backup.timer || fail "a timer still runs"
    on test ! -e /usr/bin/stemedb || fail "the program is still there"
    follow "apt-get install" "$GUIDE" "Install the package"
    on systemctl start stemedb
    serves_the_claim

    say "purged, it leaves data and keys"
    on stemedb cluster keygen --backup --out /etc/stemedb/backup.key >/dev/null 2>&1
    on apt-get purge -qq stemedb | sed 's/^/    /'
    [[ "$(on ls /etc/stemedb)" == backup.key ]] || fail "not just the key is left"
    [[ -z "$(on find /etc/systemd /usr -name '*stemedb*')" ]] || fail "its files are left"
    follow "apt-get install" "$GUIDE" "Install the package"
    on truncate --size 0 /etc/environment
    follow "systemctl enable --now" "$GUIDE" "Install the package"
    serves_the_claim
}

replace_by_deb() {
    say "the deb takes over from an installation by hand"
    offer_deb new
    follow "apt-get install" "$GUIDE" "Install the package"
    follow "systemctl reenable" "$PACKAGES" Upgrading
    runs_the_package
    serves_the_claim
    on systemctl start stemedb-backup
}

# Makes the old or the new package the only one in the machine's working folder.
offer_deb() {
    # Nobody answers apt's questions, and the machine reaches no mirror.
    printf 'APT::%s;\n' 'Get::Assume-Yes "true"' 'Install-Recommends "false"' |
        docker exec --interactive "$machine" tee /etc/apt/apt.conf.d/trial >/dev/null
    on bash -c "rm -f stemedb_*.deb"
    docker cp "$work/$1"/*.deb "$machine:/srv/" >/dev/null
}

runs_the_package() {
    [[ "$(on readlink "/proc/$(shown MainPID)/exe")" == /usr/bin/stemedb ]] ||
        fail "the node does not run the package's program"
}

# At the address that /etc/environment names, so it also shows that the setting holds.
serves_the_claim() {
    [[ "$(on stemedb query geo://country/BO capital)" == *Sucre* ]] || fail "the claim is gone"
}
