#!/usr/bin/env python3
"""Puts the tables of cases through every door, on three nodes with keys: all must answer alike.

Needs Debian's `chromium`, Node.js, and a Python with the package `stemedb` and those of
cli/tests/support/issuer.txt. `cargo test --workspace` builds the program of the Rust client.
"""

import argparse
import hashlib
import os
import sys
import tempfile
import time
import tomllib
import warnings
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from by_commands import Commands
from by_dashboard import Dashboard
from by_http import Http, request_of, taken
from by_mcp import Mcp
from by_program import JavaScript, Program
from by_python import Python
from door import PREDICATE, Door, SpoiltCall, Step, User
from playwright.sync_api import sync_playwright
from stemedb import AgentKey, StemeError
from stemedb.signing import now_ms, sign

from dashboard.browser import launch
from dashboard.proxy import dashboard_port
from nodes import ROOT, Cluster, Processes, Unheld, fail, find_stemedb, until, url

ARGUMENTS = tomllib.loads((HERE / "arguments.toml").read_text())
RECORDS_PER_REQUEST = 500
# The cases are about answers, and must also pass on a busy machine.
PATIENT = {f"STEMEDB_{wait}_DEADLINE_MS": "60s" for wait in ("READ", "WRITE")}


@dataclass(frozen=True)
class Case:
    number: int
    name: str
    steps: list[dict[str, Any]]
    given: list[dict[str, Any]] = field(default_factory=list)
    without: list[str] = field(default_factory=list)

    def subject(self, door: str, *, alias: bool = False) -> str:
        """Each door has its own, unless the case only reads."""
        owner = door if any("act" in step for step in self.steps) else "all"
        return f"case://{owner}/{self.number}/{'alias' if alias else 'name'}"

    def step(self, door: str, written: dict[str, Any]) -> Step:
        others = ("is", "alias", "by", "times", "confidence", "longer")
        fields = {name: one for name, one in written.items() if name not in others}
        subject = self.subject(door, alias=written.get("alias", False))
        return Step(subject + "2" * written.get("longer", False), **fields)


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("--rust", type=Path, default=ROOT / "target/debug/examples/doors")
    arguments.add_argument("--checkout", action="store_true", help="the dashboard of this checkout")
    options = arguments.parse_args()
    written = tomllib.loads((HERE / "cases.toml").read_text())
    cases = [Case(number, name, **written[name]) for number, name in enumerate(written)]
    warnings.filterwarnings("ignore", "only the strongest claims")
    # The clients' date differs from that in UTC, and their midnight is at least an hour away.
    os.environ["TZ"] = "Etc/GMT+12" if time.gmtime().tm_hour < 11 else "Etc/GMT-14"
    time.tzset()
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="stemedb-doors-")))
        cluster = Cluster(find_stemedb(), stack.enter_context(Processes(work)), 3, more=PATIENT)
        users = first, second, third = found(cluster)
        port = stack.enter_context(dashboard_port(cluster.ports[0]["BIND"], options.checkout))
        browser = launch(stack.enter_context(sync_playwright()))
        http = Http(first)
        doors = {
            "http": http,
            "commands": Commands(second, cluster.program),
            "mcp": Mcp(third, stack, cluster.program),
            "rust": Program(first, stack, options.rust),
            "python": Python(second),
            "javascript": JavaScript(third, stack, "node", HERE / "by_javascript.mjs"),
            "dashboard": Dashboard(replace(first, url=url(port)), browser),
        }
        records = [one for case in cases for one in given_records(case, list(doors), http)]
        for start in range(0, len(records), RECORDS_PER_REQUEST):
            http.store(records[start : start + RECORDS_PER_REQUEST])
        cluster.rest()
        for node in map(Http, users):
            until("the node has caught up", lambda: backlog(node), cluster.processes)
        differing = []
        for name, door in doors.items():
            begun = time.monotonic()
            faults = [fault for case in cases for fault in faults_in(case, name, door, http)]
            faults += [f"  it takes {call}" for call in spoilt_calls(name) if door.takes(call)]
            if name in ("python", "javascript"):
                faults += [f"  it refuses {it}" for it in whole_calls(name) if not door.takes(it)]
            took = time.monotonic() - begun
            print(f"{name}: {len(cases)} cases ({took:.1f} s)", *faults, sep="\n", flush=True)
            differing += [name] if faults else []
    if differing:
        fail(f"these differ from cases.toml: {', '.join(differing)}")


