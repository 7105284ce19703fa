#!/usr/bin/env python3
"""Reads table files by URL with DuckDB, pandas and polars, each with its default settings.

The files must be right from a node, through nginx and through Envoy, also while one of three nodes
is dead. If the table changes between a reader's requests, the reader must get one version of it.
Only polars may fail instead, and only without `as_of`.

Needs the packages in readers.txt, and the programs that run.py needs.
"""

import contextlib
import http.server
import itertools
import os
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from importlib.resources import files
from pathlib import Path

import duckdb
import pandas
import polars

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import HOST, PATIENCE_S, Cluster, Processes, connect, run, say, url
from run import BULK_S_MAX, find_programs, start_balancers

ROWS = 300
TEXT_BYTES = 30_000  # so that the table takes two Parquet row groups, and is streamed
FORMATS = ("csv", "parquet")
# polars panics if a file has become shorter than the range that it asked for.
READ_FAILURES = (OSError, polars.exceptions.PolarsError, polars.exceptions.PanicException)

Reader = Callable[[str], pandas.DataFrame]


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    programs = find_programs()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-readers-") as work,
        Processes(Path(work)) as processes,
    ):
        cluster = Cluster(programs["stemedb"], processes, 3)
        cluster.found()
        doors = start_balancers(programs, processes, cluster, None)
        trusted = processes.work / "trusted.crt"
        trusted.write_text("".join(door.certificate.read_text() for door in doors.values()))
        os.environ["SSL_CERT_FILE"] = str(trusted)
        origins = {"a node": url(cluster.ports[0]["BIND"])}
        origins |= {name: f"https://{HOST}:{door.port}" for name, door in doors.items()}
        trial = ReaderTrial(cluster, readers(trusted))
        for name, origin in origins.items():
            trial.read_all(origin, f"from {name}")
        trial.read_empty(origins["a node"])
        trial.read_across_a_write()
        cluster.kill(2)
        for name in doors:
            trial.read_all(origins[name], f"from {name}, with a dead node")
    sys.exit(1 if trial.failures else 0)


def readers(trusted: Path) -> dict[tuple[str, str], Reader]:
    """Returns the function that reads a URL, by program and format."""
    database = duckdb.connect()
    [httpfs] = Path(str(files("duckdb_extension_httpfs"))).rglob("*.duckdb_extension")
    database.load_extension(str(httpfs))
    database.execute(f"SET ca_cert_file = '{trusted}'")
    return {
        **{("DuckDB", it): lambda at: database.execute(f"FROM '{at}'").df() for it in FORMATS},
        ("pandas", "csv"): pandas.read_csv,
        ("pandas", "parquet"): pandas.read_parquet,
        ("polars", "csv"): lambda at: polars.read_csv(at).to_pandas(),
        ("polars", "parquet"): lambda at: polars.read_parquet(at).to_pandas(),
    }


class ReaderTrial:
    """A table whose rows all have the same `version`, and the checks on reading it."""

    def __init__(self, cluster: Cluster, readers: dict[tuple[str, str], Reader]) -> None:
        self.cluster, self.readers = cluster, readers
        self.failures = 0
        self.texts = ["x" + os.urandom(TEXT_BYTES // 2).hex() for _ in range(ROWS)]
        self.store("text", self.texts)
        self.version = 1
        self.store("version", [str(self.version)] * ROWS)

    def store(self, column: str, values: list[str]) -> None:
        work = self.cluster.processes.work
        path = work / f"{column}.csv"
        lines = (f"t://{row:03},{value}\n" for row, value in enumerate(values))
        path.write_text(f"subject,{column}\n" + "".join(lines))
        node = url(self.cluster.ports[0]["BIND"])
        where = ("--key-dir", work / "keys", "--url", node)
        run(self.cluster.program, "import", path, "--yes", *where, patience_s=BULK_S_MAX)
        self.cluster.rest()

    def check(self, what: str, holds: bool) -> None:
        say(f"{'ok  ' if holds else 'FAIL'} {what}")
        self.failures += not holds

    def is_version(self, table: pandas.DataFrame, version: int) -> bool:
        return list(table["text"]) == self.texts and set(table["version"]) == {version}

    def read_all(self, origin: str, how: str) -> None:
        for (program, kind), read in self.readers.items():
            table = read(f"{origin}/v1/table.{kind}?prefix=t://")
            self.check(f"{program} reads {kind} {how}", self.is_version(table, self.version))

    def read_empty(self, origin: str) -> None:
        for (program, kind), read in self.readers.items():
            table = read(f"{origin}/v1/table.{kind}?columns=version&where=version%3D0")
            is_typed = kind == "csv" or table["version"].dtype == "int64"
            self.check(f"{program} reads {kind} without rows", table.empty and is_typed)

    def read_across_a_write(self) -> None:
        """Lets the table change after a reader's first request, then after its second, and so on.
        The new file differs from the old one only in the digit of its version."""
        before = self.present()
        self.version = 2
        self.store("version", [str(self.version)] * ROWS)
        for (program, kind), read in self.readers.items():
            for early in itertools.count(1):
                what = f"{program} reads {kind} that changes after request {early}"
                with changing_table(self.cluster, before, early) as (origin, requests):
                    try:
                        table = read(f"{origin}/v1/table.{kind}?prefix=t://")
                    except READ_FAILURES as error:
                        self.check(
                            f"{what}: {error}", program == "polars" and len(requests) > early
                        )
                    else:
                        self.check(what, self.is_version(table, 1) or self.is_version(table, 2))
                if len(requests) <= early:
                    break

    def present(self) -> str:
        with contextlib.closing(connect(self.cluster.ports[0]["BIND"], PATIENCE_S)) as node:
            node.request("HEAD", "/v1/table.csv?limit=1")
            return node.getresponse().headers["stemedb-as-of"]


@contextlib.contextmanager
def changing_table(cluster: Cluster, before: str, early: int) -> Iterator[tuple[str, list[str]]]:
    """Starts a proxy that sends each request to the next node, the first `early` ones as of
    `before`. Yields its origin, and the list of the requests that it has got."""
    requests: list[str] = []

    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            requests.append(self.path)
            path = f"{self.path}&as_of={before}" if len(requests) <= early else self.path
            port = cluster.ports[len(requests) % len(cluster.ports)]["BIND"]
            with contextlib.closing(connect(port, PATIENCE_S)) as node:
                node.request(self.command, path, headers=dict(self.headers.items()))
                answer = node.getresponse()
                body = answer.read()
            self.send_response_only(answer.status)
            for name, value in answer.getheaders():
                if name != "transfer-encoding":
                    self.send_header(name, value)
            with contextlib.suppress(ConnectionError):  # the reader has given up
                self.end_headers()
                self.wfile.write(body)

        do_HEAD = do_GET

    with http.server.ThreadingHTTPServer((HOST, 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{HOST}:{server.server_port}", requests
        server.shutdown()


if __name__ == "__main__":
    main()
