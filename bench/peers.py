#!/usr/bin/env python3
"""Races three nodes each of StemeDB, etcd and MongoDB, one system at a time.

63 connections send the same signed claims of 1 KB singly, and then ask questions with five
competing claims each. Every system acknowledges a write after two disks have synced. Writes go to
all nodes of StemeDB, and to the leader of the others. All nodes answer from what they hold.

    micromamba create -y -p peers -c conda-forge etcd mongodb
    PATH=$PWD/peers/bin:$PATH STEMEDB=~/.cargo/bin/stemedb bench/peers.py

Needs rustc for the client, `replay.rs`, and PyPI's blake3, pynacl and pymongo.
"""

import argparse
import json
import os
import statistics
import struct
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import bson
import pymongo

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from compare import core_seconds
from installed import CONNECTIONS, KEYS, RIVALS, SETTLE_S, signed_claim
from nodes import HOST, Cluster, Processes, fail, find_stemedb, free_ports, run, until, url

QUESTIONS = 8_000
SECONDS = 3
WRITES_PER_ROUND = 45_000  # a round ends early if they run out
LOADING_S_MAX = 600
BASELINE = "StemeDB"


class Operation(NamedTuple):
    """How a system is asked for one kind of work."""

    protocol: str
    ports: list[int]
    encode: Callable[[bytes], bytes]
    """Makes the request for a signed claim, or for the subject of a question."""
    wanted: str
    """A text that only a successful response has."""


class System(NamedTuple):
    version: str
    write: Operation
    ask: Operation


class Lap(NamedTuple):
    per_second: float
    median_us: float
    cpu_us: float


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--rounds", type=int, default=3, help="default %(default)s")
    options = arguments.parse_args()
    rivals = [
        signed_claim(n % RIVALS, f"q/{n // RIVALS}", "p", f"value {n % 3}")
        for n in range(QUESTIONS * RIVALS)
    ]
    rounds = [new_claims(number) for number in range(options.rounds + 1)]
    starts = {BASELINE: start_stemedb, "etcd": start_etcd, "MongoDB": start_mongodb}
    results = {}
    for name, start in starts.items():
        with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
            client = Client(processes)
            system = start(processes)
            print(name, system.version, flush=True)
            results[name] = client.race(system, rivals, rounds)
    for work, ours in results[BASELINE].items():
        print(work)
        for name, laps in results.items():
            lap = laps[work]
            print(
                f"  {name:8}{lap.per_second:8,.0f} a second, median {lap.median_us:6,.0f} us,"
                f"{lap.cpu_us:6,.0f} us of CPU time each;"
                f" {BASELINE} has {ours.per_second / lap.per_second:.2f} times that rate"
            )


def new_claims(number: int) -> list[bytes]:
    return [
        signed_claim(n % len(KEYS), f"s/{number}/{n}", f"p/{n % 50}", os.urandom(272).hex())
        for n in range(WRITES_PER_ROUND)
    ]


class Client:
    """Puts load on the servers among `processes`."""

    def __init__(self, processes: Processes) -> None:
        self.processes = processes
        self.program = processes.work / "replay"
        run(
            "rustc", "-O", "--edition=2024", "-o", self.program, Path(__file__).parent / "replay.rs"
        )

    def race(
        self, system: System, rivals: list[bytes], rounds: list[list[bytes]]
    ) -> dict[str, Lap]:
        """The median of each figure. The first round of claims is that of the lone client."""
        subjects = [f"q/{n * 7919 % QUESTIONS}".encode() for n in range(QUESTIONS)]
        self.lap(system.write, rivals, seconds=LOADING_S_MAX)
        writes, questions = [], []
        for claims in rounds[1:]:
            writes.append(self.lap(system.write, claims))
            questions.append(self.lap(system.ask, subjects, repeats=1_000))
        return {
            "writes": Lap(*map(statistics.median, zip(*writes))),
            "questions": Lap(*map(statistics.median, zip(*questions))),
            "one client's writes": self.lap(system.write, rounds[0], connections=1),
            "one client's questions": self.lap(system.ask, subjects, repeats=10, connections=1),
        }

    def lap(
        self,
        operation: Operation,
        inputs: Sequence[bytes],
        repeats: int = 1,
        seconds: int = SECONDS,
        connections: int = CONNECTIONS,
    ) -> Lap:
        file = self.processes.work / "requests"
        with file.open("wb") as requests:
            for request in map(operation.encode, inputs):
                requests.write(struct.pack("<I", len(request)) + request)
            os.fsync(requests)  # or the servers' syncs would wait for it
        before = core_seconds(self.processes)
        limits = (seconds, len(inputs) * repeats, connections)
        words = (operation.protocol, file, operation.wanted, *limits, *operation.ports)
        said = run(self.program, *words, patience_s=2 * LOADING_S_MAX)
        time.sleep(SETTLE_S)
        figures = json.loads(said)
        cpu_us = (core_seconds(self.processes) - before) * 1e6 / figures["requests"]
        return Lap(figures["per_second"], figures["median_us"], cpu_us)


