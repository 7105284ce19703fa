#!/usr/bin/env python3
"""Merges three CSV files, beside a table of statements in PostgreSQL, and then asks the table.

Each file has ten values for each subject, and one value in thirty is wrong. PostgreSQL runs alone,
signs nothing and indexes no words. Both merged tables must be equal.

    STEMEDB=~/.cargo/bin/stemedb bench/tables.py

Needs Debian's postgresql-15, and PyPI's blake3 and pynacl.
"""

import argparse
import contextlib
import csv
import io
import json
import random
import statistics
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
import nodes
from installed import Postgres, signed_claim, start_postgres
from nodes import Client, Cluster, Processes, ask_once, connect, fail, find_stemedb, get, run, url

SOURCES = ("first", "second", "third")
TEXTS = [f"text_{number}" for number in range(5)]
COLUMNS = TEXTS + [f"number_{number}" for number in range(5)]
WORDS = 5_000
ROUNDS = 3
PATIENCE_S = 1_800
SETTLE_S = 5
QUERIES_A_SECOND = 200
QUERY_SECONDS = 10
CHANGES = 10

SCHEMA = """
create table statements (id bytea primary key, subject text, predicate text, value text,
                         source text, stated timestamptz default now());
create index on statements (subject, predicate);
create index on statements (predicate);
create index on statements (source);
create index on statements (stated);
create view last_words as
  select distinct on (subject, predicate, source) subject, predicate, source, value
  from statements order by subject, predicate, source, stated desc"""
LOAD = """
create temporary table file (id text, {typed});
copy file from '{path}' with (format csv, header);
insert into statements
  select sha256(convert_to(concat_ws(' ', '{source}', id, name, cell), 'UTF8')),
         'item://' || id, name, cell, '{source}'
  from file, unnest(array[{names}], array[{columns}]) as cells(name, cell)
  on conflict do nothing;
analyze statements"""
TABLE = """copy (
  select subject, {cells} from (
    select subject, predicate, mode() within group (order by value) as winner
    from last_words group by subject, predicate
  ) answers group by subject order by subject
) to stdout with (format csv, header)"""
DISPUTES = """copy (
  select * from (
    select subject, predicate, value, array_agg(source),
           count(*) over (partition by subject, predicate) as sides
    from last_words group by subject, predicate, value
  ) positions where sides > 1
) to stdout with (format csv)"""


