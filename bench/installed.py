#!/usr/bin/env python3
"""Races three nodes with default settings against PostgreSQL with a synchronous standby.

wrk and pgbench each keep 63 connections busy, in turn. A write is one claim of 1 KB, acknowledged
after two disks have synced. A question has five competing claims, and is drawn at random.

    STEMEDB=~/.cargo/bin/stemedb bench/installed.py

Needs Debian's wrk and postgresql-15, and PyPI's blake3 and pynacl.
"""

import argparse
import contextlib
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from nacl.signing import SigningKey

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from compare import core_seconds, write
from nodes import HOST, Cluster, Processes, fail, find_stemedb, free_ports, run, url
from signing import sign

CONNECTIONS = 63
SECONDS = 5
SETTLE_S = 2  # for what a store does after it has answered, which counts as its CPU time
RIVALS = 5
SIGNED_PER_NODE = 30_000  # more than a node takes in a round
POSTGRES = Path("/usr/lib/postgresql/15/bin")
KEYS = [SigningKey(bytes([number] * 32)) for number in range(100)]

TABLE = """
create table claims (id bytea primary key, subject text, predicate text, author bytea,
                     stated bigint, confidence float8, body text);
insert into claims
  select sha256(int4send(n)), 'q/' || n / {rivals}, 'p', sha256(int4send(n % {rivals})), n,
         random(), repeat(md5(n::text), 16)
  from generate_series(0, {claims} - 1) n;
create index on claims (subject, predicate);
create index on claims (predicate);
create index on claims (author);
create index on claims (stated);
analyze"""
INSERT = r"""\set n random(0, 99999)
insert into claims values (sha256(float8send(random())), 's/' || :n, 'p/' || :n % 50,
  sha256(int4send(:n % 100)), :n, 0.9, repeat(md5(random()::text), 32))"""
SELECT = r"""\set n random(0, {questions} - 1)
select * from (
  select distinct on (author) * from claims where subject = 'q/' || :n and predicate = 'p'
  order by author, stated desc
) latest order by confidence desc"""
# Each thread of wrk has a node of its own.
THREADS = """ports = {{{ports}}}
function setup(thread)
  local port = table.remove(ports)
  thread:set("port", port)
  thread.addr = wrk.lookup("{host}", port)[1]
end
"""
ASSERT = """function init() claims = io.lines("{work}/claims-" .. port) end
function request() return wrk.format("POST", "/v1/assert", nil, claims()) end"""
QUERY = """function init() math.randomseed(os.time() + port) end
function request()
  return wrk.format("GET", "/v1/query?predicate=p&subject=q/" .. math.random(0, {questions} - 1))
end"""


class Lap(NamedTuple):
    per_second: float
    cpu_us: float


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--rounds", type=int, default=5, help="default %(default)s")
    arguments.add_argument("--questions", type=int, default=8_000, help="default %(default)s")
    options = arguments.parse_args()
    claims = options.questions * RIVALS
    with (
        tempfile.TemporaryDirectory() as work,
        Processes(Path(work)) as processes,
        start_postgres(has_standby=True) as postgres,
    ):
        postgres.client("psql", "-c", TABLE.format(rivals=RIVALS, claims=claims))
        nodes = Cluster(find_stemedb(), processes, 3)
        nodes.found()
        rivals = [
            signed_claim(n % RIVALS, f"q/{n // RIVALS}", "p", f"v{n % 3}") for n in range(claims)
        ]
        write(nodes.ports[0]["BIND"], rivals)
        nodes.rest()
        query, select = (text.format(questions=options.questions) for text in (QUERY, SELECT))
        writes, questions = [], []
        for number in range(options.rounds):
            sign_round(nodes, number)
            writes.append((wrk(nodes, ASSERT.format(work=work)), postgres.bench(INSERT)))
            questions.append((wrk(nodes, query), postgres.bench(select)))
    report("writes", writes)
    report("questions", questions)


def signed_claim(author: int, subject: str, predicate: str, value: str) -> bytes:
    fields: dict[str, object] = {
        "kind": "assertion",
        "timestamp": time.time_ns() // 1_000_000,
        "subject": subject,
        "predicate": predicate,
        "object": {"type": "Text", "value": value},
        "confidence": (5 + author % RIVALS) / 10,
        "source_class": "expert",
        "lifecycle": "approved",
    }
    return sign(KEYS[author], fields).envelope


