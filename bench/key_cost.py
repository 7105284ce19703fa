#!/usr/bin/env python3
"""What checking a key costs a request, in processor time of the node.

Two nodes with the same claims are used in turn, a short while each: one whose cluster is open, and
one that is asked with a key that has prefixes and limits. So whatever else the machine does meets
both alike. Needs a release build; 2 min.
"""

import http.client
import json
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import HOST, Processes, close, find_stemedb, run, start_alone

ROUNDS = 101
REQUESTS = 200  # of each kind in a round
SCOPES = ("--read", "bench://", "--write", "bench://", "--rate", "1000000")

Request = tuple[str, str, bytes | None]


class MeasuredNode:
    """A node alone, and how much processor time it takes."""

    def __init__(self, processes: Processes, program: Path, name: str) -> None:
        self.data = processes.work / name
        ports = start_alone(program, processes, name, {"STEMEDB_SEARCH_ENABLED": "false"})
        self.client, self.admin = ports["BIND"], ports["ADMIN"]
        self.clock = ~processes.running[name].pid << 3 | 2  # clock_getcpuclockid(3) of the process
        self.connection = http.client.HTTPConnection(HOST, self.client, timeout=60)
        self.headers = {"content-type": "application/json"}

    def spends(self, requests: list[Request]) -> float:
        """The microseconds that one of these requests takes the node."""
        begun = time.clock_gettime(self.clock)
        for method, path, body in requests:
            self.connection.request(method, path, body, self.headers)
            answer = self.connection.getresponse()
            said = answer.read()
            assert answer.status in (200, 201), said
        return (time.clock_gettime(self.clock) - begun) / len(requests) * 1e6


def signed(processes: Processes, program: Path) -> list[bytes]:
    """Claims as they were signed for a third node."""
    claims, records = processes.work / "claims", processes.work / "records"
    with claims.open("w") as file:
        for number in range(ROUNDS * REQUESTS):
            claim = {"subject": f"bench://{number:06}", "predicate": "is", "source": "bench"}
            file.write(json.dumps(claim | {"object": {"type": "Number", "value": number}}) + "\n")
    third = MeasuredNode(processes, program, "third")
    at = ("--url", f"http://{HOST}:{third.client}", "--key-dir", processes.work / "keys")
    run(program, "import", claims, *at)
    run(program, "export", "--prefix", "bench://", "--out", records, *at)
    return records.read_bytes().splitlines()


def main() -> None:
    program = Path(find_stemedb())
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-key-cost-") as work,
        Processes(Path(work)) as processes,
    ):
        records = signed(processes, program)
        open_node, closed_node = (
            MeasuredNode(processes, program, name) for name in ("open", "closed")
        )
        root = close(program, closed_node.data, closed_node.admin)
        operator = {
            "STEMEDB_ACCESS_KEY": root,
            "STEMEDB_ADMIN_URL": f"http://{HOST}:{closed_node.admin}",
        }
        key = run(program, "key", "create", "bench", *SCOPES, settings=operator).strip()
        closed_node.headers["authorization"] = f"Bearer {key}"
        spent: dict[str, list[tuple[float, float]]] = {
            "a write": [],
            "a query": [],
            "a query with a cached answer": [],
        }
        for number in range(ROUNDS):
            some = records[number * REQUESTS : (number + 1) * REQUESTS]
            asked: list[Request] = [
                ("GET", f"/v1/query?subject={json.loads(record)['subject']}", None)
                for record in some
            ]
            writes: list[Request] = [("POST", "/v1/assert", record) for record in some]
            nodes = [open_node, closed_node][:: 1 if number % 2 else -1]
            for kind, requests in zip(spent, (writes, asked, asked[:1] * REQUESTS), strict=True):
                took = {node: node.spends(requests) for node in nodes}
                spent[kind].append((took[open_node], took[closed_node]))
        for kind, rounds in spent.items():
            before = statistics.median(one for one, _ in rounds)
            ratios = sorted(other / one for one, other in rounds)
            low, middle, high = (ratios[len(ratios) * part // 100] - 1 for part in (40, 50, 60))
            print(
                f"{kind:<30}{before:>6.0f} us, with a key {middle:+.1%} ({low:+.1%} to {high:+.1%})"
            )


if __name__ == "__main__":
    main()
