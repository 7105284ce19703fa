#!/usr/bin/env python3
"""Measures the costs of single writes and queries that `stemedb cluster sizing` calculates with.

    STEMEDB=~/.cargo/bin/stemedb bench/sizing.py

Two clusters of three nodes, with two and with three copies, take turns. Times are medians of the
CPU time of all nodes together. Disk space is that of a node with every record, per record.
"""

import json
import statistics
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from cells import disk_bytes
from compare import core_seconds
from nodes import Cluster, Processes, fail, find_stemedb, get, peak_mib, run, url

RATE = 2_500  # requests a second
SECONDS = 8
ROUNDS = 3


def main() -> None:
    with ExitStack() as stack:
        two, three = (found(stack, copies) for copies in (2, 3))
        print(f"a node without records: {peak_mib(three.pid(0)):.0f} MiB")
        rounds = [[cost_us(cluster, "write") for cluster in (two, three)] for _ in range(ROUNDS)]
        with_two, with_three = map(statistics.median, zip(*rounds, strict=True))
        print(f"a write: {with_two:.0f} us with two copies, {with_three:.0f} us with three")
        print_disk_space(three, RATE * SECONDS * ROUNDS)
        # The first run writes the claims that are asked about.
        _, *queries = (cost_us(two, "authority", "--seed", 1) for _ in range(ROUNDS + 1))
        print(f"a query: {statistics.median(queries):.0f} us")


def found(stack: ExitStack, copies: int) -> Cluster:
    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    cluster = Cluster(find_stemedb(), stack.enter_context(Processes(work)), 3)
    cluster.found()
    admin = url(cluster.ports[0]["ADMIN"])
    setting = ("--replication-factor", copies, "--admin-url", admin)
    run(cluster.program, "cluster", "config", "set", *setting)
    cluster.rest()
    return cluster


def cost_us(cluster: Cluster, mix: str, *flags: object) -> float:
    """Returns the CPU time of one request of the mix."""
    nodes = [url(ports["BIND"]) for ports in cluster.ports]
    load = ("--mix", mix, "--rate", RATE, "--seconds", SECONDS, "--records", 1_000, *flags)
    where = ("--url", nodes[0], "--nodes", ",".join(nodes))
    before = core_seconds(cluster.processes)
    report = json.loads(run(cluster.program, "cluster", "bench", "--json", *load, *where))
    if failures := report["runs"][0]["failures"]:
        fail(f"requests failed: {failures}")
    return (core_seconds(cluster.processes) - before) / (RATE * SECONDS) * 1e6


def print_disk_space(cluster: Cluster, records: int) -> None:
    status, export = get(cluster.ports[0]["BIND"], "/v1/records", patience_s=60)
    if status != 200:
        fail(f"the export failed with status {status}: {export.decode()}")
    record = json.loads(export.splitlines()[-1])
    print(f"a record as JSON: {len(json.dumps(record, separators=(',', ':')))} bytes")
    for part in sorted(cluster.folder(0).iterdir()):
        if part.is_dir():
            print(f"{part.name}: {disk_bytes(part) / records:.0f} bytes a record")


if __name__ == "__main__":
    main()
