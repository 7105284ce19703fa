#!/usr/bin/env bash
# Builds `stemedb` as it ships: static, and laid out for what nodes do most, by the profile that
# make.py puts beside this. Prints where it is. Without a profile it says so, and nodes take more
# CPU time.
#
#   deploy/profile/build.sh [--counting | --guided]
#
# --counting: the one that make.py has count what nodes do
# --guided:   fails unless a profile fits the program
#
# About 25 minutes on two cores.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Cargo makes the settings of a build part of its functions' names, and the profile goes by names.
unset "${!CARGO_PROFILE_@}"
unguided() { # WHY...
    echo "deploy/profile/build.sh: $*" >&2
    [[ "$mode" != --guided ]]
}
mode="${1:-}"
host=$(rustc -vV | sed -n 's/^host: //p')
folder="${CARGO_TARGET_DIR:-target}"
if [[ "$mode" == --counting ]]; then
    folder+=/counting # beside what ships, not in its place
    profile="-C profile-generate"
elif [[ -e deploy/profile/stemedb.profdata ]]; then
    diff <(rustc --version; sha256sum Cargo.lock) deploy/profile/made-with >/dev/null ||
        unguided "the profile was made with another compiler or Cargo.lock," \
            "and less of it fits: see \`just profile\`"
    profile="-C profile-use=$PWD/deploy/profile/stemedb.profdata"
else
    unguided "there is no profile, and nodes take more processor time:" \
        "run \`just profile\` first"
    profile=""
fi
# They stand in place of the flags in .cargo/config.toml, so `tokio_unstable` is among them.
RUSTFLAGS="--cfg tokio_unstable -C target-feature=+crt-static $profile" \
    cargo build --release --locked --package stemedb --bin stemedb --target "$host" \
    --target-dir "$folder"
binary=$(realpath "$folder/$host/release/stemedb")
[[ "$mode" == --counting || -z "$profile" ]] ||
    grep --quiet --text --fixed-strings --file deploy/profile/hottest "$binary" ||
    unguided "none of the functions in deploy/profile/hottest is in" \
        "$binary: the profile fits nothing, and nodes are slower"
echo "$binary"
