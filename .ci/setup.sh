# shellcheck shell=bash
# The environment of both tiers of checks, and the functions that install or build what they need.
# Source it from the root of the checkout. A function does little if its result exists already.
set -euo pipefail

export TOOLS="$PWD/target/issuer/bin"
export PINS="$PWD/cli/tests/support/issuer.txt"
export BUILT="${CARGO_TARGET_DIR:-$PWD/target}/debug"
export OPTIMISED="$PWD/target/optimised"
# Earlier releases are kept beside the checkout: one folder each, with a program and its data.
export RELEASES="${PWD%/*}/shared/released"
export ISSUER_PYTHON="$TOOLS/python" # for the tests that need Python packages
export PATH="${CARGO_HOME:-$HOME/.cargo}/bin:$PATH:$TOOLS"

export CARGO_TERM_COLOR=never
# Tests are built as for a user: by the profiles of Cargo.toml and the flags of .cargo/config.toml.
unset RUSTFLAGS "${!CARGO_PROFILE_@}"
export CARGO_INCREMENTAL="${CARGO_INCREMENTAL:-0}" # incremental state slows a cold build down
# Huge pages for rustc's allocator, jemalloc: in a virtual machine they save up to a quarter.
export MALLOC_CONF=thp:always,metadata_thp:always
export CI=true # a test that lacks root or a program fails, instead of skipping itself

python_tools() {
    if [[ ! -x "$TOOLS/uv" ]]; then
        python3 -m venv --without-pip target/issuer
        python3 -m pip --python "$TOOLS/python" install --quiet --disable-pip-version-check \
            --constraint "$PINS" uv
    fi
    "$TOOLS/uv" pip sync --quiet --strict --python "$TOOLS/python" "$PINS"
}

# Installs Debian's package of each program that is missing.
from_debian() { # PROGRAM[:PACKAGE]...
    local wanted missing=()
    for wanted; do
        command -v "${wanted%:*}" >/dev/null || missing+=("${wanted#*:}")
    done
    ((${#missing[@]})) || return 0
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive \
        apt-get install -qq --yes --no-install-recommends "${missing[@]}" >/dev/null
}

# Installs a missing program from conda-forge into target/, and puts it on the PATH.
from_conda() { # PROGRAM PACKAGE
    PATH="$PATH:$PWD/target/$2/bin"
    command -v "$1" >/dev/null ||
        micromamba create --quiet --yes --prefix "$PWD/target/$2" --channel conda-forge "$2" \
            >/dev/null
}

# Prints the command that the README shows under a marker.
readme_command() { # main|test
    sed -n "/<!-- $1 command -->/,/<!-- end -->/p" README.md | grep '^cargo '
}

# Builds the daemon and the simulator with optimisation. They are copied to $OPTIMISED, because the
# next `cargo test` puts the unoptimised programs back into $BUILT.
optimised_build() {
    cargo build --workspace --locked --quiet --config .ci/optimised.toml \
        --bin stemedb --bin sim --example allocations
    install -D --compare --target-directory "$OPTIMISED" \
        "$BUILT"/{stemedb,sim,examples/allocations}
}

# Sets STEMEDB to the optimised daemon, unless it names a program already.
daemon() {
    [[ -n "${STEMEDB:-}" ]] || optimised_build
    STEMEDB=$(realpath "${STEMEDB:-$OPTIMISED/stemedb}")
    export STEMEDB
}

# Unpacks the programs of all earlier releases, and lists them in RELEASED.
released_programs() {
    local packed program
    from_debian xz:xz-utils
    mkdir -p target/released
    export RELEASED=""
    for packed in "$RELEASES"/*/stemedb.xz; do
        program="$PWD/target/released/$(basename "${packed%/*}")"
        xz --decompress --stdout "$packed" >"$program"
        chmod +x "$program"
        RELEASED+="${RELEASED:+:}$program"
    done
}

# Builds the Python package's wheel into target/wheels, from a source that pip understands.
python_wheel() { # SOURCE
    # The package's tests sign too few records to gain from an optimised `model`.
    local profile="--profile dev --config profile.dev.package.model.opt-level=0"
    rm -rf target/wheels
    # pip installs maturin for the build. Which variable pins it depends on the version of pip.
    RUSTFLAGS="" CARGO_TARGET_DIR="$PWD/target/python" MATURIN_PEP517_ARGS="$profile" \
        PIP_CONSTRAINT="$PINS" PIP_BUILD_CONSTRAINT="$PINS" \
        python3 -m pip wheel --quiet --disable-pip-version-check --no-deps \
        --wheel-dir target/wheels "$1"
}
