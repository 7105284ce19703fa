# One screen of commands. `just` lists them.

default:
    @just --list

# the README's main job: three nodes, one of them killed while claims are written
demo *args:
    cargo run -p stemedb -- demo {{args}}

# the gate, which every change must pass
ci:
    .ci/run

# the slower checks: `just full --list`, `just full --changed main`, `just full STEP...`
full *args:
    @.ci/full {{args}}

# a quick verdict on what differs from a commit: formatting, lints, unit tests
check base="HEAD":
    .ci/check {{base}}

fmt:
    cargo fmt --all

lint:
    cargo clippy --workspace --all-targets -- -D warnings

test *args:
    .ci/test --workspace {{args}}

# the tests of real processes whose names have this text
process name:
    .ci/test --workspace --test processes -- --include-ignored {{name}}

# the long tests of real processes, with an optimised node
soak *names:
    .ci/test --profile profiling -p stemedb --test processes -- --ignored {{names}}

# target/profiling/stemedb, for comparing speed
fast:
    cargo build --profile profiling -p stemedb

# Needs micromamba.
# whether the program still compiles for macOS
macos:
    .ci/macos

# Needs uv. `just pins --upgrade` also renews the packages that the `.in` files do not name.
# pin every Python package that CI installs
pins *args:
    for files in "cli/tests/support/issuer.in -o cli/tests/support/issuer.txt" \
        "sdk/python/pyproject.toml sdk/python/tests/requirements.in \
            -o sdk/python/tests/requirements.txt"; do \
        uv pip compile --quiet --universal --python-version 3.11 --no-annotate \
            --custom-compile-command "just pins --upgrade" {{args}} $files || exit; \
    done

# a node on ./data
serve *args:
    cargo run -p stemedb -- serve --data-dir data {{args}}

# one node, the countries, two questions
tour:
    cargo run --example countries

# micro benchmarks: verification, lenses
bench *args:
    cargo bench -p model --benches {{args}}

# clusters under faults in simulated time; `just sim --help` lists the scenarios
sim *args:
    cargo run --profile profiling -p sim -- {{args}}

# the laws of lenses and of merged answers, with more cases than in the tests
laws cases="10000":
    PROPTEST_CASES={{cases}} .ci/full laws

# It also fails if a fault, or what only faults lead to, never occurred.
# what a night is for: every scenario over many seeds
night seeds="200": laws
    cargo run --profile profiling -p sim --features planted -- --coverage --seeds 0..{{seeds}}

# kill -9 under load, more often than in the tests
crash kills="1000":
    CRASH_KILLS={{kills}} just soak crash::

# Prints what was lost and for how long errors were seen.
# kill -9 of the nodes of a cluster under load
kills kills="100":
    CLUSTER_KILLS={{kills}} cargo nextest run --cargo-profile profiling -p stemedb \
        --test processes kills:: --run-ignored all --no-capture

# `just faults --list` names the runs.
# clusters with real files whose blocks, disks, power, memory or answers get lost under load
faults *args:
    tests/trials/faults/run.py {{args}}

# every fuzz target for a bounded time
fuzz seconds="60":
    tests/fuzz/run.sh {{seconds}}

# schemathesis against a running node
contract:
    tests/trials/contract/run.sh

# three nodes restarted behind nginx and Envoy: no request of a client that never retries may fail
balancers *args:
    tests/trials/balancers/run.py {{args}}

# Needs root and nginx. `just regions --help` names the runs.
# six nodes in three distant zones: latency, traffic, and what the loss of a zone costs
regions *args:
    tests/trials/regions/run.py {{args}}

# two agents remember and ask through nginx while one of three machines is killed: no call may fail
agents:
    tests/trials/balancers/agents.py

# a whole cluster destroyed, twice, and restored from its backups: what is lost, how long it takes
drill *args:
    tests/trials/drill/run.py {{args}}

# real clusters broken in the way of each runbook, and its commands executed to the end
runbooks *args:
    tests/trials/runbooks/run.py {{args}}

# alert rules with their tests, dashboards, and whether every metric they name exists
monitoring *args:
    tests/trials/prometheus/check.py {{args}}
    .ci/full missed-scrapes

# Needs chromium, and what cli/tests/support/issuer.txt lists.
# the console in a real browser, with a login
console *args:
    tests/trials/console/check.py {{args}}

# Needs the same.
# every view of the dashboard in a real browser, against three nodes
dashboard *args:
    tests/trials/dashboard/check.py {{args}}

# Needs the same, Node.js, and the Python package.
# one file of cases through HTTP, commands, MCP, the client libraries and the dashboard
doors *args:
    cargo build --workspace --example doors
    tests/trials/doors/check.py {{args}}

# Needs glewlwyd and openssl.
# logins at a real issuer, in a browser and with a device code
logins:
    tests/trials/login/check.py

# the systemd units, by systemd's own tool, and what the jobs run
units:
    tests/trials/systemd/check.py

# Needs docker, debootstrap and lintian.
# the deb and the units under a real systemd in containers: upgrade, sandbox, watchdog, the jobs
systemd *args:
    tests/trials/systemd/boot.sh {{args}}

# the Helm chart in a real Kubernetes: install, scale, upgrade, a lost volume, a restore
kubernetes *args:
    tests/trials/kubernetes/run.py {{args}}

# the Helm chart, linted and rendered
chart:
    tests/trials/kubernetes/chart.py

# the real fault behind every alert, until a real Prometheus fires it; as root, half an hour
alerts *args:
    tests/trials/prometheus/faults.py {{args}}

# the image and the three nodes of docker-compose.yml, one of them killed
compose *args:
    tests/trials/compose/run.sh {{args}}

# the image built twice from nothing: whether both hold the same bytes
reproducible:
    tests/trials/reproducible.sh

# the program as it ships; prints where it is
ship:
    deploy/profile/build.sh

# `just release --help` names the parts; docs/reference/packages.md names the tools.
# tarball, deb, rpm, image, chart and wheel, with checksums and an SBOM; prints where they are
[positional-arguments]
release *args:
    @deploy/release/make.py "$@"

# what nodes do most, for the compiler: `just ship` and the image use it
profile:
    deploy/profile/make.py

# Needs Debian's postgresql-15 and wrk, and PyPI's blake3 and pynacl.
# single requests and a merged table, beside PostgreSQL
race:
    bench/installed.py
    bench/tables.py

# what questions take while one of three nodes is away, beside what they take while none is
away *args:
    bench/away.py {{args}}

# Needs perf and `cargo install inferno`.
# where the time of a write and of a question goes, as pictures
flame *args:
    bench/flame.py {{args}}
