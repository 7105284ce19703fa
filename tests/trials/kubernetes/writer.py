"""A client that writes signed claims through the Service, and never sends one twice."""

import http.client
import itertools
import json
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from nodes import ACCESS, ANSWER_S_MAX, Client, Processes, Unheld, make_envelopes, run, write
from release import CLIENT_PORT

RATE = 20  # writes a second
WRITE_S_MAX = 2400  # for how long the claims last


@dataclass
class Tally:
    """What became of the writes of some period."""

    acknowledged: int = 0
    failures: list[str] = field(default_factory=list)
    slowest_s: float = 0


class FreshConnection(http.client.HTTPConnection):
    """Connects anew for each request."""

    def request(self, *arguments: Any, **named: Any) -> None:
        self.close()
        super().request(*arguments, **named)


class Writer:
    """Half of its connections are kept alive, and stay with a pod that has left the Service. The
    others are new for each request, and go wherever the Service sends them."""

    def __init__(self, program: Path, processes: Processes) -> None:
        self.program = program
        self.prefix = f"trial://{int(time.time())}"  # a lab that was kept has earlier claims
        envelopes = make_envelopes(program, processes, self.prefix, RATE * WRITE_S_MAX, 600)
        self.requests = map(write, envelopes)
        self.acknowledged: dict[str, float] = {}  # when, by subject
        self.tally = Tally()
        self.client: Client | None = None

    def start(self, address: str, key: str) -> None:
        self.url = f"http://{address}:{CLIENT_PORT}"
        self.key = key
        ACCESS["authorization"] = f"Bearer {key}"
        kinds = itertools.cycle([http.client.HTTPConnection, FreshConnection])
        self.client = Client(
            lambda: next(kinds)(address, CLIENT_PORT, timeout=ANSWER_S_MAX), self.requests, RATE
        ).__enter__()

    def stop(self) -> None:
        if self.client:
            self.client.__exit__()
            self.collect()
            self.client = None

    def take_tally(self) -> Tally:
        """Counts the writes that have ended since the last call."""
        if self.client and not any(worker.is_alive() for worker in self.client.workers):
            raise Unheld(f"the client's claims ran out after {WRITE_S_MAX} s")
        self.collect()
        tally = self.tally
        self.tally = Tally()
        return tally

    def missing(self) -> dict[str, float]:
        """Reads all claims through the Service. Returns the acknowledged ones that it lacks."""
        self.collect()
        query = ("query", "--prefix", self.prefix, "--consistency", "all", "--all", "--jsonl")
        settings = {"STEMEDB_URL": self.url, "STEMEDB_ACCESS_KEY": self.key}
        rows = run(self.program, *query, "--limit", 1000, settings=settings, patience_s=300)
        found = {json.loads(row)["subject"] for row in rows.splitlines()}
        return {subject: at for subject, at in self.acknowledged.items() if subject not in found}

    def collect(self) -> None:
        for begun, ended, failure, request in self.client.taken() if self.client else []:
            self.tally.slowest_s = max(self.tally.slowest_s, ended - begun)
            if failure:
                at = time.strftime("%T", time.gmtime(time.time() - time.monotonic() + begun))
                self.tally.failures.append(f"{at} UTC, after {ended - begun:.1f} s: {failure}")
            else:
                self.tally.acknowledged += 1
                self.acknowledged[json.loads(request[2])["subject"]] = ended