def sign_round(nodes: Cluster, number: int) -> None:
    for port in (ports["BIND"] for ports in nodes.ports):
        claims = (
            signed_claim(
                n % len(KEYS), f"s/{number}/{port}/{n}", f"p/{n % 50}", os.urandom(272).hex()
            )
            for n in range(SIGNED_PER_NODE)
        )
        (nodes.processes.work / f"claims-{port}").write_bytes(b"\n".join(claims))


def wrk(nodes: Cluster, requests: str) -> Lap:
    ports = [ports["BIND"] for ports in nodes.ports]
    script = nodes.processes.work / "requests.lua"
    script.write_text(THREADS.format(ports=",".join(map(str, ports)), host=HOST) + requests)
    before = core_seconds(nodes.processes)
    said = run("wrk", "-t3", f"-c{CONNECTIONS}", f"-d{SECONDS}", "-s", script, url(ports[0]))
    time.sleep(SETTLE_S)
    if "Non-2xx" in said or "Socket errors" in said:
        fail(said)
    cpu_us = (core_seconds(nodes.processes) - before) * 1e6 / figure(r"(\d+) requests in", said)
    return Lap(figure(r"Requests/sec: +(\S+)", said), cpu_us)


class Postgres:
    """A primary, and its standby if it has one, each in a folder of that name."""

    def __init__(self, work: Path, has_standby: bool) -> None:
        self.work = work
        self.ports = dict(zip(("primary", "standby"), free_ports(2 if has_standby else 1)))

    def run(self, program: str, *words: str, stdin: str | None = None) -> str:
        user = "postgres" if os.geteuid() == 0 else None  # it refuses to run as root
        command = [str(POSTGRES / program), *words]
        return subprocess.check_output(command, input=stdin, text=True, cwd=self.work, user=user)

    def client(self, program: str, *words: str, stdin: str | None = None) -> str:
        where = ("-h", HOST, "-p", str(self.ports["primary"]), "-U", "postgres")
        return self.run(program, *where, *words, stdin=stdin)

    @contextlib.contextmanager
    def serving(self, name: str) -> Iterator[None]:
        settings = (
            f"-h {HOST} -p {self.ports[name]} -k '' -c shared_buffers=512MB -c max_wal_size=4GB"
        )
        if "standby" in self.ports:
            settings += " -c synchronous_standby_names=walreceiver"
        self.run("pg_ctl", "start", "-D", name, "-l", f"{name}.log", "-o", settings)
        try:
            yield
        finally:
            self.run("pg_ctl", "stop", "-D", name, "-m", "immediate")

    def bench(self, script: str) -> Lap:
        before = self.core_seconds()
        load = ("-n", "-Mprepared", "-j3", f"-c{CONNECTIONS}", f"-T{SECONDS}", "-f-")
        said = self.client("pgbench", *load, stdin=script)
        time.sleep(SETTLE_S)
        cpu_us = (self.core_seconds() - before) * 1e6 / figure(r"processed: (\d+)", said)
        return Lap(figure(r"tps = (\S+)", said), cpu_us)

    def core_seconds(self) -> float:
        """The CPU time of both servers with their children, running or ended."""
        ticks = 0
        for name in self.ports:
            server = (self.work / name / "postmaster.pid").read_text().split()[0]
            children = Path(f"/proc/{server}/task/{server}/children").read_text().split()
            for pid in [server, *children]:
                with contextlib.suppress(OSError):
                    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
                    ticks += sum(map(int, fields[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def start_postgres(has_standby: bool) -> Iterator[Postgres]:
    with tempfile.TemporaryDirectory() as work:
        os.chmod(work, 0o777)
        postgres = Postgres(Path(work), has_standby)
        postgres.run("initdb", "primary", "--username=postgres", "--auth=trust", "--no-locale")
        with contextlib.ExitStack() as servers:
            servers.enter_context(postgres.serving("primary"))
            if has_standby:
                postgres.client("pg_basebackup", "-R", "-D", "standby", "--checkpoint=fast")
                servers.enter_context(postgres.serving("standby"))
            yield postgres


def figure(pattern: str, said: str) -> float:
    return float(re.findall(pattern, said)[0])


def report(what: str, rounds: list[tuple[Lap, Lap]]) -> None:
    ratios = [ours.per_second / theirs.per_second for ours, theirs in rounds]
    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
    print(f"{what}: {statistics.median(ratios):.2f} times PostgreSQL ({spread})")
    for name, laps in zip(("StemeDB", "PostgreSQL"), zip(*rounds)):
        per_second, cpu_us = map(statistics.median, zip(*laps))
        print(f"  {name:12}{per_second:8,.0f} a second{cpu_us:8,.0f} us of CPU time each")


if __name__ == "__main__":
    main()