def found(cluster: Cluster) -> list[User]:
    """Starts the nodes. Returns one curator at each, whose access key covers only the cases."""
    cluster.found()
    key = AgentKey.create("curator")
    folder = cluster.processes.work / "keys"
    key.write(folder / "curator.key")
    root = User(url(cluster.ports[0]["BIND"]), cluster.close(), key, str(folder))
    operator = Commands(root, cluster.program)
    admin_url = url(cluster.ports[0]["ADMIN"])
    operator.run("agent", "curator", "add", key.id, admin_url=admin_url)
    token = operator.run(
        "key", "create", "cases", read="case://", write="case://", admin_url=admin_url
    )
    return [
        replace(root, url=url(ports["BIND"]), access_key=token.strip()) for ports in cluster.ports
    ]


def given_records(case: Case, doors: list[str], http: Http) -> Iterator[str]:
    for subject, door in {case.subject(door): door for door in doors}.items():
        if any("alias" in written for written in case.given + case.steps):
            names = {"from": case.subject(door, alias=True), "to": subject}
            yield sign({"kind": "alias", "timestamp": now_ms()} | names, http.key)
        for written in case.given:
            request = request_of(case.step(door, {"act": "say"} | written), http.key.id)
            request["confidence"] = written.get("confidence", 0.5)
            drafts = taken(http.node.post("/v1/acts?marks=true", json=request))["claims"]
            for number in range(written.get("times", 1)):
                key = AgentKey(hashlib.sha256(f"{written['by']} {number}".encode()).digest())
                yield from (sign(one["record"] | {"authors": [key.id]}, key) for one in drafts)


def backlog(http: Http) -> str:
    """What a node still works on, after the records that are given."""
    search = http.node.get("/v1/search?q=any")
    if not search.is_success or "index_behind" in search.json()["meta"]:
        return f"its index: {search.text}"
    disputes = http.node.get("/v1/contested?wait_ms=5000&limit=1")
    if not disputes.is_success or not disputes.json()["meta"]["survey"]["complete"]:
        return f"its survey of disputes: {disputes.text}"
    return ""


def whole_calls(door: str) -> Iterator[SpoiltCall]:
    subject = f"case://{door}/arguments"
    whole = {"subject": subject, "predicate": PREDICATE, "value": "tea"}
    whole |= {"prefix": f"case://{door}/", "tail": "arguments"}
    for call, names in ARGUMENTS.items():
        every = names.get("required", []) + names.get("optional", [])
        yield SpoiltCall(call, "", {name: whole[name] for name in every})


def spoilt_calls(door: str) -> Iterator[SpoiltCall]:
    for call in whole_calls(door):
        for place, name in enumerate(call.arguments):
            is_optional = name in ARGUMENTS[call.name].get("optional", [])
            kept = dict(list(call.arguments.items())[: place if is_optional else None])
            empty = [] if name in ("prefix", "value") else [""]
            for wrong in [{"id": 7}, None, *empty]:
                yield SpoiltCall(call.name, name, kept | {name: wrong}, is_optional)


def faults_in(case: Case, name: str, door: Door, http: Http) -> Iterator[str]:
    """An act that a door does not have goes over HTTP, and the door reads what came of it."""
    for written in [] if name in case.without else case.steps:
        step = case.step(name, written)
        try:
            if step.act:
                result = (door if door.offers(step) else http).act(step)
            else:
                result = getattr(door, step.read)(step)
        except (Unheld, StemeError) as error:
            result = [f"failed: {error}"]
        if result != written.get("is", []):
            yield f"  {case.name}\n    {written}\n    gave {result}"


if __name__ == "__main__":
    main()