def start_stemedb(processes: Processes) -> System:
    program = find_stemedb()
    nodes = Cluster(program, processes, 3)
    nodes.found()
    ports = [ports["BIND"] for ports in nodes.ports]

    def post(claim: bytes) -> bytes:
        head = "POST /v1/assert HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json"
        return f"{head}\r\ncontent-length: {len(claim)}\r\n\r\n".encode() + claim

    def get(subject: bytes) -> bytes:
        return b"GET /v1/query?predicate=p&subject=%s HTTP/1.1\r\nhost: localhost\r\n\r\n" % subject

    write = Operation("http", ports, post, '"id"')
    return System(
        run(program, "--version").split()[1], write, Operation("http", ports, get, "value 0")
    )


def start_etcd(processes: Processes) -> System:
    """A claim's key is its question, author and time. A question is a range of keys."""
    ports = free_ports(3)
    peers = [url(port) for port in free_ports(3)]
    members = ",".join(f"etcd-{number}={peer}" for number, peer in enumerate(peers))
    for number, (port, peer) in enumerate(zip(ports, peers)):
        flags = {
            "name": f"etcd-{number}",
            "listen-client-urls": url(port),
            "advertise-client-urls": url(port),
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": members,
            "log-level": "error",
        }
        processes.start(flags["name"], ["etcd", *(f"--{it}={flags[it]}" for it in flags)])
    etcdctl = ("etcdctl", "--endpoints", ",".join(map(url, ports)), "--command-timeout=60s")
    run(*etcdctl, "endpoint", "health")
    statuses = json.loads(run(*etcdctl, "endpoint", "status", "--write-out=json"))
    leaders = [
        int(it["Endpoint"].rpartition(":")[2])
        for it in statuses
        if it["Status"]["leader"] == it["Status"]["header"]["member_id"]
    ]
    if not leaders:
        fail("etcd has no leader")

    def put(claim: bytes) -> bytes:
        fields = json.loads(claim)
        author = fields["authors"][0][:16]
        key = f"{fields['subject']} {fields['predicate']} {author} {fields['timestamp']}"
        return protobuf_field(1, key.encode()) + protobuf_field(2, claim)

    def serializable_range(subject: bytes) -> bytes:
        bounds = protobuf_field(1, subject + b" p ") + protobuf_field(2, subject + b" p!")
        return bounds + bytes([7 << 3, True])

    # A response's header begins with a line feed, and a failure has no message at all.
    write = Operation("/etcdserverpb.KV/Put", leaders, put, "\n")
    ask = Operation("/etcdserverpb.KV/Range", ports, serializable_range, "value 0")
    return System(statuses[0]["Status"]["version"], write, ask)


def protobuf_field(number: int, value: bytes) -> bytes:
    """A field of bytes, shorter than 16 KiB."""
    high, low = divmod(len(value), 128)
    return bytes([number << 3 | 2, *([low | 128, high] if high else [low])]) + value


def start_mongodb(processes: Processes) -> System:
    """A claim is a document, with the four indexes that a node has too."""
    ports = free_ports(3)
    for port in ports:
        name = f"mongodb-{port}"
        (processes.work / name).mkdir()
        where = (f"--dbpath={name}", f"--bind_ip={HOST}", f"--port={port}", "--nounixsocket")
        how = ("--replSet=race", "--quiet", "--wiredTigerCacheSizeGB=1", "--oplogSize=2048")
        processes.start(name, ["mongod", *where, *how, "--networkMessageCompressors=disabled"])
    members = [
        {"_id": number, "host": f"{HOST}:{port}", "priority": int(number == 0)}
        for number, port in enumerate(ports)
    ]
    for port in reversed(ports):
        with pymongo.MongoClient[dict[str, object]](HOST, port, directConnection=True) as node:
            version = node.server_info()["version"]  # waits until the node listens
            if port == ports[0]:
                node.admin.command("replSetInitiate", {"_id": "race", "members": members})
                until("MongoDB has a primary", lambda: not node.is_primary, processes)
                for index in (["subject", "predicate"], ["predicate"], ["author"], ["timestamp"]):
                    node.race.claims.create_index(index)

    def insert(claim: bytes) -> bytes:
        fields = json.loads(claim)
        document = {it: fields[it] for it in ("subject", "predicate", "timestamp", "confidence")}
        document |= {"author": bytes.fromhex(fields["authors"][0]), "body": claim}
        concern = {"w": 2, "j": True}
        return op_msg({"insert": "claims", "documents": [document], "writeConcern": concern})

    def find(subject: bytes) -> bytes:
        return op_msg(
            {
                "find": "claims",
                "filter": {"subject": subject.decode(), "predicate": "p"},
                "sort": {"confidence": -1},
                "hint": "subject_1_predicate_1",
                "$readPreference": {"mode": "nearest"},
            }
        )

    # Only the response to a command that has written something has this field.
    write = Operation("mongodb", ports[:1], insert, "electionId")
    return System(version, write, Operation("mongodb", ports, find, "value 0"))


def op_msg(command: dict[str, object]) -> bytes:
    """A command in MongoDB's wire protocol."""
    body = bson.encode(command | {"$db": "race"})
    rest = struct.pack("<iiiIb", 1, 0, 2013, 0, 0) + body
    return struct.pack("<i", len(rest) + 4) + rest


if __name__ == "__main__":
    main()
