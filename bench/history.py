#!/usr/bin/env python3
"""Compares the cost of reading the present after 36 daily changes and after 365.

Two nodes get the same kinds of history: daily editions of a table from two sources, which a third
disputes, and half of whose rows are joined; daily editions of a small table; sensors under the same
prefix, whose readings have expired; and polls with a vote on each day's claim. The cache of answers
is off, so that every answer is computed. Each figure is a node's CPU time, as the median of rounds
in which the two nodes take turns. The first survey of disputes runs only once.

    STEMEDB=~/.cargo/bin/stemedb bench/history.py

Takes a few minutes. Needs Linux, and PyPI's blake3 and pynacl.
"""

import argparse
import collections
import datetime
import functools
import json
import statistics
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from nacl.signing import SigningKey

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from compare import write
from nodes import Processes, ask_once, connect, fail, find_stemedb, run, start_alone, url
from signing import sign

HISTORIES_DAYS = (36, 365)
SUBJECTS = 100  # of each kind
SMALL_TABLE_ROWS = 10  # an import counts the changes on so few subjects one by one
# All prices have four digits. An import asks the node about a column whose numbers are equally
# long, since they may be codes, and both nodes must get the same requests.
LEAST_PRICE = 1_000
FIRST_DAY = datetime.datetime(2024, 1, 1, tzinfo=datetime.UTC)
AUTHOR = SigningKey(bytes([1] * 32))
VOTER = SigningKey(bytes([2] * 32))
IDLE_CPU_MS = 30  # in a second; the text index and compaction must not count as the cost of a read
QUERIES = {
    "queries on imported cells": "subject=shop://plain/{}&predicate=price",
    "queries on joined rows": "subject=shop://joined/{}&predicate=price&aliases=follow",
    "queries on expired readings": "subject=shop://sensor/{}&predicate=is",
    "queries that count votes": "subject=poll://{}&predicate=is&lens=vote_aware_consensus",
    "queries for one agent": f"subject=poll://{{}}&agent={AUTHOR.verify_key.encode().hex()}",
}
SCANS = {
    "the table": "/v1/table?prefix=shop://plain/",
    "the table of joined rows": "/v1/table?prefix=shop://joined/",
    "the table of expired readings": "/v1/table?prefix=shop://sensor/&valid_at=now",
    "the worst disputes": "/v1/contested",
}

Workload = Callable[["AgedNode"], None]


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
        self.editions = collections.Counter[str]()
        write(self.port, [line for day in range(days) for line in records_of(day)])
        disputed = ("shop://plain/", "maker://", "shop://sensor/")
        self.import_prices("maker", dict.fromkeys(disputed, "Maker"), SUBJECTS)
        aliases = self.work / "aliases.csv"
        pairs = (f"maker://{number},shop://joined/{number}\n" for number in range(SUBJECTS))
        aliases.write_text("from,to\n" + "".join(pairs))
        self.command("identity", "add", "--name", "curator")
        self.command("agent", "curator", "add", "curator")
        self.command("alias", "import", aliases)
        for _ in range(days):
            self.import_table()
            self.import_small_table()

    def command(self, *words: str | Path) -> None:
        run(self.program, *words, settings=self.settings)

    def import_table(self) -> None:
        sources = {"shop://plain/": "Shop", "shop://joined/": "Market"}
        self.import_prices("prices", sources, SUBJECTS)

    def import_small_table(self) -> None:
        self.import_prices("small", {"shop://small/": "Kiosk"}, SMALL_TABLE_ROWS)

    def import_prices(self, table: str, sources: dict[str, str], subjects: int) -> None:
        """Imports the table's next edition, in which every cell has changed. `sources` names the
        source of each prefix."""
        day = self.editions[table]
        self.editions[table] += 1
        file = self.work / f"{table}.csv"
        rows = (
            f"{prefix}{n},{source},{LEAST_PRICE + n + day}\n"
            for prefix, source in sources.items()
            for n in range(subjects)
        )
        file.write_text("id,source,price\n" + "".join(rows))
        date = str(date_of(day).date())
        self.command("import", file, "--subject", "{id}", "--source", "{source}", "--date", date)

    def list_disputes(self) -> None:
        self.command("contested", "--csv", "--prefix", "shop://plain/")

    def complete_survey(self) -> None:
        while True:
            with urllib.request.urlopen(f"{url(self.port)}/v1/contested?wait_ms=5000") as reply:
                if json.load(reply)["meta"]["survey"]["complete"]:
                    return

    def read(self, paths: list[str]) -> None:
        connection = connect(self.port, 60)
        for path in paths:
            if failure := ask_once(connection, "GET", path, b"", b"://"):
                fail(f"{path}: {failure}")
        connection.close()

    def cpu_ms(self, work: Workload) -> float:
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
        compare(nodes, "the first survey of disputes", AgedNode.complete_survey, 1)
        for name, work in workloads().items():
            compare(nodes, name, work, options.rounds)


def compare(nodes: list[AgedNode], name: str, work: Workload, rounds: int) -> None:
    measured = [[node.cpu_ms(work) for node in nodes] for _ in range(rounds)]
    short, long = (statistics.median(times) for times in zip(*measured))
    print(f"{name:32} {short:7.1f} ms {long:7.1f} ms {long / short:5.2f}", flush=True)


def workloads() -> dict[str, Workload]:
    paths = {
        name: [f"/v1/query?{terms.format(number)}" for number in range(SUBJECTS)]
        for name, terms in QUERIES.items()
    } | {name: [path] for name, path in SCANS.items()}
    reads = {name: functools.partial(AgedNode.read, paths=it) for name, it in paths.items()}
    return {
        **reads,
        "all disputes of the table": AgedNode.list_disputes,
        "an edition": AgedNode.import_table,
        "an edition of the small table": AgedNode.import_small_table,
    }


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
        reading = {"subject": f"shop://sensor/{number}", "valid_from": start_ms, "valid_to": end_ms}
        yield sign(AUTHOR, claim | reading).envelope
        poll = {"subject": f"poll://{number}"}
        target, line = sign(AUTHOR, claim | poll)
        yield line
        vote = {"kind": "vote", "timestamp": start_ms, "target": target, "weight": 0.5}
        yield sign(VOTER, vote | poll).envelope


if __name__ == "__main__":
    main()
