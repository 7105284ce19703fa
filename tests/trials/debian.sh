#!/usr/bin/env bash
# Makes an image of Debian with some of its packages, for programs that are to be tried where no
# image can be pulled.
#
#   tests/trials/debian.sh IMAGE PACKAGE...
#
# Wants docker, debootstrap and root.
set -euo pipefail
[[ $# -ge 2 ]] || { sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2; }
command -v debootstrap >/dev/null ||
    { echo "tests/trials/debian.sh: there is no debootstrap" >&2; exit 1; }

image=$1 packages=$(shift; IFS=,; echo "$*") root=$(mktemp -d) said=$(mktemp)
trap 'rm -rf "$root" "$said"' EXIT
debootstrap --variant=minbase --include="$packages" bookworm "$root" >"$said" 2>&1 ||
    { tail -n 20 "$said" >&2; exit 1; }
tar -C "$root" -c . | docker import --message "Debian with $packages" - "$image" >/dev/null
