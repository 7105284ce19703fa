#!/usr/bin/env bash
# Shows that the image is reproducible: builds it twice from nothing, and compares what is in it,
# and how it is started.
#
#   tests/trials/reproducible.sh
#
# Wants docker, and takes twice as long as a release build. Only the times of files may differ.
# Any build of the same commit with the same image of Rust, whose digest this prints, gives a
# /stemedb of the same sum. Exits 1 if the two differ.
set -euo pipefail
cd "$(dirname "$0")/../.."
[[ $# -eq 0 ]] || { sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 2; }

readonly IMAGE="stemedb-twice-$$"
work=$(mktemp -d)
trap 'docker image rm --force "$IMAGE" >/dev/null 2>&1 || true; rm -rf "$work"' EXIT

# Each file with its mode, owner and sum, then the settings.
content() {
    local container
    container=$(docker create "$IMAGE")
    mkdir "$work/files"
    docker export "$container" | tar -C "$work/files" -x --same-owner --preserve-permissions
    docker rm "$container" >/dev/null
    (cd "$work/files" && find . -printf '%p %M %U:%G\n' | sort &&
        find . -type f -print0 | sort -z | xargs -0 sha256sum)
    docker image inspect --format \
        '{{json .Config.Env}} {{json .Config.Entrypoint}} {{json .Config.Cmd}} {{.Config.User}}' \
        "$IMAGE"
    rm -r "$work/files"
}

for time in first second; do
    echo "== the $time image"
    docker build --quiet --no-cache --tag "$IMAGE" . >/dev/null
    content >"$work/$time"
    grep '  ./stemedb$' "$work/$time"
done
rust=$(sed -n 's/^FROM \(.*\) AS build$/\1/p' Dockerfile)
docker image inspect --format 'built with {{or (index .RepoDigests) .Id}}' "$rust" 2>/dev/null ||
    echo "\`docker buildx imagetools inspect $rust\` tells what it was built with"
diff "$work/first" "$work/second" ||
    { echo "tests/trials/reproducible.sh: the images differ" >&2; exit 1; }
echo "both images hold the same"
