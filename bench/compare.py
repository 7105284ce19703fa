#!/usr/bin/env python3
"""Compares programs in one run: the cost of writes and queries, of a repair and of an import.

    bench/compare.py OLD NEW      the first program signs the claims and is the client of all

Each round starts a node alone and a cluster of three of each program, with default settings. Build
the programs alike. A round takes a minute a program.
"""

import argparse
import collections
import json
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import (
    FJALL,
    Cluster,
    Processes,
    ask_once,
    connect,
    fail,
    import_claims,
    make_claims,
    make_envelopes,
    peak_mib,
    question,
    run,
    start_alone,
    upload,
    url,
)

RATE = 2_000  # requests a second
SECONDS = 4
HELD = 4_000  # claims that queries ask about
MISSED = 60_000  # claims that are written while a node is away
LONE = 600  # requests whose latency is measured, one at a time
LINES_AT_ONCE = 2_000

Figures = Iterator[tuple[str, float]]


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("programs", nargs="+", type=Path, metavar="PROGRAM")
    arguments.add_argument("--rounds", type=int, default=5, help="default %(default)s")
    arguments.add_argument("--only", choices=("alone", "cluster"), help="default: both")
    options = arguments.parse_args()
    programs = [program.resolve() for program in options.programs]
    parts = [part for part in (alone, cluster) if options.only in (None, part.__name__)]
    with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
        claims = make_envelopes(programs[0], processes, "bench://missed", LONE + MISSED)
    measured: dict[str, dict[Path, list[float]]] = collections.defaultdict(
        lambda: collections.defaultdict(list)
    )
    for number in range(options.rounds):
        for part in parts:
            for program in programs if number % 2 == 0 else reversed(programs):
                with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
                    for what, figure in part(program, programs[0], processes, claims):
                        measured[f"{part.__name__}: {what}"][program].append(figure)
    for what, by_program in measured.items():
        print(what)
        first = statistics.median(by_program[programs[0]])
        for program, figures in by_program.items():
            median = statistics.median(figures)
            spread = f"({min(figures):.1f} to {max(figures):.1f})"
            print(f"  {program.name:24}{median:8.1f} {spread:20}{median / first - 1:+7.1%}")


def alone(program: Path, client: Path, processes: Processes, claims: list[bytes]) -> Figures:
    port = start_alone(program, processes, "alone", FJALL)["BIND"]
    yield from load(client, processes, [port])
    before = core_seconds(processes)
    write(port, claims)
    spent = core_seconds(processes) - before
    yield "core time of an uploaded claim, us", spent / len(claims) * 1e6


def cluster(program: Path, client: Path, processes: Processes, claims: list[bytes]) -> Figures:
    nodes = Cluster(program, processes, 3)
    nodes.found()
    yield from load(client, processes, [ports["BIND"] for ports in nodes.ports])
    nodes.rest()
    port = nodes.ports[0]["BIND"]
    lone = claims[:LONE]
    writes = [("POST", "/v1/assert", claim, b'"id"') for claim in lone]
    yield "latency of a lone write, us", latency_us(port, writes)
    yield "latency of a lone query, us", latency_us(port, [question(claim) for claim in lone])
    nodes.stop(2)
    write(port, claims[LONE:])
    begun = time.monotonic()
    nodes.start(2)
    nodes.rest()
    run(program, "repair", "--now", "--admin-url", url(nodes.ports[2]["ADMIN"]))
    yield "repair of a node that was away, s", time.monotonic() - begun
    file = processes.work / "imported.ndjson"
    make_claims(file, "bench://imported", MISSED)
    begun = time.monotonic()
    import_claims(program, processes, file, port)
    yield "import of as many claims, s", time.monotonic() - begun
    yield "peak memory of a node, MiB", peak_mib(nodes.pid(0))


def latency_us(port: int, requests: Sequence[tuple[str, str, bytes | None, bytes]]) -> float:
    """The median time of requests that are sent one after the other."""
    connection = connect(port, 60)
    times = []
    for request in requests:
        begun = time.monotonic()
        if failure := ask_once(connection, *request):
            fail(failure)
        times.append(time.monotonic() - begun)
    connection.close()
    return statistics.median(times) * 1e6


def load(client: Path, processes: Processes, ports: list[int]) -> Figures:
    """The core time that all nodes take for single writes, and for queries."""

    def send(mix: str, seconds: int) -> None:
        how = ("--mix", mix, "--rate", RATE, "--seconds", seconds, "--records", HELD, "--seed", 1)
        where = ("--url", url(ports[0]), "--nodes", ",".join(map(url, ports)))
        failures = json.loads(run(client, "bench", "--json", *how, *where))["runs"][0]["failures"]
        if failures:
            fail(f"requests failed: {failures}")

    send("authority", 1)  # writes the claims that are asked about
    for what, mix in (("query", "authority"), ("write", "write")):
        before = core_seconds(processes)
        send(mix, SECONDS)
        took = core_seconds(processes) - before
        yield f"core time of a {what}, us", took / (RATE * SECONDS) * 1e6


def write(port: int, claims: list[bytes]) -> None:
    connection = connect(port, 60)
    for at in range(0, len(claims), LINES_AT_ONCE):
        if failure := ask_once(connection, *upload(claims[at : at + LINES_AT_ONCE])):
            fail(failure)
    connection.close()


def core_seconds(processes: Processes) -> float:
    """How long all running nodes had a core so far."""
    ticks = 0
    for process in processes.running.values():
        fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])  # in user mode and in the kernel
    return ticks / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    main()
