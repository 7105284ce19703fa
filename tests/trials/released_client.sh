#!/usr/bin/env bash
# Compiles the examples of released Rust clients against the current crate, as a user's project.
#
#   tests/trials/released_client.sh COMMIT...
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${1:?name the commits of the releases}"

project=target/released-client
for release; do
    rm -rf "$project"
    mkdir -p "$project/examples"
    git archive "$release:sdk/rust/examples" | tar --extract --directory "$project/examples"
    cp Cargo.lock "$project"
    cat >"$project/Cargo.toml" <<END
[package]
name = "released-client"
edition = "2024"

[dependencies]
serde = { version = "1", features = ["derive"] }
serde_json = "1"
stemedb-client = { path = "../../sdk/rust" }

[workspace]
END
    cargo check --quiet --examples --manifest-path "$project/Cargo.toml" \
        --target-dir "${CARGO_TARGET_DIR:-target}"
    echo "the examples of $release compile"
done