class SourceFiles:
    """The three files, in a folder that PostgreSQL can read."""

    def __init__(self, folder: Path, subjects: int) -> None:
        self.folder = folder
        self.random = random.Random(0)
        self.words = ["".join(self.random.choices("dfklmnprst", k=8)) for _ in range(WORDS)]
        true = [{column: self.value(column) for column in COLUMNS} for _ in range(subjects)]
        self.rows = {source: [dict(row) for row in true] for source in SOURCES}
        for number in range(subjects):
            self.change(self.random.choice(SOURCES), number)
        for source in SOURCES:
            self.save(source)

    def value(self, column: str) -> str:
        if column in TEXTS:
            return self.random.choice(self.words)
        return str(self.random.randrange(100_000, 1_000_000))

    def change(self, source: str, number: int) -> None:
        column = self.random.choice(COLUMNS)
        self.rows[source][number][column] = self.value(column)

    def publish_edition(self, source: str) -> None:
        """Changes one value in a hundred."""
        for number in range(0, len(self.rows[source]), 100 // len(COLUMNS)):
            self.change(source, number)
        self.save(source)

    def path(self, source: str) -> Path:
        return self.folder / f"{source}.csv"

    def save(self, source: str) -> None:
        with open(self.path(source), "w", newline="") as file:
            writer = csv.DictWriter(file, ["id", *COLUMNS])
            writer.writeheader()
            writer.writerows({"id": f"{n:08}"} | row for n, row in enumerate(self.rows[source]))


class TableRace:
    """Nodes and a PostgreSQL server that get the same files."""

    def __init__(self, processes: Processes, size: int, postgres: Postgres) -> None:
        self.program = find_stemedb()
        self.processes = processes
        self.postgres = postgres
        self.copies = min(size, 2)
        if size == 1:
            self.port = nodes.start_alone(self.program, processes, "node-1")["BIND"]
        else:
            cluster = Cluster(self.program, processes, size)
            cluster.found()
            self.port = cluster.ports[0]["BIND"]
        self.sql(SCHEMA)

    def stemedb(self, *words: str | Path) -> str:
        settings = {"STEMEDB_URL": url(self.port), "STEMEDB_KEY_DIR": f"{self.processes.work}/keys"}
        return run(self.program, *words, settings=settings, patience_s=PATIENCE_S)

    def sql(self, text: str) -> str:
        return self.postgres.client("psql", "-qAt", "-c", text)

    def merge(self, files: SourceFiles) -> None:
        self.load("the first import", files, SOURCES)
        cells = [f"min(winner) filter (where predicate = '{name}') as {name}" for name in COLUMNS]
        tables = compare(
            "the resolved table",
            lambda: self.stemedb("show", "table", "--prefix", "item://"),
            lambda: self.sql(TABLE.format(cells=", ".join(cells))),
        )
        ours, theirs = (list(csv.DictReader(io.StringIO(table))) for table in tables)
        if ours != theirs or len(ours) != len(files.rows[SOURCES[0]]):
            fail("the merged tables differ")
        compare(
            "all disputes", lambda: self.stemedb("contested", "--csv"), lambda: self.sql(DISPUTES)
        )
        files.publish_edition(SOURCES[0])
        self.load("the next edition", files, SOURCES[:1])
        stored = [file for file in self.processes.work.glob("node-*/**/*") if file.is_file()]
        ours_mb = sum(file.stat().st_blocks for file in stored) * 512 / self.copies / 1e6
        theirs_mb = int(self.sql("select pg_total_relation_size('statements')")) / 1e6
        report("disk for one copy, MB", ours_mb, theirs_mb)

    def load(self, what: str, files: SourceFiles, sources: tuple[str, ...]) -> None:
        def imported(source: str) -> str:
            flags = ("--subject", "item://{id}", "--source", source)
            return self.stemedb("import", files.path(source), *flags)

        def inserted(source: str) -> str:
            lists = {
                "typed": ", ".join(f"{name} text" for name in COLUMNS),
                "names": ", ".join(f"'{name}'" for name in COLUMNS),
                "columns": ", ".join(COLUMNS),
            }
            return self.sql(LOAD.format(path=files.path(source), source=source, **lists))

        ours, theirs = (
            timed(lambda: "".join(map(load, sources)))[0] for load in (imported, inserted)
        )
        report(f"{what}, s", ours, theirs)

    def ask(self, files: SourceFiles) -> None:
        rare = f"text_0 = {files.rows[SOURCES[1]][-1]['text_0']}"
        for condition in ("number_0 > 910000", rare):
            path = "/v1/table?" + urllib.parse.urlencode({"prefix": "item://", "where": condition})
            pages = [timed(lambda: self.read(path), pause_s=0) for _ in range(ROUNDS)]
            rows = len(json.loads(pages[-1][1])["result"]["rows"])
            page_ms = statistics.median(seconds for seconds, _ in pages) * 1e3
            print(f"  the first page where {condition}: {rows} rows in {page_ms:.0f} ms")
        delays_ms = self.delays_of_changes_ms()
        print(f"  a change reaches a subscriber: {min(delays_ms):.0f} to {max(delays_ms):.0f} ms")
        for prefix in ("item://00000", "item://"):
            print(f"  a download of {prefix} adds {self.memory_of_download_mib(prefix):.0f} MiB")
        quiet, busy = zip(*([self.p99_ms(scans) for scans in (False, True)] for _ in range(ROUNDS)))
        quiet_ms, busy_ms = statistics.median(quiet), statistics.median(busy)
        print(f"  p99 of queries: {quiet_ms:.1f} ms, and {busy_ms:.1f} ms during scans")

    def read(self, path: str) -> str:
        status, body = get(self.port, path, PATIENCE_S)
        if status != 200:
            fail(f"{path}: {status} {body[:300]!r}")
        return body.decode()

    def delays_of_changes_ms(self) -> list[float]:
        """From the beginning of a write to its row in the stream."""
        delays = []
        with (
            contextlib.closing(connect(self.port, PATIENCE_S)) as subscriber,
            contextlib.closing(connect(self.port, PATIENCE_S)) as writer,
        ):
            subscriber.request("GET", "/v1/table/changes?prefix=item://&format=ndjson")
            stream = subscriber.getresponse()
            next(line for line in stream if line.strip() and json.loads(line).get("current"))
            for number in range(CHANGES):
                value = f"changed {number}"
                claim = signed_claim(0, f"item://{number:08}", "text_1", value)
                began = time.monotonic()
                if failure := ask_once(writer, *nodes.write(claim)):
                    fail(failure)
                next(line for line in stream if value.encode() in line)
                delays.append((time.monotonic() - began) * 1e3)
        return delays

    def memory_of_download_mib(self, prefix: str) -> float:
        """How far the peak memory of the node that sends it rises."""
        pid = self.processes.running["node-1"].pid
        Path(f"/proc/{pid}/clear_refs").write_text("5")  # the peak becomes the present size
        before = nodes.peak_mib(pid)
        self.read(f"/v1/table.csv?prefix={prefix}")
        return nodes.peak_mib(pid) - before

    def p99_ms(self, scans: bool) -> float:
        """Of single queries, while another client does or does not read the whole table."""
        paths = (
            f"/v1/query?subject=item://{random.randrange(10_000):08}&predicate={column}"
            for column in random.choices(COLUMNS, k=2 * QUERIES_A_SECOND * QUERY_SECONDS)
        )
        requests = [("GET", path, None, b'"winner"') for path in paths]
        over = threading.Event()

        def scan() -> None:
            while scans and not over.is_set():
                self.read("/v1/table/count?prefix=item://")

        scanner = threading.Thread(target=scan)
        scanner.start()
        with Client(lambda: connect(self.port, PATIENCE_S), requests, QUERIES_A_SECOND) as client:
            time.sleep(QUERY_SECONDS)
        over.set()
        scanner.join()
        if failures := [failure for _, _, failure, _ in client.done if failure]:
            fail(failures[0])
        latencies = [ended - begun for begun, ended, _, _ in client.done]
        return statistics.quantiles(latencies, n=100)[-1] * 1e3


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--subjects", type=int, default=33_400, help="at least 10,000")
    arguments.add_argument("--nodes", type=int, nargs="+", default=[1, 3], help="default 1 3")
    options = arguments.parse_args()
    for size in options.nodes:
        print(f"nodes: {size}, claims: {options.subjects * len(COLUMNS) * len(SOURCES):,}")
        with (
            tempfile.TemporaryDirectory() as work,
            Processes(Path(work)) as processes,
            start_postgres(has_standby=False) as postgres,
        ):
            files = SourceFiles(postgres.work, options.subjects)
            race = TableRace(processes, size, postgres)
            race.merge(files)
            race.ask(files)


def timed(work: Callable[[], str], pause_s: float = SETTLE_S) -> tuple[float, str]:
    time.sleep(pause_s)
    began = time.monotonic()
    output = work()
    return time.monotonic() - began, output


def compare(what: str, *contestants: Callable[[], str]) -> list[str]:
    """Times ours and theirs in turn, and returns their outputs."""
    rounds = [[timed(work, pause_s=1) for work in contestants] for _ in range(ROUNDS)]
    ours, theirs = (statistics.median(seconds for seconds, _ in laps) for laps in zip(*rounds))
    report(f"{what}, s", ours, theirs)
    return [output for _, output in rounds[-1]]


def report(what: str, ours: float, theirs: float) -> None:
    print(f"  {what}: {ours:.2f}, PostgreSQL {theirs:.2f}, ratio {ours / theirs:.2f}", flush=True)


if __name__ == "__main__":
    main()
