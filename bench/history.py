#!/usr/bin/env python3
"""Compares the cost of reading the present after 36 daily changes and after 365.

Two nodes get the same kinds of history: daily editions of a table that a second source disputes,
half of whose rows are joined; sensors whose readings have expired; and polls with a vote on each
day's claim. The cache of answers is off, so that every answer is computed. Each figure is a node's
CPU time, as the median of rounds in which the two nodes take turns.

    STEMEDB=~/.cargo/bin/stemedb bench/history.py

Takes about seven minutes. Needs Linux, and PyPI's blake3 and pynacl.
"""

import argparse
import datetime
import functools
import json
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from blake3 import blake3
from nacl.signing import SigningKey

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from compare import write
from nodes import Processes, ask_once, connect, fail, find_stemedb, run, start_alone, url

HISTORIES_DAYS = (36, 365)
SUBJECTS = 100  # of each kind
FIRST_DAY = datetime.datetime(2024, 1, 1, tzinfo=datetime.UTC)
AUTHOR = SigningKey(bytes([1] * 32))
VOTER = SigningKey(bytes([2] * 32))
IDLE_CPU_MS = 30  # in a second; the text index and compaction must not count as the cost of a read
QUERIES = {
    "queries on imported cells": "subject=shop://plain/{}&predicate=price",
    "queries on joined rows": "subject=shop://joined/{}&predicate=price&aliases=follow",
    "queries on expired readings": "subject=sensor://{}&predicate=is",
    "queries that count votes": "subject=poll://{}&predicate=is&lens=vote_aware_consensus",
    "queries for one agent": f"subject=poll://{{}}&agent={AUTHOR.verify_key.encode().hex()}",
}
SCANS = {
    "the table": "/v1/table?prefix=shop://plain/",
    "the table of joined rows": "/v1/table?prefix=shop://joined/",
    "the table of expired readings": "/v1/table?prefix=sensor://&valid_at=now",
}


class AgedNode:
    """A node with some days of history."""

    def __init__(self, program: Path, processes: Processes, days: int) -> None:
        name = f"{days}-days"
        self.program = program
        self.work = processes.work
        ports = start_alone(program, processes, name, {"STEMEDB_READ_CACHE_BYTES": "0"})
        self.port = ports["BIND"]
        self.settings = {
            "STEMEDB_URL": url(self.port),
            "STEMEDB_ADMIN_URL": url(ports["ADMIN"]),
            "STEMEDB_KEY_DIR": str(self.work / f"{name}-keys"),
        }
        self.pid = processes.running[name].pid
        self.days = 0
        write(self.port, [line for day in range(days) for line in records_of(day)])
        self.import_prices("Maker", ["shop://plain/", "maker://", "sensor://"], 0)
        aliases = self.work / "aliases.csv"
        pairs = (f"maker://{number},shop://joined/{number}\n" for number in range(SUBJECTS))
        aliases.write_text("from,to\n" + "".join(pairs))
        self.command("identity", "add", "--name", "curator")
        self.command("agent", "curator", "add", "curator")
        self.command("alias", "import", aliases)
        for _ in range(days):
            self.import_next_day()

    def command(self, *words: str | Path) -> None:
        run(self.program, *words, settings=self.settings)

    def import_next_day(self) -> None:
        """Imports an edition in which every cell has changed."""
        self.import_prices("Shop", ["shop://plain/", "shop://joined/"], self.days)
        self.days += 1

    def import_prices(self, source: str, prefixes: list[str], day: int) -> None:
        file = self.work / "prices.csv"
        rows = (f"{prefix}{n},{n + day}\n" for prefix in prefixes for n in range(SUBJECTS))
        file.write_text("id,price\n" + "".join(rows))
        date = str(date_of(day).date())
        self.command("import", file, "--subject", "{id}", "--source", source, "--date", date)

    def list_disputes(self) -> None:
        self.command("contested", "--csv", "--prefix", "shop://")

    def read(self, paths: list[str]) -> None:
        connection = connect(self.port, 60)
        for path in paths:
            if failure := ask_once(connection, "GET", path, b"", b"://"):
                fail(f"{path}: {failure}")
        connection.close()

    def cpu_ms(self, work: Callable[["AgedNode"], None]) -> float:
        clock = (~self.pid << 3) | 2  # Linux's id for the CPU clock of another process
        before = time.clock_gettime(clock)
        work(self)
        return (time.clock_gettime(clock) - before) * 1000


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--rounds", type=int, default=15, help="default %(default)s")
    options = arguments.parse_args()
    program = find_stemedb()
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        nodes = [AgedNode(program, processes, days) for days in HISTORIES_DAYS]
        while any(node.cpu_ms(lambda _: time.sleep(1)) > IDLE_CPU_MS for node in nodes):
            processes.check()
        for name, work in workloads().items():
            rounds = [[node.cpu_ms(work) for node in nodes] for _ in range(options.rounds)]
            short, long = (statistics.median(times) for times in zip(*rounds))
            print(f"{name:32} {short:7.1f} ms {long:7.1f} ms {long / short:5.2f}", flush=True)


def workloads() -> dict[str, Callable[[AgedNode], None]]:
    paths = {
        name: [f"/v1/query?{terms.format(number)}" for number in range(SUBJECTS)]
        for name, terms in QUERIES.items()
    } | {name: [path] for name, path in SCANS.items()}
    reads = {name: functools.partial(AgedNode.read, paths=it) for name, it in paths.items()}
    return {**reads, "all disputes": AgedNode.list_disputes, "an edition": AgedNode.import_next_day}


def date_of(day: int) -> datetime.datetime:
    return FIRST_DAY + datetime.timedelta(days=day)


def records_of(day: int) -> Iterator[bytes]:
    """The signed readings, claims and votes of one day."""
    start_ms, end_ms = (int(date_of(it).timestamp() * 1000) for it in (day, day + 1))
    claim = {
        "kind": "assertion",
        "timestamp": start_ms,
        "predicate": "is",
        "object": {"type": "Number", "value": day},
        "confidence": 0.9,
        "source_class": "expert",
        "lifecycle": "approved",
    }
    for number in range(SUBJECTS):
        reading = {"subject": f"sensor://{number}", "valid_from": start_ms, "valid_to": end_ms}
        yield sign(AUTHOR, claim | reading)[1]
        poll = {"subject": f"poll://{number}"}
        target, line = sign(AUTHOR, claim | poll)
        yield line
        vote = {"kind": "vote", "timestamp": start_ms, "target": target, "weight": 0.5}
        yield sign(VOTER, vote | poll)[1]


def sign(key: SigningKey, fields: dict[str, object]) -> tuple[str, bytes]:
    """Returns the id of a record, and its envelope."""
    agent = key.verify_key.encode().hex()
    body = fields | {"v": 1, "authors": [agent]}
    digest = blake3(json.dumps(body, sort_keys=True, separators=(",", ":")).encode()).digest()
    signature = key.sign(b"stemedb-v1-sign:" + digest).signature.hex()
    envelope = body | {"signatures": [{"agent_id": agent, "signature": signature}]}
    return digest.hex(), json.dumps(envelope).encode()


if __name__ == "__main__":
    main()
